/** Tells the IPFS node of this peer where it reaches the IPFS nodes of the other members, so that it can fetch content from them. */
import type { Consensus, IpfsConnector, IpfsIdentity, Logger, Member, PeerId, Rpc } from '@pinset/interface'
import type { Transport, Tunnels } from '@pinset/transport'

import { type Background, inBackground } from '../background.ts'
import { Pause } from '../pause.ts'
import { askMembers, type MemberResponse } from '../rpc/ask-members.ts'
import { INFO, type PeerResponse } from '../rpc/methods.ts'
import type { IpfsConnections } from './ipfs-connections.ts'
import type { IpfsProblems } from './ipfs-problems.ts'

/** Pause between two rounds while nothing changes. */
const SETTLED_INTERVAL_MS = 10_000
/** Pause between two rounds after a failure or a change. */
const SEARCHING_INTERVAL_MS = 1_000

export interface IpfsSiblingsComponents {
  readonly consensus: Consensus
  readonly rpc: Rpc
  readonly links: Pick<Transport, 'route' | 'onRouteChange'>
  readonly tunnels: Pick<Tunnels, 'entrance' | 'onClose'>
  readonly ipfs: IpfsConnector
  readonly ipfsConnections: Pick<IpfsConnections, 'check'>
  readonly ipfsProblems?: Pick<IpfsProblems, 'update'>
  readonly logger: Logger
}

export interface IpfsSiblings extends Background {
  /** Sends all addresses to the IPFS node again. The node may have restarted and forgotten them. */
  refresh(): void
}

interface Rounds extends Background {
  /** Starts the next round now, or when the present one has ended. */
  readonly wake: () => void
}

/** Another member. Each has its own rounds, so a slow or absent member neither delays nor repeats the requests to the others. */
interface Sibling {
  member: Member
  readonly rounds: Rounds
  /** Null before the first response or failure. */
  last: MemberResponse<PeerResponse> | null
  /** A member that does not respond now keeps its node. */
  node: IpfsIdentity | null
}

/** Asks the other members regularly for their IPFS nodes, and passes the tunnels to them to the IPFS node of this peer. Runs until `stop()`. */
export function followSiblings(
  components: IpfsSiblingsComponents,
  { ownPeerId }: { readonly ownPeerId: PeerId },
): IpfsSiblings {
  const { consensus, rpc, links, tunnels, ipfsConnections, ipfsProblems, logger } = components
  const siblings = new Map<PeerId, Sibling>()
  const responses = (): MemberResponse<PeerResponse>[] => [...siblings.values()].flatMap(({ last }) => last ?? [])

  const telling = inRounds(async (isWoken, signal) => {
    ipfsProblems?.update(responses())
    try {
      await tellNode(components, siblings, signal)
      // After a change, the node may not have noticed yet that an old connection has ended.
      return !isWoken
    } catch (err) {
      logger.debug('cannot tell the IPFS node the addresses of the other nodes', { err })
      return false
    } finally {
      await ipfsConnections.check(responses(), signal)
    }
  })

  const ask = async (sibling: Sibling, isWoken: boolean, signal: AbortSignal): Promise<boolean> => {
    const [next = null] = await askMembers(rpc, [sibling.member], INFO, null, { signal })
    const isNews = summaryOf(next) !== summaryOf(sibling.last)
    sibling.last = next
    sibling.node = next?.response?.ipfs ?? sibling.node
    ipfsProblems?.update(responses())
    if (isNews || isWoken) telling.wake()
    // A new link wakes the rounds of an absent member.
    return Boolean(next?.response?.ipfs) || links.route(sibling.member.peerId) === null
  }

  const followMembers = (): void => {
    const members = consensus.peers().membership.members.filter(({ peerId }) => peerId !== ownPeerId)
    for (const [peerId, { rounds }] of siblings) {
      if (members.some((member) => member.peerId === peerId)) continue
      siblings.delete(peerId)
      void rounds.stop()
      telling.wake()
    }
    for (const member of members) {
      const sibling: Sibling = siblings.get(member.peerId) ?? {
        member,
        rounds: inRounds((isWoken, signal) => ask(sibling, isWoken, signal)),
        last: null,
        node: null,
      }
      sibling.member = member
      siblings.set(member.peerId, sibling)
    }
  }

  const askAgain = (peerId: PeerId): void => siblings.get(peerId)?.rounds.wake()
  links.onRouteChange(askAgain)
  tunnels.onClose(askAgain)
  const end = consensus.events.on('membership:change', followMembers)
  followMembers()
  return {
    refresh: telling.wake,
    stop: async () => {
      end()
      await Promise.all([telling, ...[...siblings.values()].map(({ rounds }) => rounds)].map(({ stop }) => stop()))
    },
  }
}

/**
 * Two built-in nodes get only their tunnel, so that the rate limit and the removal of a member apply. A Kubo may be unable to use tunnels: it may
 * run on another host, or filter loopback addresses. So if one of two nodes is a Kubo, their own addresses are a fallback.
 */
async function tellNode(
  { ipfs, tunnels }: IpfsSiblingsComponents,
  siblings: ReadonlyMap<PeerId, Sibling>,
  signal: AbortSignal,
): Promise<void> {
  const own = await ipfs.id({ signal })
  const addresses: string[] = []
  for (const [peerId, { node }] of siblings) {
    // Two peers may share a Kubo.
    if (node === null || node.id === own.id) continue
    addresses.push(`${await tunnels.entrance(peerId)}/p2p/${node.id}`)
    if (own.isKubo === true || node.isKubo === true) addresses.push(...node.addresses)
  }
  signal.throwIfAborted()
  await ipfs.setSiblings(addresses, { signal })
}

/** The part of a response that concerns the connections between IPFS nodes. */
function summaryOf(last: MemberResponse<PeerResponse> | null): string {
  return JSON.stringify([last?.response?.ipfs, last?.response?.ipfsDisconnected])
}

/** Repeats `round`, beginning after the present task. @param round - returns true if there is no reason to repeat it soon. */
function inRounds(round: (isWoken: boolean, signal: AbortSignal) => Promise<boolean>): Rounds {
  const pause = new Pause()
  const wake = (): void => pause.end()
  const { stop } = inBackground(async (signal) => {
    signal.addEventListener('abort', wake)
    await Promise.resolve()
    while (!signal.aborted) {
      const isWoken = pause.isOver
      pause.reset()
      await pause.wait((await round(isWoken, signal)) ? SETTLED_INTERVAL_MS : SEARCHING_INTERVAL_MS)
    }
  })
  return { wake, stop }
}
