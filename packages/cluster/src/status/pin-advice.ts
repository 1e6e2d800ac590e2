/**
 * Chooses what a person should do about a pin that does not arrive. An IPFS node and its tracker give only a code and
 * facts, because the cause is often on another member. No advice makes content public.
 */
import { IDENTITY } from '@pinset/dag'
import type { GlobalPinInfo, PeerId, PinInfo } from '@pinset/interface'
import { CHECK_THE_CID, FETCHING_STATUSES, nameOf, ROUTING_IS_OFF } from '@pinset/model'
import { OVER_QUOTA } from '@pinset/tracker'

/** `import-blocks` also helps after a peer has changed between the built-in node and a Kubo. */
const ADD_AGAIN =
  'add the same files again with `pinset add`, or copy them from an old disk or IPFS node with `pinset state import-blocks`'

/** Advice that a client may replace has a code; see `PinInfo.diagnosis`. */
type Advice = string | { readonly code: 'unknown-content' | 'routing-off'; readonly text: string }

interface AdviceOptions {
  /** The other members were not asked. */
  readonly isLocal: boolean
  /** Of this peer. */
  readonly isRoutingOff?: boolean
  /** Starting these peers would not help. */
  readonly removed?: readonly PeerId[]
}

/** Adds the advice to the error of each peer. */
export function withAdvice(
  given: GlobalPinInfo,
  { isLocal, isRoutingOff = false, removed = [] }: AdviceOptions,
): GlobalPinInfo {
  const info = isRoutingOff && !isLocal && needsSearch(given) ? { ...given, needsRouting: true } : given
  if (info.peers.every(({ errorCode }) => errorCode === undefined)) return info

  const members = info.peers.filter(({ peerId }) => !removed.includes(peerId))
  const peers = info.peers.map((peer) => {
    const advice = chooseAdvice(peer, { ...info, peers: members }, isLocal)
    if (advice === undefined) return peer

    const fact = peer.error.replace(/\.$/u, '')
    if (typeof advice === 'string') return { ...peer, error: `${fact}. ${advice}` }
    return { ...peer, error: `${fact}. ${advice.text}`, diagnosis: { code: advice.code, fact } }
  })
  return { ...info, peers }
}

/** Whether only a search in the IPFS network can bring the content. A pin gets its size from a complete copy. */
function needsSearch({ cid, peers, visibility, origins, bytes }: GlobalPinInfo): boolean {
  const hasSource = bytes !== undefined || origins.length > 0 || cid.multihash.code === IDENTITY
  if (hasSource || visibility === 'private') return false

  const hasArrived = peers.some(({ status, progress }) => status === 'pinned' || progress !== undefined)
  const isWaiting = ({ status, errorCode }: PinInfo): boolean =>
    errorCode === 'ERR_NOT_ARRIVED' || FETCHING_STATUSES.includes(status)
  return !hasArrived && peers.some(isWaiting)
}

function chooseAdvice(peer: PinInfo, info: GlobalPinInfo, isLocal: boolean): Advice | undefined {
  if (peer.errorCode === 'ERR_NO_SPACE') return '`pinset recover` tries again at once.'
  if (peer.errorCode !== 'ERR_NOT_ARRIVED') return undefined
  if (isLocal) return 'The status on all peers says what to do.'

  const { peers, away = [], visibility, origins, bytes } = info
  const holder = peers.find(({ status, copy }) => status === 'pinned' || copy?.state === 'complete')
  if (holder !== undefined) return `There is a copy on ${nameOf(holder)}, and this peer keeps trying.`
  if (peers.some(({ errorCode }) => errorCode === 'ERR_QUOTA_EXCEEDED')) return OVER_QUOTA

  const isLost = peer.copy?.state === 'damaged' || peer.copy?.state === 'missing'
  // A pin gets its size from a complete copy.
  const wasStored = isLost || bytes !== undefined
  const silent = new Set([...peers.filter(({ status }) => status === 'cluster_error'), ...away].map(nameOf))
  if (silent.size > 0 && (wasStored || visibility === 'private')) {
    return `No peer that responds has a copy; start ${[...silent].join(', ')}, which may have it.`
  }

  if (visibility === 'private') return `The pin is private, and no peer has a complete copy; ${ADD_AGAIN}.`
  if (origins.length > 0 && !isLost) return 'Check that the origins of the pin are running, and have this CID.'
  if (wasStored) return `No peer has a complete copy; ${ADD_AGAIN}.`
  if (info.needsRouting === true) return { code: 'routing-off', text: ROUTING_IS_OFF }
  return { code: 'unknown-content', text: CHECK_THE_CID }
}
