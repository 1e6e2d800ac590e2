/** Real peers fetch from the gateway of a Kubo that is connected to nobody. */
import { CID } from 'multiformats/cid'
import { randomBytes, randomUUID } from 'node:crypto'
import { type IncomingMessage, request, type RequestListener } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import {
  cidOf,
  type InProcessPeer,
  lines,
  multipart,
  startPeer,
  type UserName,
} from '../../../test/support/peers/index.ts'
import { addTo } from '../../ipfs-node/test/kubo-providers.ts'
import { NOBODY, startServer } from '../../ipfs-node/test/test-servers.ts'
import { resolveToLoopback } from '../../sources/test/local-names.ts'

const SLOW = { timeout: 90_000 }
let peer: InProcessPeer

async function expectStatus(cid: string, part: string): Promise<void> {
  await vi.waitFor(async () => expect((await peer.ask('root', `GET /pins/${cid}`)).text).toContain(part), 60_000)
}
const expectPinned = (cid: string): Promise<void> => expectStatus(cid, '"status":"pinned"')

describe.skipIf(!hasKubo).each(['the built-in node', 'a Kubo'])('a gateway, with %s', SLOW, (kind) => {
  const stack = new AsyncDisposableStack()
  let source: TestKubo
  beforeAll(async () => {
    source = stack.use(await TestKubo.start({ config: { 'Gateway.NoFetch': true } }))
    const settings = kind === 'a Kubo' ? { 'ipfs.api': await stack.use(await TestKubo.start()).url() } : {}
    peer = await startPeer({ settings })
    stack.defer(peer.stop)
  }, 120_000)
  afterAll(() => stack.disposeAsync())

  /** A proxy for the gateway that ends with the test, so the built-in node cannot use it for later pins. */
  async function startGateway(change = (body: Buffer, _url: string): Buffer => body) {
    const target = await source.gateway()
    const requests: IncomingMessage[] = []
    const origin = await startServer((asked, res) => {
      const { url = '', method, headers } = asked
      requests.push(asked)
      const respond = async (response: IncomingMessage): Promise<unknown> =>
        res.writeHead(response.statusCode ?? 500, response.headers).end(change(await buffer(response), url))
      request(target + url, { method, headers }, (response) => void respond(response).catch(() => res.destroy()))
        .on('error', () => res.destroy())
        .end()
    })
    return { origin, requests }
  }

  async function addFolder(): Promise<{ file: string; folder: string; content: string }> {
    const [form, content] = [new FormData(), randomBytes(300_000).toString('hex')]
    form.append('file', new Blob([content]), 'my file')
    const added = (await source.call('add?wrap-with-directory=true', form)).trim().split('\n')
    const [file = '', folder = ''] = added.map((line) => (JSON.parse(line) as { Hash: string }).Hash)
    return { file, folder, content }
  }

  it.each(['127.0.0.1', 'localhost'])('resolves and fetches a path at %s', async (host) => {
    const [{ origin, requests }, { file, folder, content }] = [await startGateway(), await addFolder()]
    const query = `origins=${origin.replace('127.0.0.1', host)}`
    expect(await peer.ask('root', `POST /pins/ipfs/${folder}/my%20file?${query}`)).toMatchObject({ status: 200 })
    await expectPinned(file)
    expect((await peer.ask('root', `GET /ipfs/${file}`)).text === content).toBe(true)
    expect(requests.some(({ headers }) => headers.host?.includes('.ipfs.localhost'))).toBe(host === 'localhost')
    expect((await peer.ask('root', `POST /pins/ipfs/${folder}/other?${query}`)).status).toBe(404)
  })

  it('fetches single blocks if the CAR file ends early', async () => {
    const { origin } = await startGateway((body, url) => (url.includes('=car') ? body.subarray(0, 300_000) : body))
    const { folder } = await addFolder()
    await peer.ask('root', `POST /pins/${folder}?origins=${origin}`)
    await expectPinned(folder)
  })

  it('fetches only one block for a direct pin', async () => {
    const [{ origin }, { file, folder }] = [await startGateway(), await addFolder()]
    await peer.ask('root', `POST /pins/${folder}?mode=direct&origins=${origin}`)
    await expectPinned(folder)
    expect(await peer.cluster.content.has([CID.parse(file)], { blocks: true })).toEqual([false])
  })

  it('imports a list for another owner on few connections, and writes nothing the second time', async () => {
    const { origin, requests } = await startGateway()
    const cids = await Promise.all(Array.from({ length: 60 }, () => addTo(source, randomBytes(100))))
    const list = cids.map((cid) => `${JSON.stringify({ cid, owner: 'carol', origins: [origin] })}\n`).join('')
    const send = async (body: string): Promise<unknown> => lines(await peer.ask('root', 'POST /pins', { body })).at(-1)
    expect(await send(list)).toMatchObject({ changed: 60 })
    for (const cid of cids) await expectPinned(cid)
    expect(requests.filter(({ url }) => url?.includes('bafkqaaa')).length).toBeLessThanOrEqual(1)
    expect(new Set(requests.map(({ socket }) => socket)).size).toBeLessThan(45)
    expect(await send(list)).toMatchObject({ recorded: 60, changed: 0 })
    const exported = await peer.ask('root', 'GET /state')
    expect(await send(exported.text)).toMatchObject({ recorded: lines(exported).length, changed: 0 })
  })

  it.each<[string, RequestListener]>([
    ['responds with the status 404', (_, res) => res.writeHead(404).end()],
    ['gets too many requests', (_, res) => res.writeHead(429).end()],
    ['cannot be reached', (_, res) => res.destroy()],
    ['has sent a wrong block', (_, res) => res.end('wrong')],
  ])('says in the status that the gateway %s, and takes another one', async (reason, respond) => {
    const [origin, { folder }] = [await startServer(respond), await addFolder()]
    await peer.ask('root', `POST /pins/${folder}?origins=${origin}`)
    await expectStatus(folder, `${origin} ${reason}`)
    await peer.ask('root', `POST /pins/${folder}?origins=${origin},${(await startGateway()).origin}`)
    await expectPinned(folder)
  })

  it('fetches content that the gateway gets later', async () => {
    const [{ origin }, text] = [await startGateway(), randomUUID()]
    const form = new FormData()
    form.append('file', new Blob([text]))
    const { Hash: cid } = JSON.parse(await source.call('add?only-hash=true', form)) as { Hash: string }
    await peer.ask('root', `POST /pins/${cid}?origins=${origin}`)
    await expectStatus(cid, 'status 404')
    await source.call('add', form)
    await expectPinned(cid)
  })

  it('does not believe a wrong folder', async () => {
    const { origin } = await startGateway((body) =>
      Buffer.from(body.toString('latin1').replace('my file', 'renamed'), 'latin1'),
    )
    const response = await peer.ask('root', `POST /pins/ipfs/${(await addFolder()).folder}/renamed?origins=${origin}`)
    expect(response).toMatchObject({ status: 502, text: expect.stringContaining(`${origin} has sent a wrong block`) })
  })

  it('tells the gateway no private CID', async () => {
    const [{ origin, requests }, secret, open] = [await startGateway(), await addFolder(), await addFolder()]
    const { '': uploaded } = await peer.add('root', 'name=diary', { page: 'secret' })
    expect((await peer.ask('root', `POST /pins/ipfs/${uploaded}/page?origins=${origin}`)).status).toBe(200)
    await peer.ask('root', `POST /pins/${secret.folder}?visibility=private&origins=${origin}`)
    await expectStatus(secret.folder, '"status":"pinning"')
    await peer.ask('root', `POST /pins/${open.folder}?origins=${origin}`)
    await expectPinned(open.folder)
    expect(requests.map(({ url }) => url).join()).not.toMatch(new RegExp(`${secret.folder}|${uploaded}`, 'u'))
  })
})

