import { describe, expect, it } from 'vitest'

import { AS_ADMIN, cidText, json, lines, send, startPeer } from '../../../test/support/peers/index.ts'
import { fail, recordAllCalls } from '../../../test/support/peers/overrides.ts'
import { asVoters, shareCluster } from '../../../test/support/peers/shared-cluster.ts'

const shared = await shareCluster(3, { tags: { site: 'berlin' } })
const { cluster, url, get, post, remove, peerIds: PEERS } = shared
const cid = await cidText('a')
const ipfsId = shared.peers[0].node.libp2p.peerId.toString()

const addressOf = (id: string): unknown => expect.stringMatching(`^/ip4/127.0.0.1/tcp/\\d+/p2p/${id}$`)

describe('endpoints/peers.ts', () => {
  it('GET /id answers in the shape of IPFS Cluster', async () => {
    const response = await get('/id')

    expect(response.status).toBe(200)
    expect(json(response)).toEqual({
      id: PEERS[0],
      addresses: [addressOf(PEERS[0])],
      cluster_peers: [...PEERS],
      cluster_peers_addresses: PEERS.map(addressOf),
      version: cluster.version(),
      commit: '',
      rpc_protocol_version: '/pinset/rpc/1',
      error: '',
      ipfs: { id: ipfsId, addresses: [addressOf(ipfsId)], error: '' },
      gateway: shared.peers[0].urls.gateway,
      peername: 'p0',
      storage: {
        used_bytes: expect.any(Number),
        free_bytes: expect.any(Number),
        reclaimable_bytes: expect.any(Number),
      },
      tags: { site: 'berlin' },
      pins: {},
      arriving_bytes: 0,
    })
  })

  it('GET /version answers the version, with and without a slash at the end', async () => {
    expect(json(await get('/version'))).toEqual({ version: cluster.version() })
    expect(json(await get('/version/'))).toEqual({ version: cluster.version() })
  })

  it('GET /peers streams one peer a line and an empty X-Stream-Error', async () => {
    const response = await get('/peers')

    expect(lines(response).map((peer) => peer['id'])).toEqual([...PEERS])
    expect(response.headers['trailer']).toBe('X-Stream-Error')
    expect(response.trailers['x-stream-error']).toBe('')
  })

  it('GET /peers leaves out the IPFS id of a stopped peer, because Go clients refuse a list with an empty id', async () => {
    await shared.turnOff(1)
    const [up, down] = lines(await get('/peers'))

    expect(up).toMatchObject({ id: PEERS[0], ipfs: { id: ipfsId } })
    expect(down).toMatchObject({ id: PEERS[1], error: expect.stringContaining('p1') })
    expect(down?.['ipfs']).toEqual({ addresses: [], error: '' })
  })

  it.each(['address', 'peer_id'])('POST /peers takes a multiaddr in %s', async (field) => {
    const address = cluster.clusterStatus().members[1]?.addresses[0]
    const response = await send(`${url}/peers`, {
      method: 'POST',
      headers: AS_ADMIN,
      body: JSON.stringify({ [field]: address }),
    })

    expect(json(response)['id']).toBe(PEERS[1])
  })

  it.each([
    ['a peer id without an address', JSON.stringify({ peer_id: PEERS[0] }), /give the multiaddr of the new peer/],
    ['nothing', '', /body/],
    ['an empty object', '{}', /give the multiaddr of the new peer/],
    ['what is no JSON', '{', /not JSON/],
    ['a number', '{"address": 1}', /address: must be a text$/],
    ['a host and a port', '{"address": "192.0.2.7:9096"}', /give the multiaddr of the new peer/],
    ['a word', '{"peer_id": "bob"}', /not a peer id/],
  ])('POST /peers refuses %s', async (_what, body, message) => {
    const calls = recordAllCalls(cluster)
    const response = await send(`${url}/peers`, { method: 'POST', headers: AS_ADMIN, body })

    expect(response.status).toBe(400)
    expect(json(response)['message']).toMatch(message)
    expect(calls).toEqual([])
  })

  it('DELETE /peers/{peer} answers 204, 404 for an unknown peer, 400 for an invalid peer id', async () => {
    await using leaving = await startPeer({ joins: shared.peers[0] })

    expect((await remove(`/peers/${leaving.peerId}`)).status).toBe(204)
    expect((await remove(`/peers/${leaving.peerId}`)).status).toBe(404)
    expect((await remove('/peers/bob')).status).toBe(400)
  })

  it('no endpoint returns the secret of the cluster', async () => {
    expect((await get('/invite')).status).toBe(404)
  })
})

