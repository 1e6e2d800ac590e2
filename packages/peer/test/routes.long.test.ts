/**
 * Sends every route of every API to real peers: with an `Idempotency-Key`, with an unknown field, and while the peer is
 * behind. A new route gets the strictest expectation, unless a table below names it. `owners-routes.long.test.ts` does
 * the same for the pins of another owner.
 */
import { REST, signedPath } from '@pinset/endpoints'
import { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import {
  blocksToCar,
  cidOf,
  cidText,
  createKeyHeader,
  type InProcessPeer,
  json,
  multipart,
  OTHER_PEER_IDS,
  type RawRequest,
  type RawResponse,
  startCluster,
  startPeer,
  until,
  type UserName,
} from '../../../test/support/peers/index.ts'
import { fail, override, recordCalls } from '../../../test/support/peers/overrides.ts'
import { KUBO_ROUTES } from '../../api/src/ipfs-proxy/commands.ts'
import { ALL_ROUTES, type Decisions, fillPath, findDecision, type NamedRoute } from './route-table.ts'

/** Other routes must refuse the key, unless their method is GET. A read changes nothing, so it ignores the key. */
const WITH_KEY: Decisions<'pins' | 'unpins' | 'reads'> = {
  api: {
    pins: 'pin pinIpfsPath pinIpnsPath pinIpldPath',
    unpins: 'unpin unpinIpfsPath unpinIpnsPath unpinIpldPath',
    reads: 'has link token',
  },
  pinningService: { reads: 'token' },
  ipfsProxy: {
    reads: `
      pin/ls repo/stat id version name/resolve
      block/get block/stat cat dag/export dag/get dag/resolve dag/stat files/stat get ls refs resolve`,
  },
}

/**
 * Other routes must fail with 503 or 504.
 *
 * - `warns`: the response has what the peer knows, and the header `X-Pinset-Stale`.
 * - `local`: the route is about the peer itself, or about the machines that it reaches.
 */
const WHEN_BEHIND: Decisions<'warns' | 'local'> = {
  api: {
    warns: `
      exportRequests pins countPins statusAll status requests removed names usage
      users invitations denyRules domains publications follows backup recover retry verifyContent`,
    local: `
      memberLogs id version peers identify cluster copies metrics events health description graph alerts bandwidth
      monitorNames monitorMetric page pageFile me token has recoverAll collectGarbage verify addPeer departures serving`,
  },
  pinningService: { warns: 'requests', local: 'token' },
  ipfsProxy: { local: 'id version repo/stat repo/gc' },
}

const settings = { 'api.maxRequestsPerSecond': 1_000_000 }
const peer = await startPeer({ settings })
afterAll(() => peer.stop())

const { '': older } = await peer.add('alice', 'name=site', { a: 'older' })
const { '': newest } = await peer.add('alice', 'name=site', { a: 'newest' })
const [{ id: requestId = '' } = {}] = await Array.fromAsync(peer.admin.requests({ name: 'site' }))
await peer.admin.unpin((await peer.add('alice', 'name=removed', { a: 'removed' }))[''])
const [{ id: removalId = '' } = {}] = await Array.fromAsync(peer.admin.removed())
await peer.admin.addUser({ name: 'carol', scope: 'pin' })

// From here on, the peer writes nothing by itself.
await Promise.all([older, newest].map(peer.untilPinned))

const CAR = blocksToCar([await cidOf('a')], [{ cid: await cidOf('a'), bytes: Buffer.from('a') }])
const BODIES: Readonly<Record<string, object>> = {
  addUser: { name: 'dave', scope: 'pin' },
  setQuota: { max_pins: 5 },
  invite: { name: 'laptop', expire_at: new Date(Date.now() + 3_600_000) },
  addPeer: { address: `/ip4/127.0.0.1/tcp/1/p2p/${OTHER_PEER_IDS[0]}` },
  changeMember: { may_be_away: true },
  changeDenyRules: { rules: [`/ipfs/${await cidText('denied')}`] },
  addPublication: { name: 'site', owner: 'alice' },
  addFollow: { name: 'friend', source: peer.urls.api, token: peer.tokens.reader },
  retry: { cids: [newest] },
  has: { cids: [newest] },
  addRequest: { cid: older },
  replaceRequest: { cid: older },
}
const QUERIES: Readonly<Record<string, string>> = {
  setVisibility: 'visibility=private',
  changeRequest: 'visibility=private',
  setDefaultVisibility: 'visibility=public',
  setReplication: 'min=1&max=1',
  prune: 'name=site',
  rename: 'name=site&to=other',
  rollback: 'name=site',
  publish: 'name=site&owner=alice',
  blocks: `cids=${newest}`,
  verifyContent: `cids=${newest}`,
  'pin/update': `arg=${newest}&arg=${older}`,
  'block/put': 'pin=true',
  'dag/put': 'pin=true',
}

interface Additions {
  readonly headers?: Record<string, string>
  readonly query?: string
  readonly fields?: object
}

/** Sends a request about the site of alice, or about the user carol. */
function sendSample(target: InProcessPeer, named: NamedRoute, additions: Additions = {}): Promise<RawResponse> {
  const { api, name, route } = named
  const link = { requestId, path: '', expireAtMs: Date.now() + 600_000 }
  const [, , signature = ''] = signedPath(target.tokens.alice, link, newest).split('/')
  const names = { name: 'carol', domain: 'site.example', peer: OTHER_PEER_IDS[0] }
  const id = route === REST.undelete ? removalId : requestId
  const path = fillPath(route, { ...names, cid: newest, id, signature, '*': newest })
  const query = QUERIES[name] ?? (api === 'ipfsProxy' ? `arg=/ipfs/${newest}` : '')

  const body = createBody(named, additions)
  const request = { ...body, headers: { ...body.headers, ...additions.headers }, api }
  const user = route.scope === 'admin' || ['follows', 'publications'].includes(name) ? 'root' : 'alice'
  return target.ask(user, `${route.method} ${path}?${query}&${additions.query ?? ''}`, request)
}

function createBody({ name, route }: NamedRoute, { fields }: Additions): RawRequest {
  if (route === REST.pinMany) return { body: `${older}\n` }
  if (route.stream === 'upload') return multipart([{ path: 'a', content: name === 'dag/import' ? CAR : '"a"' }])
  if ((BODIES[name] ?? fields) === undefined) return {}

  const body = JSON.stringify({ ...BODIES[name], ...fields })
  return { body, headers: { 'content-length': String(body.length) } }
}

function decideKey(named: NamedRoute): string {
  return findDecision(WITH_KEY, named) ?? (named.route.method === 'GET' ? 'reads' : 'refuses')
}

const routesThat = (decision: string): NamedRoute[] => ALL_ROUTES.filter((named) => decideKey(named) === decision)
const readVersions = (name: string) => Array.fromAsync(peer.admin.requests({ name }), ({ id }) => id)

/** The digest covers all agreed state, also that of the features. */
async function expectRefusal(named: NamedRoute, additions: Additions, reason: string): Promise<void> {
  const { stateDigest } = peer.cluster.clusterStatus()
  const { status, text } = await sendSample(peer, named, additions)

  expect([status, text]).toEqual([400, expect.stringContaining(reason)])
  expect(peer.cluster.clusterStatus().stateDigest).toEqual(stateDigest)
}

/** No test can ask the network for an IPNS name. So `/ipns/CID` leads to this CID. */
function resolveNamesToCids({ cluster }: InProcessPeer): void {
  override(cluster.content, 'resolve', () => async (path) => CID.parse(path.slice('/ipns/'.length)))
}

describe('the table of routes', () => {
  it('has each route of the REST API of a peer with all features', async () => {
    const paths = json(await peer.ask('root', 'GET /openapi.json'))['paths'] as Record<string, object>
    const served = Object.values(paths).flatMap((path) => Object.values(path) as { operationId: string }[])

    expect(served.map(({ operationId }) => operationId).sort()).toEqual(Object.keys(REST).sort())
  })
})

describe('an unknown field', () => {
  // Pinned pages have options of their own, and the IPFS proxy ignores unknown options as Kubo does.
  const withOptions = ALL_ROUTES.filter(({ api, route }) => !route.forPages && api !== 'ipfsProxy')
  it.each(withOptions)('in the query is refused by $api $name', async (named) => {
    await expectRefusal(named, { query: 'max-byte=1' }, 'max-byte')
  })

  const withJson = ALL_ROUTES.filter(
    ({ api, route }) => api !== 'ipfsProxy' && route.method !== 'GET' && route.body !== 'upload',
  )
  it.each(withJson)('in the body is refused by $api $name', async (named) => {
    await expectRefusal(named, { fields: { max_byte: 1 } }, 'max_byte')
  })
})

describe('an Idempotency-Key', () => {
  it.each(routesThat('refuses'))('is refused by $api $name', async (named) => {
    await expectRefusal(named, { headers: createKeyHeader() }, 'Idempotency-Key')
  })

  it.each([
    ...routesThat('pins').map((named) => ({ ...named, query: `name=site&if-newest=${older}` })),
    ...routesThat('pins').map((named) => ({ ...named, query: `pin-update=${older}` })),
    ...routesThat('unpins').map((named) => ({ ...named, query: `successor=${older}` })),
  ])('is refused by $name with $query', async ({ query, ...named }) => {
    resolveNamesToCids(peer)
    await expectRefusal(named, { headers: createKeyHeader(), query }, 'Idempotency-Key')
  })

  it.each(routesThat('reads'))('is ignored by $api $name, which changes nothing', async (named) => {
    const { stateDigest } = peer.cluster.clusterStatus()
    const { status } = await sendSample(peer, named, { headers: createKeyHeader() })

    expect(status).toBe((await sendSample(peer, named)).status)
    expect(peer.cluster.clusterStatus().stateDigest).toEqual(stateDigest)
  })

  /** Sends a write with a key, lets somebody change the name, and repeats the write. */
  async function expectOneEffect(user: UserName, line: string, name: string, change: () => Promise<unknown>) {
    const request = { headers: createKeyHeader() }
    const first = await peer.ask(user, line, request)
    expect(first.status, first.text).toBe(200)

    await change()
    const before = await readVersions(name)
    const second = await peer.ask(user, line, request)

    expect(await readVersions(name)).toEqual(before)
    expect([second.status, second.text]).toEqual([200, first.text])
    expect(second.headers['x-pinset-revision']).toBe(first.headers['x-pinset-revision'])
  }

  describe.each(['alice', 'ci'] as const)('of %s', (user) => {
    // A pin of outside content is public.
    beforeAll(async () => {
      const permission = await peer.letCiPublish()
      return () => permission[Symbol.dispose]()
    })

    const options = ['', 'keep=5', 'expire-in=1h', 'if-modified-index=0']
    const cases = routesThat('pins').flatMap((named) => options.map((query) => ({ ...named, query })))

    it.each(cases)('lets $name $query take effect once', async ({ route, query }) => {
      resolveNamesToCids(peer)
      const name = randomUUID()
      const cid = await cidText(name)
      const line = `POST ${fillPath(route, { cid, '*': cid })}?name=${name}&${query}`

      await expectOneEffect(user, line, name, () => peer.client('alice').pin(older, { name }))
    })

    it('does not bring back a pin that existed before, and was removed afterwards', async () => {
      const name = randomUUID()
      const { pin } = await peer.client('alice').pin(await cidText(name), { name })

      await expectOneEffect(user, `POST /pins/${String(pin.cid)}?name=${name}`, name, () => peer.admin.unpin(pin.cid))
    })

    it('does not remove a later request for the same CID', async () => {
      const name = randomUUID()
      const cid = await cidText(name)

      await expectOneEffect(user, `POST /pins/${cid}?name=${name}`, name, async () => {
        await peer.ask('alice', 'POST /pins', { api: 'pinningService', body: JSON.stringify({ cid, name }) })
        await peer.client('alice').pin(older, { name })
      })
    })

    it('is not used up by a race with other pins of the same CID', async () => {
      const name = randomUUID()
      const line = `POST /pins/${await cidText(name)}?name=${name}`
      await peer.ask('alice', `${line}&expire-in=1h`)

      const responses = await Promise.all([1, 2, 3].map(() => peer.ask(user, line, { headers: createKeyHeader() })))
      expect(responses.map(({ status }) => status)).toEqual([200, 200, 200])
    })
  })

  it.each(routesThat('unpins'))('lets $name take effect once', async ({ route }) => {
    resolveNamesToCids(peer)
    const name = randomUUID()
    const cid = await cidText(name)
    const pin = () => peer.client('alice').pin(cid, { name })
    await pin()

    await expectOneEffect('alice', `DELETE ${fillPath(route, { cid, '*': cid })}`, name, pin)
  })
})

describe('a write with an unknown outcome', () => {
  it('is not sent again by the client, or by a command', async () => {
    const send = {
      client: () => peer.client('alice').rollback('site'),
      command: () => peer.must(['rollback', 'site'], { user: 'alice' }),
    }
    fail(peer.cluster, 'rollback', new DOMException('no response', 'TimeoutError'))
    const calls = recordCalls(peer.cluster, 'rollback')

    for (const rollBack of Object.values(send)) {
      await expect(rollBack()).rejects.toThrow('check the current state before you repeat')
      expect(calls.splice(0)).toHaveLength(1)
    }
  })
})

describe('a peer that has lost its leader, and does not know the site', () => {
  const routesWith = (decision: 'warns' | undefined): NamedRoute[] =>
    ALL_ROUTES.filter((named) => findDecision(WHEN_BEHIND, named) === decision && !KUBO_ROUTES.includes(named.route))
  let behind: InProcessPeer

  beforeAll(async () => {
    const { peers, stop } = await startCluster(2, { settings })
    const [leader, follower = leader] = peers
    behind = follower
    await leader.cluster.changeMember(behind.peerId, { vote: 'off' })
    await behind.cluster.catchUp()
    await leader.shutDown()
    await until(() => behind.cluster.clusterStatus().quorum.reachable === 0)
    return stop
  }, 60_000)

  it.each(routesWith('warns'))('warns in the response of $api $name', async (named) => {
    const { status, headers } = await sendSample(behind, named)
    expect([status < 300, headers['x-pinset-stale']]).toEqual([true, 'true'])
  })

  // A write waits some seconds for a leader, so all requests run together.
  it('fails on each other route, and never says that something is missing', { timeout: 120_000 }, async () => {
    resolveNamesToCids(behind)
    const check = async (named: NamedRoute): Promise<void> => {
      const { status, headers, trailers, text } = await sendSample(behind, named)
      const failsAtOnce = [503, 504].includes(status) && headers['x-pinset-error'] !== 'ERR_OVERLOADED'
      const failsLater = trailers['x-stream-error']?.includes('leader') === true
      expect.soft(failsAtOnce || failsLater, `${named.api} ${named.name}: ${status} ${text}`).toBe(true)
    }

    await Promise.all(routesWith(undefined).map(check))
  })

  it('lets a command warn once', async () => {
    const { code, stderr } = await behind.run(['ls'])
    expect([code, stderr.match(/may be out of date/gu)?.length]).toEqual([0, 1])
    expect((await behind.run(['pin', 'ls', newest])).stderr).not.toContain('not part of the pinset')
  })

  it('says what it knows to a client that asks for that', async () => {
    expect((await behind.ask('alice', `GET /allocations/${newest}?consistency=local`)).status).toBe(404)
  })
})
