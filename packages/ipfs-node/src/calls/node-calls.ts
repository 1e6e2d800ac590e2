/**
 * The calls about the node as a whole: its health, its neighbours, who may get which content, and garbage collection.
 */
import { RAW } from '@pinset/dag'
import {
  IpfsError,
  type IpfsIdentity,
  MAX_DAMAGED_LISTED,
  MAX_GARBAGE_LISTED,
  MAX_NEIGHBOURS_LISTED,
} from '@pinset/interface'
import { parseCid } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'

import { checkPeerStart } from '../newest-revision.ts'
import type { IpfsNode } from '../node.ts'
import { parsePeerAddress } from '../routing/peering.ts'
import type { Handlers } from './call-server.ts'
import { fetchUnproven, findUnproven } from './unproven-blocks.ts'

type AccessCalls =
  | 'beginRoots'
  | 'resume'
  | 'setDenyRows'
  | 'publicPins'
  | 'takeSearchRequests'
  | 'permitSearch'
  | 'findUnproven'
  | 'markForeign'
  | 'fetchUnproven'

export function createStoreHandlers(
  node: IpfsNode,
): Handlers<
  'id' | 'state' | 'reconciled' | 'nextCollection' | 'runCollection' | 'refuseCollection' | 'collectGarbage'
> {
  const { libp2p, store, access, pins, garbage, routing } = node
  /** Differs after each start of the node. */
  const instance = randomUUID()
  const atStart = pins.table.countChanges().count
  const id = (): IpfsIdentity => ({ id: libp2p.peerId.toString(), addresses: libp2p.getMultiaddrs().map(String) })

  return {
    id,
    async state({ lastIndexAtStart, measuresSpace }) {
      await store.diskCheck.check()
      await store.check()
      if (lastIndexAtStart !== undefined) checkPeerStart(store.db, lastIndexAtStart)

      const faults = { writeError: await store.diskCheck.findWriteError(), readError: store.disk.readError }
      if (measuresSpace === true) await store.space.recount()
      const storage = await store.space.reportStorage()
      const damagedPins = pins.table.damaged(MAX_DAMAGED_LISTED).map((text) => parseCid(text))
      const damagedBlocks = store.damagedBlocks + store.disk.lostBlocks
      const { indexId, count } = pins.table.countChanges()
      const health = { instance, damagedPins, damagedBlocks, pinChanges: { indexId, atStart, now: count } }
      const isRoutingOff = !routing.hasSources
      const isAlone = isRoutingOff && libp2p.getPeers().every((peer) => access.isMember(peer.toString()))
      return { identity: id(), store: health, storage, ...faults, routingError: routing.error, isRoutingOff, isAlone }
    },
    reconciled(request) {
      if (request.instance !== instance) throw new IpfsError('The IPFS node has restarted; reconcile it again.')
      garbage.allow()
    },
    nextCollection: (_, { signal }) => garbage.next(signal),
    async runCollection(_, call) {
      call.report()
      await garbage.permit(call)
    },
    refuseCollection: () => garbage.permit({ signal: AbortSignal.abort() }),
    async collectGarbage(_, call) {
      call.report()
      await store.check()

      const before = store.index.usage().bytes
      const cids: CID[] = []
      let blocks = 0
      for await (const multihash of garbage.collect({ findWanted: call.findWanted, signal: call.signal })) {
        blocks += 1
        if (cids.length < MAX_GARBAGE_LISTED) cids.push(CID.createV1(RAW, multihash))
      }

      // Uploads during the collection make this number too small.
      return { blocks, cids, freedBytes: Math.max(0, before - store.index.usage().bytes) }
    },
  }
}

export function createSwarmHandlers(
  node: IpfsNode,
): Handlers<'neighbours' | 'setSiblings' | 'findRecords' | 'putRecord'> {
  const { libp2p, access, peering, routing } = node
  /** The addresses of each sibling, as one text. `peering` also has the bootstrap nodes of the DHT. */
  let known = new Map<string, string>()
  const neighbours = (): string[] => {
    const open = libp2p.getConnections().filter(({ status }) => status === 'open')
    return [...new Set(open.map(({ remotePeer }) => remotePeer.toString()))]
  }

  return {
    neighbours: () => neighbours().slice(0, MAX_NEIGHBOURS_LISTED),
    findRecords: ({ name }, { signal }) => routing.findRecords(name, signal),
    async putRecord({ name, record }, call) {
      call.report()
      await routing.putRecord(name, Buffer.from(record, 'base64'), call.signal)
    },
    setSiblings({ siblings, kubos }) {
      const before = known
      const connected = neighbours()
      known = new Map(siblings.map(([id, addresses]) => [id, addresses.join()]))
      access.setMembers([...known.keys()], kubos)

      for (const id of before.keys()) {
        if (!known.has(id)) peering.remove(id)
      }
      for (const [id, addresses] of siblings) {
        // A sibling without a connection is dialled at once, because the peer may know that it is back.
        if (known.get(id) === before.get(id) && connected.includes(id)) continue
        const targets = addresses.map(parsePeerAddress)
        const multiaddrs = targets.map(({ address }) => address)
        if (targets[0] !== undefined) peering.add(targets[0].id, multiaddrs)
      }
    },
  }
}

export function createAccessHandlers(node: IpfsNode): Handlers<AccessCalls> {
  const { access, store, tops } = node
  return {
    beginRoots: () => access.beginRoots(),
    resume: () => access.resume(),
    setDenyRows: ({ rows }) => access.changeDenyRows(rows),
    async publicPins({ cid }) {
      const pins = access.publicPins(cid)
      if (pins.length > 0) return pins

      await tops.settle()
      return access.publicPins(cid)
    },
    takeSearchRequests: (_, { signal }) => access.searchRequests.take(signal),
    permitSearch: ({ cids }) => access.permitSearch(cids),
    markForeign: ({ cids }) => store.markForeign(cids),
    findUnproven({ pins }, call) {
      call.report()
      return findUnproven(node, pins, call.signal)
    },
    fetchUnproven(pin, call) {
      call.report()
      return fetchUnproven(node, pin, call.signal)
    },
  }
}