describe('endpoints/status.ts', () => {
  it('GET /pins/{cid} answers in the shape of IPFS Cluster, with progress while pinning', async () => {
    await post(`/pins/${cid}?name=n`)
    shared.showStatuses({ status: 'pinning', timestampMs: Date.UTC(2026, 0), progress: { blocks: 7, bytes: 4096 } })
    const response = json(await get(`/pins/${cid}`))

    expect(response).toMatchObject({ cid: cid, name: 'n', allocations: [], origins: [], metadata: null })
    expect((response['peer_map'] as Record<string, unknown>)[PEERS[0]]).toEqual({
      peername: 'p0',
      ipfs_peer_id: ipfsId,
      ipfs_peer_addresses: [addressOf(ipfsId)],
      status: 'pinning',
      timestamp: '2026-01-01T00:00:00.000Z',
      error: '',
      attempt_count: 0,
      priority_pin: false,
      copy: { state: 'fetching' },
      progress: { blocks: 7, bytes: 4096 },
    })
  })

  it('GET /pins filters by status, with aliases, and by CID', async () => {
    const cid = await cidText('fails')
    shared.failToFetch(cid)
    const other = String(await shared.offer('arrives'))
    await post(`/pins/${cid}`)
    await post(`/pins/${other}`)
    await shared.untilSettled()

    expect(lines(await get('/pins'))).toHaveLength(2)
    expect(lines(await get('/pins?filter=error,queued')).map((info) => info['cid'])).toEqual([cid])
    expect(lines(await get(`/pins?cids=${other}`)).map((info) => info['cid'])).toEqual([other])
    expect((await get('/pins?filter=unpinning')).status).toBe(204)
    expect((await get('/pins?filter=nonsense')).status).toBe(400)
    expect((await get('/pins?cids=nonsense')).status).toBe(400)
    expect((await get('/pins?local=maybe')).status).toBe(400)
  })

  it('GET /pins?cids lists only these pins, also together with another filter', async () => {
    const other = await cidText('other')
    for (const each of [cid, other]) await post(`/pins/${each}?name=both`)

    expect(lines(await get(`/pins?cids=${other}&name=both`)).map((info) => info['cid'])).toEqual([other])
  })

  it('GET /pins?filter lists only the peers that match, and those that do not respond', async () => {
    const cid = String(await shared.offer('only on p0'))
    await post(`/pins/${cid}?replication=1&user-allocations=${PEERS[0]}`)
    await shared.untilSettled()
    await shared.turnOff(2)
    const peersOf = async (query: string): Promise<string[]> =>
      Object.keys(lines(await get(`/pins?${query}`))[0]?.['peer_map'] ?? {})

    expect(await peersOf('filter=remote')).toEqual([PEERS[1], PEERS[2]])
    expect(await peersOf('filter=remote&all-peers=true')).toEqual(PEERS)
  })

  it('GET /monitor/metrics has the ping and the tags of IPFS Cluster', async () => {
    const firstOf = async (name: string): Promise<{ value: string }> =>
      (JSON.parse((await get(`/monitor/metrics/${name}`)).text) as [{ value: string }])[0]

    expect(json(await get('/monitor/metrics'))).toEqual(['freespace', 'pinqueue', 'ping', 'tag:group', 'tag:site'])
    expect(JSON.parse((await firstOf('ping')).value)).toMatchObject({ peer_name: 'p0', ipfs_id: ipfsId })
    expect(await firstOf('tag:group')).toMatchObject({ value: 'default', valid: true, partitionable: true })
    expect(await firstOf('tag:site')).toMatchObject({ value: 'berlin', valid: true })
    expect(await firstOf('tag:constructor')).toMatchObject({ valid: false })
  })

  it('GET /pins?local=true asks one peer', async () => {
    await post(`/pins/${cid}`)

    expect(Object.keys(lines(await get('/pins?local=true'))[0]?.['peer_map'] as object)).toEqual([PEERS[0]])
    expect(Object.keys(json(await get(`/pins/${cid}?local=1`))['peer_map'] as object)).toEqual([PEERS[0]])
  })

  it('POST /pins/{cid}/recover and POST /pins/recover retry failed pins', async () => {
    const first = String(await shared.addFailedPin('recovered alone'))
    const second = String(await shared.addFailedPin('recovered with all'))

    expect(json(await post(`/pins/${first}/recover`))['cid']).toBe(first)
    await shared.peers[0].untilPinned(first)

    expect(lines(await post('/pins/recover')).map((info) => info['cid'])).toEqual([second])
    await shared.peers[0].untilPinned(second)

    expect((await post('/pins/recover')).status).toBe(204)
    expect(json(await post(`/pins/${first}/recover?local=true`))['cid']).toBe(first)
  })

  it('POST /pins/recover leaves complete pins alone while a peer is off', async () => {
    const cid = String(await shared.offer('complete'))
    await post(`/pins/${cid}`)
    await shared.untilSettled()
    await shared.turnOff(1)

    expect((await post('/pins/recover')).status).toBe(204)
  })

  it('POST /ipfs/gc lists the deleted blocks of each peer in the format of IPFS Cluster, with additions', async () => {
    await shared.turnOff(1)
    const key = String(await shared.storeText('garbage'))
    expect(json(await post('/ipfs/gc'))['peer_map']).toMatchObject({
      [PEERS[0]]: {
        peer: PEERS[0],
        peername: 'p0',
        keys: expect.arrayContaining([{ key }]),
        error: '',
        blocks: expect.any(Number),
        freed_bytes: expect.any(Number),
      },
      [PEERS[1]]: { peer: PEERS[1], peername: 'p1', keys: [], error: expect.stringContaining('p1'), freed_bytes: null },
    })
    expect(Object.keys(json(await post('/ipfs/gc?local=true'))['peer_map'] as object)).toEqual([PEERS[0]])
  })
})

