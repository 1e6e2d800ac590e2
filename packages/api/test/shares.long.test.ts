/** Each caller uses up only its own share of every limit. */
import { signedPath } from '@pinset/endpoints'
import { DEFAULT_PIN_OPTIONS, LOCAL_USER, silentLogger } from '@pinset/interface'
import { requestIdOf } from '@pinset/model'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { get, type IncomingMessage } from 'node:http'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, it, onTestFinished } from 'vitest'

import { cidOf, LOCAL_TOKEN, send, until } from '../../../test/support/peers/index.ts'
import { hang, recordCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { type ApiInit, createGateway } from '../src/index.ts'
import { clientAddress } from '../src/limits/callers.ts'

const shared = await shareCluster()
const { cluster, startApi, tokenOf } = shared

type Headers = Record<string, string>

const as = (name: string): Headers => ({ authorization: `Bearer ${name === LOCAL_USER ? LOCAL_TOKEN : tokenOf(name)}` })
const from = (address: string): Headers => ({ 'x-forwarded-for': address })
const statusOf = async (url: string, headers: Headers = {}): Promise<number> => (await send(url, { headers })).status
const cid = await cidOf('a file')
const SHARED = { ...DEFAULT_PIN_OPTIONS, cid, owner: '', createdMs: 1 }
const createLink = (): string =>
  signedPath(tokenOf('alice'), { requestId: requestIdOf(SHARED), path: '', expireAtMs: Date.now() + 3_600_000 }, 'a')
/** Larger than the buffers of a connection, so a client that does not read blocks the response. */
const LARGE = new Uint8Array(16 << 20)

async function start(init: ApiInit = {}) {
  const fixture = await startApi({ requireLogin: true, ...init })
  for (const name of ['alice', 'bob', 'carol']) await shared.addUser(name, 'admin')
  await shared.storeText('a file')
  await cluster.pin(SHARED)
  return fixture
}

/** Resolves with the head of the response, and does not read its body. */
async function open(url: string, headers: Headers): Promise<IncomingMessage> {
  const request = get(url, { headers, agent: false }).on('error', () => {})
  onTestFinished(() => void request.destroy())
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  return response.on('error', () => {})
}

/**
 * Sends requests that the cluster never answers, until one is refused.
 *
 * @returns the number of the others.
 */
async function fill(url: string, headers: Headers): Promise<number> {
  const hanging = [hang(cluster, 'id'), hang(cluster, 'state'), hang(cluster.content, 'open')]
  for (let held = 0; ; held += 1) {
    const { length } = hanging.flat()
    let status = 0
    open(url, headers).then(
      ({ statusCode = 0 }) => {
        status = statusCode
      },
      () => {},
    )
    await until(() => status !== 0 || hanging.flat().length > length)
    if (status === 0) continue
    expect(status).toBe(503)
    return held
  }
}

/**
 * Opens responses without reading them, until one is refused.
 *
 * @returns the number of the others.
 */
async function hoard(url: string, headers: Headers): Promise<number> {
  let held = 0
  while (held < 12 && (await open(url, headers)).statusCode === 200) held += 1
  return held
}

describe('the limits of the API', () => {
  it.each([
    ['requests', '/id', { maxConcurrentRequests: 8 }],
    ['lists', '/allocations', { maxConcurrentLists: 8 }],
    ['files', `/ipfs/${cid.toString()}`, { maxConcurrentFiles: 8 }],
  ])('give each user half of the %s that are left, and keep a reserve for this machine', async (_, path, init) => {
    await using fixture = await start(init)
    const held: number[] = []
    for (const name of ['alice', 'bob', 'carol', LOCAL_USER]) {
      held.push(await fill(`${fixture.url}${path}`, as(name)))
    }
    expect(held).toEqual([4, 2, 1, 1])
  })

  it('serve the administrator of this machine when users have taken everything', async () => {
    await using fixture = await start({ maxConcurrentRequests: 1 })
    const { url } = fixture
    await fill(`${url}/id`, as('alice'))
    expect(await statusOf(`${url}/version`, as('bob'))).toBe(503)
    expect(await statusOf(`${url}/version`, as(LOCAL_USER))).toBe(200)
  })

  it('let the administrator of this machine use all slots', async () => {
    await using fixture = await start({ maxConcurrentLists: 8 })
    expect(await fill(`${fixture.url}/allocations`, as(LOCAL_USER))).toBe(8)
  })

  it('let programs without a token use all slots, but not the reserve of the administrator', async () => {
    await using fixture = await start({ requireLogin: false, maxConcurrentLists: 8 })
    const { url } = fixture

    expect(await fill(`${url}/allocations`, {})).toBe(8)
    expect(await fill(`${url}/allocations`, as(LOCAL_USER))).toBe(1)
  })

  it('leave event streams for a third user', async () => {
    await using fixture = await start({ maxConcurrentEventStreams: 4 })
    const held: number[] = []
    for (const name of ['alice', 'bob', 'carol']) held.push(await hoard(`${fixture.url}/events`, as(name)))
    expect(held).toEqual([2, 1, 1])
  })

  it('give all strangers together the share of one user', async () => {
    const page = mkdtempSync(join(tmpdir(), 'pinset-page-'))
    onTestFinished(() => rmSync(page, { recursive: true }))
    mkdirSync(join(page, 'assets'))
    writeFileSync(join(page, 'assets', 'script.js'), LARGE)
    await using fixture = await start({ maxConcurrentRequests: 8, page: pathToFileURL(`${page}/`) })
    const { url } = fixture
    const held: number[] = []
    for (const host of [1, 2, 3]) held.push(await hoard(`${url}/assets/script.js`, from(`192.0.2.${host}`)))
    expect(held).toEqual([3, 1, 0])
    expect(await statusOf(`${url}/version`, as('alice'))).toBe(200)
    expect(await statusOf(`${url}/health`, from('192.0.2.1'))).toBe(204)
  })

  it('divide the share of the links of a user between their visitors', async () => {
    await using fixture = await start({ maxConcurrentFiles: 8 })
    const { url } = fixture
    expect(await fill(`${url}${createLink()}`, from('192.0.2.1'))).toBe(3)
    expect(await fill(`${url}${createLink()}`, from('192.0.2.2'))).toBe(1)
    expect(await fill(`${url}/ipfs/${cid.toString()}`, as('alice'))).toBe(2)
  })

  it('count the requests per second for each visitor of a link', async () => {
    await using fixture = await start({ maxRequestsPerSecond: 1 })
    const url = `${fixture.url}${createLink()}`
    while ((await statusOf(url, from('192.0.2.1'))) !== 429);
    expect(await statusOf(url, from('192.0.2.2'))).toBe(200)
  })

  it.each([
    ['that a proxy reports', '192.0.2.1', '192.0.2.1', '192.0.2.2'],
    ['that a proxy has appended', '192.0.2.2, 192.0.2.1', '192.0.2.3, ::ffff:192.0.2.1', '192.0.2.1, 192.0.2.2'],
    ['of an IPv6 network', '2001:db8:0:1::1', '2001:DB8:0:1:ffff::2%eth0', '2001:db8:0:2::1'],
    ['of the proxy if it reports no address', 'unknown', 'other', '192.0.2.1'],
  ])('count wrong tokens for the address %s', async (_, guesser, same, other) => {
    await using fixture = await start()
    const { url } = fixture
    // The window of ten seconds may end at any moment.
    do {
      while ((await statusOf(`${url}/version`, { authorization: 'Bearer wrong', ...from(guesser) })) !== 429);
    } while ((await statusOf(`${url}${createLink()}`, from(same))) !== 429)
    expect(await statusOf(`${url}${createLink()}`, from(other))).toBe(200)
  })

  it('believe only a proxy on this machine', () => {
    const addressBehind = (remoteAddress: string): string =>
      clientAddress({ headers: from('192.0.2.1'), socket: { remoteAddress } as Socket })
    const proxies = ['::1', '::ffff:127.0.0.1', '198.51.100.1', '2001:db8::1']
    expect(proxies.map(addressBehind)).toEqual(['192.0.2.1', '192.0.2.1', '198.51.100.1', '2001:db8::'])
  })

  // Other systems have only one loopback address.
  it.runIf(process.platform === 'linux')('close silent connections of the address that has the most', async () => {
    await using fixture = await start({ maxConnections: 4 })
    const port = Number(new URL(fixture.url).port)
    let closed = 0
    const connectFrom = async (localAddress: string) => {
      const socket = connect({ port, host: '127.0.0.1', localAddress }).on('error', () => {})
      onTestFinished(() => void socket.destroy())
      await once(socket, 'connect')
      socket.on('close', () => {
        closed += 1
      })
      return socket.resume()
    }
    const slow = await connectFrom('127.0.0.2')
    for (let opened = 0; opened < 10; opened += 1) await connectFrom('127.0.0.3')
    await until(() => closed === 7)
    expect(slow.destroyed).toBe(false)
  })
})

describe('the limits of the public gateway', () => {
  async function startGateway(init: Parameters<typeof createGateway>[1]) {
    const { content } = cluster
    const gateway = createGateway(
      { content, signedUrls: cluster, logger: silentLogger },
      { port: 0, stopGraceMs: 50, ...init },
    )
    onTestFinished(() => gateway.stop())
    const folder = await shared.storeFolder({ large: LARGE })
    return `${(await gateway.start()).url}/ipfs/${folder}?format=tar`
  }

  it('give each visitor half of the requests that are left', async () => {
    const url = await startGateway({ maxConcurrentRequests: 8 })
    expect(await fill(url, from('192.0.2.1'))).toBe(4)
    expect(await fill(url, from('192.0.2.2'))).toBe(2)
  })

  it('let no download wait behind those of another visitor', async () => {
    const opened = recordCalls(cluster.content, 'open')
    const url = await startGateway({ maxConcurrentFiles: 2 })
    const first = await open(url, from('192.0.2.1'))
    let hasBegun = false
    const second = open(url, from('192.0.2.1')).finally(() => {
      hasBegun = true
    })
    await until(() => opened.length === 2)
    const other = await open(url, from('192.0.2.2'))
    expect(hasBegun).toBe(false)
    for (const response of [first, other]) response.destroy()
    expect((await second).statusCode).toBe(200)
  })
})