describe('the right to name a gateway', SLOW, () => {
  beforeAll(async () => {
    peer = await startPeer()
    return peer.stop
  }, 120_000)

  /**
   * Names the origin by each route. The content is stored, so the peer dials nothing.
   *
   * @returns the responses.
   */
  async function nameEverywhere(user: UserName, origin: string): Promise<string[]> {
    const { '': cid } = await peer.add(user, 'name=first', { file: randomUUID() })
    await expectPinned(cid)
    const id = String((await peer.ask(user, `POST /pins/${cid}?name=changed`)).headers['x-pinset-request'])
    const json = (name: string) => ({ body: JSON.stringify({ cid, name, origins: [origin] }) })
    const headers = { 'content-type': 'application/json' }
    const responses = await Promise.all([
      peer.ask(user, `POST /pins/${cid}?name=pin&origins=${origin}`),
      peer.ask(user, `POST /pins/ipfs/${cid}/file?name=path&origins=${origin}`),
      peer.ask(user, `POST /pins/${cid}?name=version&keep=0&origins=${origin}`),
      peer.ask(user, `POST /requests/${id}?origins=${origin}`),
      peer.ask(user, `POST /add?name=upload&origins=${origin}`, multipart([{ path: 'a', content: cid }])),
      peer.ask(user, `POST /pins?name=list&origins=${origin}`, { body: cid }),
      peer.ask(user, 'POST /pins', json('line')),
      peer.ask(user, 'POST /pins', { ...json('service'), headers, api: 'pinningService' }),
    ])
    return responses.map(({ text }) => text)
  }
  const stored = async (user: UserName): Promise<string[]> =>
    (lines(await peer.ask(user, 'GET /state')) as { origins: string[] | null }[]).flatMap(
      ({ origins }) => origins ?? [],
    )

  it.each(['http://public.example', 'https://127.0.0.1', `/dns4/localhost/https/p2p/${NOBODY}`])(
    'a user cannot name %s by any route',
    async (origin) => {
      expect(await nameEverywhere('alice', origin)).toEqual(
        Array(8).fill(expect.stringContaining('only an administrator may name')),
      )
      expect((await peer.ask('ci', `POST /pins/bafkqaaa?origins=${origin}`)).status).toBe(403)
      expect(await stored('alice')).toEqual([])
    },
  )

  it('each route stores whether an administrator has named the gateway', async () => {
    await nameEverywhere('root', 'https://public.example')
    expect(await stored('root')).toEqual(Array(8).fill('/dns/public.example/tcp/443/tls/http'))
    await nameEverywhere('bob', 'https://public.example')
    expect(await stored('bob')).toEqual(Array(8).fill('/dns/public.example/tcp/443/https'))
  })

  it('a user cannot resolve a path at a public name with a private address', async () => {
    resolveToLoopback()
    const folder = CID.createV1(0x70, (await cidOf('folder')).multihash).toString()
    expect((await peer.ask('bob', `POST /pins/ipfs/${folder}/a?origins=https://public.example`)).text).toContain(
      'only an administrator',
    )
  })

  it('refuses a URL with a password, and does not repeat it', async () => {
    const response = await peer.ask('root', 'POST /pins/bafkqaaa?origins=https://me:hidden@public.example')
    expect(response).toMatchObject({ status: 400, text: expect.not.stringContaining('hidden') })
  })
})