describe('endpoints/cluster.ts', () => {
  it('GET /cluster answers exactly the documented fields', async () => {
    // An earlier test has turned a peer off. The report of that may outlast its restart.
    await expect.poll(() => cluster.clusterStatus().ipfsDisconnections, { timeout: 30_000 }).toBeUndefined()
    const response = json(await get('/cluster'))

    expect(Object.keys(response).sort()).toEqual(
      'clusterId epoch peerId relation isLeftBehind role leader term commitIndex appliedIndex head stateDigest membershipIndex pending members quorum replication secretIsChanging backup connections'
        .split(' ')
        .sort(),
    )
    expect(Object.keys((response['members'] as object[])[0] ?? {}).sort()).toEqual(
      'peerId name suffrage wanted vote mayBeAway site addresses reachable matchIndex appliedIndex respondedAtMs waitedMs allocatedPins'
        .split(' ')
        .sort(),
    )
    expect(response['quorum']).toEqual({ size: 1, reachable: 1, tolerates: 0 })
  })

  it('POST /cluster/replication sets the default, which GET /cluster then shows', async () => {
    expect(json(await post('/cluster/replication?min=2&max=3'))).toEqual({ min: 2, max: 3 })
    expect(json(await get('/cluster'))['replication']).toEqual({ min: 2, max: 3 })
    expect(json(await post('/cluster/replication?min=2'))).toEqual({ min: 2, max: 2 })
    for (const query of ['', '?min=x', '?min=1.5', '?min=-2']) {
      expect((await post(`/cluster/replication${query}`)).status, query).toBe(400)
    }
  })

  it('GET /metrics answers in the text format of Prometheus', async () => {
    const { status, headers, text } = await get('/metrics')
    expect([status, headers['content-type']]).toEqual([200, 'text/plain; version=0.0.4; charset=utf-8'])
    expect(text).toContain(`\npinset_term ${cluster.clusterStatus().term}\n`)
  })

  it('GET /health answers 204 even if the cluster is not ready', async () => {
    fail(cluster, 'ready', new Error('no'))

    expect((await get('/health')).status).toBe(204)
  })

  it('GET /ready answers 200, or 503 with the names of the missing peers', async () => {
    expect((await get('/ready')).status).toBe(200)
    const members = asVoters(cluster.clusterStatus().members, 1)
    const quorum = { size: 2, reachable: 1, tolerates: 0 }
    shared.showClusterStatus({ leader: null, role: 'candidate', members, quorum })
    const response = await get('/ready')

    expect(response.status).toBe(503)
    expect(json(response)['message']).toBe(
      `no quorum: 1 of 3 voters reachable, 2 needed; start p1 (/ip4/10.0.0.2/tcp/9096/p2p/${PEERS[1]}) or p2 (/ip4/10.0.0.3/tcp/9096/p2p/${PEERS[2]}). If most peers are lost for good, see \`pinset cluster recover --help\``,
    )
  })

  it.each([
    [{ haltedReason: 'fsync failed' }, /fsync failed/],
    [{ relation: 'removed' }, /was removed/],
    [{ relation: 'joining' }, /is not a member yet/],
    [{ leader: null }, /an election is under way$/],
  ] as const)('GET /ready with %o says why not', async (change, message) => {
    shared.showClusterStatus(change)

    expect(json(await get('/ready'))['message']).toMatch(message)
  })

  it('GET /ready says how far a peer is behind', async () => {
    fail(cluster, 'ready', new Error('behind'))
    shared.showClusterStatus({ commitIndex: 9, appliedIndex: 4 })

    expect(json(await get('/ready'))['message']).toMatch(/applied 4 of 9/)
  })
})
