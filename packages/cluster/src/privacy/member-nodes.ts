/**
 * Tells the IPFS node which nodes belong to members. Each member has one node, which counts only as long as the member
 * does. Two peers exchange the ids of their nodes when one of them starts, joins, or gets another node.
 */
import type { Consensus, IpfsAccess, PeerId, Rpc } from '@pinset/interface'

import { type Background, inBackground } from '../background.ts'
import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import { Pause } from '../pause.ts'
import { NODE_ID } from './methods.ts'

const RETRY_MS = 1_000

export interface MemberNodesComponents {
  readonly consensus: Pick<Consensus, 'events' | 'peers'>
  readonly rpc: Rpc
  readonly access: Pick<IpfsAccess, 'setMembers'>
  readonly watch: Pick<IpfsWatch, 'health' | 'onCheck' | 'store'>
}

/** Runs until `stop()`. */
export function followMemberNodes({ consensus, rpc, access, watch }: MemberNodesComponents, self: PeerId): Background {
  const pause = new Pause()
  const wake = (): void => pause.end()
  const nodes = new Map<PeerId, string>()
  /** The id that each member has got from this peer, or is getting. */
  const told = new Map<PeerId, string>()
  /** Empty until the node has responded. */
  const ownId = async (): Promise<string> => (await watch.health()).identity?.id ?? ''
  const learn = (peerId: PeerId, id: string): void => {
    if (id === '' || id === nodes.get(peerId)) return
    nodes.set(peerId, id)
    wake()
  }
  const ends = [
    consensus.events.on('membership:change', wake),
    watch.onCheck(wake),
    rpc.handle(NODE_ID, (id, { from }) => {
      learn(from, id)
      return ownId()
    }),
  ]
  const { stop } = inBackground(async (signal) => {
    signal.addEventListener('abort', wake)
    for (let sent = ''; !signal.aborted; await pause.wait(RETRY_MS)) {
      pause.reset()
      const id = await ownId()
      const others = consensus.peers().membership.members.flatMap(({ peerId }) => (peerId === self ? [] : peerId))
      for (const known of [nodes, told])
        for (const peerId of known.keys()) if (!others.includes(peerId)) known.delete(peerId)
      for (const peerId of others.filter((other) => told.get(other) !== id)) {
        told.set(peerId, id)
        rpc.call(peerId, NODE_ID, id, { signal }).then(
          (response) => learn(peerId, response),
          () => told.delete(peerId),
        )
      }
      const ids = [...nodes.values()]
      const state = `${watch.store?.instance} ${ids.join()}`
      if (state !== sent)
        sent = await access.setMembers(ids, { signal }).then(
          () => state,
          () => '',
        )
    }
  })
  return {
    stop: async () => {
      for (const end of ends) end()
      await stop()
    },
  }
}
