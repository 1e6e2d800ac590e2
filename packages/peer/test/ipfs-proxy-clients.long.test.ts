/**
 * Requests that clients of Kubo send. Each goes to a real Kubo and to the IPFS proxy, and the results must be equal.
 */
import { dagCbor } from '@pinset/dag'
import { CID } from 'multiformats/cid'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import {
  cidText,
  json,
  lines,
  multipart,
  type RawRequest,
  type RawResponse,
  send,
  startPeer,
} from '../../../test/support/peers/index.ts'

const peer = await startPeer()
afterAll(() => peer.stop())

const askProxy = (call: string, request?: RawRequest): Promise<RawResponse> =>
  peer.ask('root', `POST /api/v0/${call}`, request)
const upload = (content: string | Uint8Array): RawRequest => multipart([{ path: 'data', content }])
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')

const { encode } = dagCbor
const HELLO = 'QmZULkCELmmk5XNfCgTnCyFgAVxBRBXyDHGGMVoLFLiXEN'

it('reports a version of Kubo, because clients refuse a low or malformed version', async () => {
  expect(json(await askProxy('version'))).toMatchObject({ Version: '0.43.2-pinset', Commit: peer.cluster.version() })
})

it.each([
  'add?replication-min=2',
  'add?visibility=private',
  'add?name=photos',
  'add?format=car',
  'add?no-pin=true',
  'add?meta-owner=alice',
  'dag/import?expire-in=1h',
  'dag/put?pin=true&user-allocations=a',
  `pin/add?arg=${HELLO}&mode=direct`,
  `pin/update?arg=${HELLO}&arg=${HELLO}&keep=0`,
  `pin/rm?arg=${HELLO}&owner=alice`,
  `pin/rm?arg=${HELLO}&dry-run=true`,
  `pin/rm?arg=${HELLO}&request-id=a`,
  `pin/rm?arg=${HELLO}&successor=${HELLO}`,
  `pin/rm?arg=${HELLO}&if-modified-index=1`,
])('refuses %s, because the pin would differ from the wanted pin', async (call) => {
  expect((await askProxy(call, upload('1'))).text).toMatch(/option \S+ is not supported: .*use /u)
})

it.each(['block/put', 'dag/put'])(
  'refuses a block of more than 2 MiB in %s, also if it is allowed',
  async (command) => {
    const response = await askProxy(`${command}?allow-big-block=true`, upload(`"${'a'.repeat(2 ** 21)}"`))
    expect(response.text).toContain("big blocks can't be exchanged")
  },
)

// The result of the library depends on the call before it, so one length is not enough.
it.each([200, 512])('stores a bare number with %i digits as dag-json', async (length) => {
  const digits = '1'.repeat(length)
  const { Cid } = json(await askProxy('dag/put?store-codec=dag-json', upload(digits))) as { Cid: { '/': string } }
  expect((await askProxy(`dag/get?arg=${Cid['/']}`)).text).toBe(digits)
})

it('refuses to store bytes as plain JSON, and keeps large integers of plain JSON', async () => {
  expect((await askProxy('dag/put?store-codec=json', upload('{"/":{"bytes":"AAE"}}'))).status).toBe(400)

  const response = await askProxy('dag/put?input-codec=json&store-codec=json', upload('[9007199254740993]'))
  const { Cid } = json(response) as { Cid: { '/': string } }
  expect((await askProxy(`dag/get?arg=${Cid['/']}`)).text).toBe('[9007199254740993]')
})

