/** Tells the IPFS node of this peer the addresses of the other peers' IPFS nodes, so that it can fetch content from them. */
import type { Consensus, IpfsConnector, Logger, PeerId, Rpc } from '@pinset/interface'

import { type Background, inBackground } from '../background.ts'
import { Pause } from '../pause.ts'
import { askMembers } from '../rpc/ask-members.ts'
import { INFO } from '../rpc/methods.ts'
import type { IpfsConnections } from './ipfs-connections.ts'
import type { IpfsProblems } from './ipfs-problems.ts'

/** Pause between two rounds after all members have answered. */
const SETTLED_INTERVAL_MS = 10_000
/** Pause between two rounds while a member has not answered. */
const SEARCHING_INTERVAL_MS = 1_000

export interface IpfsSiblingsComponents {
  readonly consensus: Consensus
  readonly rpc: Rpc
  readonly ipfs: IpfsConnector
  readonly ipfsConnections: Pick<IpfsConnections, 'check'>
  readonly ipfsProblems?: Pick<IpfsProblems, 'update'>
  readonly logger: Logger
}

export interface IpfsSiblings extends Background {
  /** Sends all addresses to the IPFS node again. The node may have restarted and forgotten them. */
  refresh(): void
}

/**
 * Asks the other members regularly for the addresses of their IPFS nodes, and passes them to the IPFS node of this
 * peer. Runs until `stop()`.
 */
export function followSiblings(
  { consensus, rpc, ipfs, ipfsConnections, ipfsProblems, logger }: IpfsSiblingsComponents,
  { ownPeerId }: { readonly ownPeerId: PeerId },
): IpfsSiblings {
  const pause = new Pause()
  let known: ReadonlyMap<PeerId, readonly string[]> = new Map()

  /** Asks every other member once. @returns true if all of them have sent their addresses. */
  const ask = async (signal: AbortSignal): Promise<boolean> => {
    const others = consensus.peers().membership.members.filter(({ peerId }) => peerId !== ownPeerId)
    const responses = await askMembers(rpc, others, INFO, null, { signal })
    ipfsProblems?.update(responses)
    // A member that does not answer now keeps its addresses.
    known = new Map(
      responses.map(({ peerId, response }) => [peerId, response?.ipfs?.addresses ?? known.get(peerId) ?? []]),
    )
    try {
      await ipfs.setSiblings([...known.values()].flat(), { signal })
    } finally {
      await ipfsConnections.check(responses, signal)
    }
    return responses.every(({ response }) => response !== null && response.ipfs !== null)
  }

  const refresh = (): void => pause.end()
  const end = consensus.events.on('membership:change', refresh)
  const { stop } = inBackground(async (signal) => {
    signal.addEventListener('abort', refresh)
    while (!signal.aborted) {
      pause.reset()
      const isComplete = await ask(signal).catch((err: unknown) => {
        logger.debug('cannot tell the IPFS node the addresses of the other nodes', { err })
        return false
      })
      await pause.wait(isComplete ? SETTLED_INTERVAL_MS : SEARCHING_INTERVAL_MS)
    }
  })
  return {
    refresh,
    stop: async () => {
      end()
      await stop()
    },
  }
}
