import { NoLeaderError } from '@pinset/interface'
import { PendingEntries } from '@pinset/unixfs'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { request as httpRequest } from 'node:http'
import { text } from 'node:stream/consumers'
import { describe, expect, it, vi } from 'vitest'

import { cidText, json, lines, multipart, send } from '../../../test/support/peers/index.ts'
import { fail, override, recordAllCalls, recordCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { isWindows } from '../../../test/support/tools.ts'

const shared = await shareCluster()
const { cluster, url, records, startApi, tokenOf, peerIds: PEERS } = shared

describe('endpoints/content.ts', () => {
  it('POST /add imports files and directories and pins only the roots', async () => {
    const files = multipart([
      { path: 'd' },
      { path: 'd/a b+c.txt', content: 'A' },
      { path: 'd/e/f.txt', content: 'F' },
      { path: 'g', content: 'G' },
    ])
    const response = await send(`${url}/add?cid-version=1&replication-min=1&replication-max=2`, files)

    expect(response.status).toBe(200)
    expect(response.headers['x-chunked-output']).toBe('1')
    expect(response.trailers['x-stream-error']).toBe('')
    expect(lines(response).map((line) => line['name'])).toEqual(['d/a b+c.txt', 'd/e/f.txt', 'd/e', 'd', 'g'])
    expect(lines(response)[4]).toEqual({
      name: 'g',
      cid: await cidText('G'),
      bytes: 1,
      size: 1,
      allocations: PEERS,
      request_id: expect.stringContaining(await cidText('G')),
      version: 0,
      unchanged: false,
      was_pinned: false,
    })
    const named = await send(
      `${url}/add?cid-version=1&name=n&replication-min=1&replication-max=2`,
      multipart([{ path: 'g', content: 'G' }]),
    )
    expect(lines(named)).toMatchObject([{ version: 1 }])
    expect([...(await records()).values()].map(({ pin }) => [pin.name, pin.replicationFactorMax])).toEqual([
      ['', 2],
      ['n', 2],
    ])
  })

  it('POST /add passes the import options on, and leaves the defaults to the IPFS node', async () => {
    const imports = recordCalls(cluster, 'createImportStream')
    const file = multipart([{ path: 'a', content: 'A' }])
    await send(`${url}/add`, file)
    await send(`${url}/add?cid-version=1&chunker=size-1024&wrap-with-directory=true&hidden=true&progress=false`, file)
    await send(`${url}/add?raw-leaves=true&recursive=1&local=f&format=unixfs&layout=balanced&hash=sha2-256`, file)

    expect(imports.map(([, options]) => options)).toMatchObject([
      expect.not.objectContaining({ wrapWithDirectory: true }),
      { cidVersion: 1, wrapWithDirectory: true, chunker: 'size-1024' },
      { rawLeaves: true },
    ])
  })

  it('POST /add?wrap-with-directory=true pins the directory around everything only', async () => {
    const response = await send(`${url}/add?wrap-with-directory=true`, multipart([{ path: 'a', content: 'A' }]))

    expect(lines(response).map((line) => line['name'])).toEqual(['a', ''])
    expect([...(await records()).keys()]).toEqual([lines(response)[1]?.['cid']])
  })

  it('POST /add gives its expiry to the pin of the same content, as in IPFS Cluster', async () => {
    const add = async (expiry: string): Promise<number | null | undefined> => {
      await send(`${url}/add?${expiry}`, multipart([{ path: 'a', content: 'A' }]))
      return [...(await records()).values()][0]?.pin.expireAtMs
    }

    expect(await add('expire-at=2040-01-01T00:00:00Z')).toBe(Date.UTC(2040, 0))
    expect(await add('expire-at=2039-01-01T00:00:00Z')).toBe(Date.UTC(2039, 0))
    expect(await add('expire-at=2041-01-01T00:00:00Z')).toBe(Date.UTC(2041, 0))
    expect(await add('')).toBeNull()
    expect(await add('expire-at=2042-01-01T00:00:00Z')).toBe(Date.UTC(2042, 0))
  })

  it('POST /add pins again when somebody else has changed the pin at the same time', async () => {
    const add = (at: number) => send(`${url}/add?name=n${at}`, multipart([{ path: 'a', content: 'A' }]))
    const responses = await Promise.all([1, 2, 3].map(add))

    expect(responses.flatMap(lines)).toMatchObject([{ version: 1 }, { version: 1 }, { version: 1 }])
    expect([...(await records()).values()].map(({ requests }) => requests.length)).toEqual([3])
  })

  it('POST /add?no-pin=true pins nothing', async () => {
    expect(lines(await send(`${url}/add?no-pin=true`, multipart([{ path: 'a', content: 'A' }])))).toHaveLength(1)
    expect((await records()).size).toBe(0)
  })

  it('POST /add takes every option that Go clients always send', async () => {
    const pin = 'mode=recursive&name=&replication-max=0&replication-min=0&shard-size=0&user-allocations='
    const files =
      'shard=false&local=false&recursive=true&hidden=false&wrap-with-directory=false&progress=false&nocopy=false'
    const format = 'layout=&chunker=size-262144&raw-leaves=false&cid-version=0&hash=sha2-256&format=unixfs'
    const query = [pin, files, format, 'stream-channels=true&no-pin=false'].join('&')
    const response = await send(`${url}/add?${query}`, multipart([{ path: 'a', content: 'A' }]))

    expect(lines(response)).toEqual([expect.objectContaining({ name: 'a' })])
    expect((await records()).size).toBe(1)
  })

  it('POST /add?stream-channels=false answers one array', async () => {
    const response = await send(`${url}/add?stream-channels=false`, multipart([{ path: 'a', content: 'A' }]))

    expect(JSON.parse(response.text)).toEqual([expect.objectContaining({ name: 'a' })])
  })

  it.each([
    'layout=flat',
    'format=zip',
    'format=car&wrap-with-directory=true',
    'hash=md5',
    'hash=blake3&cid-version=0',
    'chunker=rabin-1-2',
    'chunker=size-0',
    'chunker=size-9999999',
    'cid-version=2',
    'shard=perhaps',
    'nocopy=true',
    'no-copy=true',
    'wrap=true',
    'progress=true',
    'raw-leaves=perhaps',
    'expire-in=bogus',
    'replication-min=x',
  ])('POST /add?%s is refused before anything is imported', async (query) => {
    const calls = recordAllCalls(cluster)
    const response = await send(`${url}/add?${query}`, multipart([{ path: 'a', content: 'A' }]))

    expect(response.status).toBe(400)
    expect(calls).toEqual([])
  })

  it.each(['..', 'd/../../x', '/', 'a//b', './a', 'a\0b', 'x'.repeat(5000)])(
    'POST /add refuses the path %j',
    async (path) => {
      expect((await send(`${url}/add`, multipart([{ path, content: 'A' }]))).status).toBe(400)
      expect((await records()).size).toBe(0)
    },
  )

  it('POST /add?stream-channels=false says that only a part was done', async () => {
    override(cluster, 'addVersion', (addVersion) => async (...write) => {
      if ((await records()).size > 0) throw new NoLeaderError('no leader')
      return await addVersion(...write)
    })
    const files = multipart(['a', 'b'].map((path) => ({ path, content: path })))
    const response = await send(`${url}/add?stream-channels=false`, files)

    expect((await records()).size).toBe(1)
    expect(response).toMatchObject({ status: 504, headers: { 'x-pinset-error': 'ERR_COMMIT_OUTCOME_UNKNOWN' } })
    expect(json(response)['message']).toMatch(/^only a part was done \(1 items\); .*no leader/u)
  })

  it('POST /add refuses links, an empty upload, equal names and other content types', async () => {
    const add = `${url}/add`
    const twice = multipart([
      { path: 'a', content: 'A' },
      { path: 'a', content: 'B' },
    ])

    const longLink = { path: 'l', content: 'a'.repeat(40_000), type: 'application/symlink' }
    expect((await send(add, multipart([longLink]))).status).toBe(400)
    expect((await send(add, multipart([]))).status).toBe(400)
    expect((await send(add, { method: 'POST', body: 'x' })).status).toBe(400)
    expect(await send(`${add}?no-pin=1`, twice)).toMatchObject({
      status: 400,
      text: expect.stringMatching(/two files/),
    })
  })

  it('POST /add answers with the status of the error when the only pin fails', async () => {
    fail(cluster, 'addVersion', new NoLeaderError('no leader'))
    const response = await send(`${url}/add`, multipart([{ path: 'a', content: 'A' }]))

    expect(response.status).toBe(503)
    expect(json(response)['message']).toBe('no leader')
  })

  it('POST /add names a later error in the trailer and does not print the root', async () => {
    fail(cluster, 'addVersion', new NoLeaderError('no leader'))
    const response = await send(`${url}/add`, multipart([{ path: 'd/a', content: 'A' }]))

    expect(lines(response).map((line) => line['name'])).toEqual(['d/a'])
    expect(response.trailers['x-stream-error']).toBe('no leader')
  })

  it('POST /add sends empty lines while the first file takes long', async () => {
    await using fixture = await startApi({ heartbeatMs: 10 })
    const [body = '', end = ''] = String(multipart([{ path: 'a', content: 'AA' }]).body).split('AA')
    const request = httpRequest(`${fixture.url}/add`, { method: 'POST', headers: multipart([]).headers, agent: false })
    request.write(`${body}A`)
    const [response] = (await once(request, 'response')) as [IncomingMessage]
    const [alive] = (await once(response, 'data')) as [Buffer]
    request.end(`A${end}`)
    const rest: Buffer[] = []
    for await (const chunk of response) rest.push(chunk as Buffer)

    expect(alive.toString()).toMatch(/^\n+$/)
    expect(JSON.parse(Buffer.concat(rest).toString())).toMatchObject({ name: 'a', bytes: 2 })
    expect(response.trailers).toEqual({ 'x-stream-error': '' })
  })

  it('POST /add answers after the upload if it comes through a proxy, because nginx stops sending at the first answer', async () => {
    await using fixture = await startApi({ heartbeatMs: 1 })
    const { url } = fixture
    await shared.addUser('alice', 'pin')
    // Otherwise only a long upload has entries before its end.
    using _ = vi.spyOn(PendingEntries.prototype, 'takeStored').mockImplementation(async function (
      this: PendingEntries,
    ) {
      return this.takeAll()
    })
    const firstIsAdded = Promise.withResolvers<void>()
    override(
      cluster,
      'createImportStream',
      (createImportStream) =>
        async function* (...upload) {
          for await (const entry of createImportStream(...upload)) {
            firstIsAdded.resolve()
            yield entry
          }
        },
    )
    const files = multipart([
      { path: 'd/a', content: 'A' },
      { path: 'd/b', content: 'BB' },
    ])
    const [body = '', end = ''] = String(files.body).split('BB')
    const headers = { ...files.headers, authorization: `Bearer ${tokenOf('alice')}`, 'x-forwarded-for': '203.0.113.7' }
    const request = httpRequest(`${url}/add`, { method: 'POST', headers, agent: false })
    let hasResponse = false
    const responded = once(request, 'response') as Promise<[IncomingMessage]>
    request.once('response', () => {
      hasResponse = true
    })
    request.write(`${body}B`)
    await firstIsAdded.promise
    await send(`${url}/health`)
    expect(hasResponse).toBe(false)
    request.end(`B${end}`)
    const [response] = await responded

    expect((await text(response)).match(/"name":"[^"]*"/gu)).toEqual(['"name":"d/a"', '"name":"d/b"', '"name":"d"'])
  })

  it('POST /add refuses an upload without its closing boundary', async () => {
    const whole = multipart([{ path: 'a', content: 'A'.repeat(1000) }])
    const response = await send(`${url}/add`, { ...whole, body: String(whole.body).slice(0, 500) })

    expect(response.status).toBe(400)
    expect(json(response)['message']).toMatch(/before its closing boundary/)
    expect((await records()).size).toBe(0)
  })

  it('POST /add ends when the client sends no more data', async () => {
    await using fixture = await startApi({ uploadIdleMs: 30 })
    const request = httpRequest(`${fixture.url}/add`, { method: 'POST', headers: multipart([]).headers, agent: false })
    request.write('--a-boundary-of-the-test\r\nContent-Disposition: form-data; name="file"; filename="a"\r\n\r\nA')
    const [response] = (await once(request, 'response')) as [{ statusCode: number; resume(): void }]
    response.resume()
    request.destroy()

    expect(response.statusCode).toBe(400)
  })

  it.skipIf(isWindows)('POST /add lets a refused client read the response while the client still sends', async () => {
    await using fixture = await startApi({ maxUploadBytes: 1_000_000 })
    const response = await send(`${fixture.url}/add`, multipart([{ path: 'a', content: 'A'.repeat(20_000_000) }]))

    expect(response.status).toBe(413)
    expect(json(response)['message']).toMatch(/larger than 1000000/)
  })

  it('GET /ipfs/{cid} answers the bytes that were added', async () => {
    const content = randomBytes(300_000)
    const [added] = lines(await send(`${url}/add`, multipart([{ path: 'a', content }])))
    const response = await fetch(`${url}/ipfs/${String(added?.['cid'])}`)

    expect(Buffer.from(await response.arrayBuffer()).equals(content)).toBe(true)
  })

  it.each([
    [{ haltedReason: 'the disk is full' }, /^nothing was added: .*restart it.*: the disk is full$/u],
    [{ relation: 'removed' }, /^nothing was added: this peer was removed/u],
  ] as const)('POST /add refuses files at once if this peer has %o, also with no-pin', async (change, message) => {
    const calls = recordAllCalls(cluster)
    shared.showClusterStatus(change)
    const file = multipart([{ path: 'a', content: 'A' }])
    const response = await send(`${url}/add`, file)

    expect(response.status).toBe(503)
    expect(json(response)['message']).toMatch(message)
    expect(calls).toEqual([])
    expect((await send(`${url}/add?no-pin=true`, file)).status).toBe(503)
  })

  it('POST /add refuses invalid pin options before it adds a file, also with no-pin', async () => {
    const calls = recordAllCalls(cluster)
    const upload = multipart([{ path: 'a', content: 'a' }])

    expect(await send(`${url}/add?expire-at=2020-01-01T00:00:00Z`, upload)).toMatchObject({ status: 400 })
    expect(await send(`${url}/add?no-pin=true&expire-at=2020-01-01T00:00:00Z`, upload)).toMatchObject({ status: 400 })
    expect(calls).toEqual([])
  })
})