describe.skipIf(!hasKubo)('beside Kubo', () => {
  let kubo: TestKubo
  beforeAll(async () => {
    kubo = await TestKubo.start()
  }, 120_000)
  afterAll(() => kubo[Symbol.asyncDispose]())

  const askKubo = async (call: string, request?: RawRequest): Promise<RawResponse> =>
    await send(`${await kubo.url()}/api/v0/${call}`, { ...request, method: 'POST' })

  /** Expects the same successful response from both, and returns it. */
  async function expectSame(call: string, request?: RawRequest): Promise<RawResponse> {
    const [theirs, ours] = await Promise.all([askKubo(call, request), askProxy(call, request)])
    expect(theirs.status, theirs.text).toBe(200)

    // Kubo lists the entries of an upload in another order.
    const isJson = theirs.headers['content-type'] === 'application/json'
    const contentOf = (response: RawResponse): unknown => (isJson ? new Set(lines(response)) : response.text)
    expect(contentOf(ours), call).toEqual(contentOf(theirs))
    return ours
  }

  async function expectSamePut(query: string, content: string | Uint8Array): Promise<string> {
    return (json(await expectSame(`dag/put?${query}`, upload(content))) as { Cid: { '/': string } }).Cid['/']
  }

  async function expectSameAdd(query: string, parts: Parameters<typeof multipart>[0]): Promise<string> {
    return String(lines(await expectSame(`add?${query}`, multipart(parts))).at(-1)?.['Hash'])
  }

  describe('dag put and dag get', () => {
    it.each([
      ['control characters', 'dag-cbor', encode(['\n\r\t\0\u001F\u007F', String.raw`\b\\f"/<&>`])],
      ['keys that are numbers', 'dag-json', '{"b":1,"10":{},"9":[]}'],
      ['large integers', 'json', '[9007199254740993,-9223372036854775808]'],
      ['a text with a line break after it', 'dag-json', '"text"\n'],
      ['a number with a line break after it', 'json', '12\n'],
      ['links and bytes', 'dag-json', `[{"/":"${HELLO}"},{"/":{"bytes":"AAEC/w"}}]`],
    ])('give the CIDs and bytes of Kubo for %s', async (_, input, content) => {
      await expectSamePut(`input-codec=${input}&store-codec=dag-json`, content)
      await expectSame(`dag/get?arg=${await expectSamePut(`input-codec=${input}&store-codec=dag-cbor`, content)}`)
    })

    it.each([['\b'], ['\f'], ['\u2028'], ['\u2029'], [{ '😀': 1, '\uFF21': 2 }]])(
      'write %j as other dag-json than Kubo, with the same value',
      async (value) => {
        const cid = await expectSamePut('input-codec=dag-cbor', encode(value))
        const [theirs, ours] = await Promise.all([askKubo(`dag/get?arg=${cid}`), askProxy(`dag/get?arg=${cid}`)])
        expect(ours.text).not.toBe(theirs.text)
        expect([JSON.parse(ours.text), JSON.parse(theirs.text)]).toEqual([value, value])
      },
    )

    it.each([
      ['invalid UTF-8', 'input-codec=dag-cbor', hex('61 e4')],
      ['use block get and block put', 'store-codec=cbor', '1'],
      ['general form of JOSE', 'store-codec=dag-jose', '{"payload":"AVUAAA","protected":"e30","signature":"c2ln"}'],
      [
        'sorted',
        'store-codec=dag-pb',
        JSON.stringify({ Links: ['b', 'a'].map((Name) => ({ Hash: { '/': HELLO }, Name })) }),
      ],
    ])('refuse a block of Kubo with the words "%s", instead of storing other bytes', async (reason, query, content) => {
      expect((await askKubo(`dag/put?${query}`, upload(content))).status).toBe(200)
      expect((await askProxy(`dag/put?${query}`, upload(content))).text).toContain(reason)
    })

    it('read and write a signature, and follow its link', async () => {
      const payload = Buffer.from(CID.parse(await expectSamePut('', '{"title":"signed"}')).bytes).toString('base64url')
      const signatures = [{ header: { kid: 'a key' }, protected: 'e30', signature: '_-8' }]
      const cid = await expectSamePut('store-codec=dag-jose&pin=true', JSON.stringify({ payload, signatures }))

      for (const path of ['', '/link', '/link/title', '/payload', '/signatures/0/header/kid']) {
        await expectSame(`dag/get?arg=${cid}${path}`)
        await expectSame(`dag/resolve?arg=${cid}${path}`)
      }
      expect(await expectSamePut('store-codec=dag-jose', (await askProxy(`dag/get?arg=${cid}`)).text)).toBe(cid)
    })

    it('read and write an encrypted block', async () => {
      const recipients = [{ encrypted_key: 'a2V5', header: { iv: 'aXY' } }]
      const value = { aad: 'YWFk', ciphertext: 'c2VjcmV0', iv: 'aXY', protected: 'e30', recipients, tag: 'dGFn' }
      await expectSame(`dag/get?arg=${await expectSamePut('store-codec=dag-jose', JSON.stringify(value))}`)
    })
  })

  describe('the Python clients', () => {
    it('may send old options with dag put, like ipfshttpclient', async () => {
      await expectSamePut('format=cbor&input-enc=json&stream-channels=true', '{"a":1}')
    })

    it('may send a compression level without compression, like aioipfs', async () => {
      const cid = await expectSameAdd('', [{ path: 'note', content: 'a note' }])
      const call = `get?arg=${cid}&compression-level=-1`
      expect((await askProxy(`${call}&compress=false`)).text).toContain('a note')
      expect((await askProxy(`${call}&compress=true`)).text).toContain('between 1 and 9')
    })
  })

  describe('the Go client', () => {
    const FOLDER = [{ path: '' }, { path: '/a', content: 'one' }, { path: '/sub' }, { path: '/sub/b', content: 'two' }]

    it.each(['', 'silent=true', 'only-hash=true'])('adds a folder without a name, with ?%s', async (query) => {
      await expectSameAdd(query, FOLDER)
      await expectSameAdd(query, FOLDER.slice(0, 1))
      await expectSameAdd(
        query,
        FOLDER.map((part) => ({ ...part, path: part.path.slice(1) })),
      )
    })

    it('gets one pin for a folder without a name', async () => {
      const cid = await expectSameAdd('cid-version=1', FOLDER)
      await expectSame(`pin/ls?arg=${cid}&names=true`)
      const { Links } = (json(await expectSame(`ls?arg=${cid}`)) as { Objects: [{ Links: { Hash: string }[] }] })
        .Objects[0]
      for (const { Hash } of Links) expect((await askProxy(`pin/ls?arg=${Hash}`)).text).toContain('is not pinned')
    })

    it('reads a symbolic link with cat, and sends options that Kubo does not have', async () => {
      const cid = await expectSameAdd('', [
        { path: '' },
        { path: '/link', content: 'a/target', type: 'application/symlink' },
      ])
      await expectSame(`ls?arg=${cid}&resolve-size=true&stream=true`)
      await expectSame(`cat?arg=${cid}/link&resolve-size=true&stream=true`)
      await expectSame(`cat?arg=${cid}/link&offset=2&length=3`)
    })

    it('finds the words in an error by which it knows a missing block', async () => {
      const cid = await cidText('nobody has this')
      const call = `block/stat?arg=${cid}&offline=true`
      expect(json(await askProxy(call))['Message']).toBe(json(await askKubo(call))['Message'])
    })
  })

  describe('the Java client', () => {
    it('may end the path of a command with a slash', async () => {
      await expectSame('dag/put/?stream-channels=true', upload('{"a":1}'))
    })
  })

  it('ignores the options of newer clients that only format the output', async () => {
    const cid = await expectSameAdd('wrap-with-directory=true', [{ path: 'a', content: 'one' }])
    await expectSame(`ls?arg=${cid}&human=true`)
  })

  it('sorts a list by size, and equal sizes by name', async () => {
    const files = Object.entries({ a: '1', b: 'two', c: 'six' }).map(([path, content]) => ({ path, content }))
    await expectSame(`ls?arg=${await expectSameAdd('wrap-with-directory=true', files)}&sort-size=true`)
  })

  it('takes the other forms of a path', async () => {
    const cid = await expectSameAdd('wrap-with-directory=true', [{ path: 'a', content: 'one' }])
    for (const path of [`ipfs:${cid}/a`, `/ipfs/${cid}/./a`, `${cid}//a/`]) await expectSame(`cat?arg=${path}`)
  })

  it('lists both CIDs of one block', async () => {
    const v0 = await expectSameAdd('', [{ path: 'twin', content: 'a twin' }])
    const cid = await expectSamePut(
      '',
      JSON.stringify([v0, CID.parse(v0).toV1().toString()].map((each) => ({ '/': each }))),
    )
    await expectSame(`refs?arg=${cid}&unique=true`)
    await expectSame(`dag/stat?arg=${cid}&progress=false`)
    await expectSame(`dag/export?arg=${cid}`)
  })
})
