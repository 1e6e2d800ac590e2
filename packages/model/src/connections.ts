/** Texts about the connections between members. */
import {
  type ClusterStatus,
  type MemberConnection,
  type MultiaddrText,
  type PeerId,
  UNNAMED_PEER,
} from '@pinset/interface'

import { isSpare } from './availability/absence.ts'
import { nameOf } from './members.ts'

const MAX_SENTENCES = 10
const DEFAULT_PORT = '9096'

/**
 * One sentence for each connection that is relayed or down, with the port to open, and one for all direct connections.
 * The connections of this peer come first.
 */
export function connectionSentences({ connections: all = [], members, peerId: self }: ClusterStatus): string[] {
  // Nobody is warned about a member that may be away.
  const absent = new Set(members.filter((member) => !member.reachable && isSpare(member)).map(({ peerId }) => peerId))
  const connections = all.filter(({ peerIds }) => !peerIds.some((peerId) => absent.has(peerId)))

  const byId = new Map(members.map((member) => [member.peerId, member]))
  const name = (peerId: PeerId): string => nameOf(byId.get(peerId) ?? { peerId, name: UNNAMED_PEER })
  const portOn = (peerId: PeerId): string => {
    const [, port = DEFAULT_PORT] = /\/tcp\/(\d+)/u.exec(byId.get(peerId)?.addresses[0] ?? '') ?? []
    return `${port} on ${name(peerId)}`
  }
  const isHeard = (peerId: PeerId): boolean => byId.get(peerId)?.reachable === true

  const sentenceOf = ({ peerIds, state, relay, problem }: MemberConnection): string => {
    const ends = peerIds.toSorted((a, b) => name(a).localeCompare(name(b)))
    const connection = `the connection between ${ends.map(name).join(' and ')}`
    const open = `open TCP port ${ends.map(portOn).join(' or ')}`
    if (state === 'relayed' && relay !== undefined) {
      return `${connection} is relayed by ${name(relay)}; for a direct connection, ${open} (behind a router: forward the port, and set \`cluster.announce\`)`
    }

    const away = ends.find((peerId) => !isHeard(peerId))
    return `${connection} is down: ${problem ?? (away === undefined ? open : `start ${name(away)}, or ${open}`)}`
  }

  const isOwn = ({ peerIds }: MemberConnection): boolean => peerIds.includes(self)
  // For a member that this peer does not hear either, one sentence is enough.
  const indirect = connections.filter(
    (connection) => connection.state !== 'direct' && (isOwn(connection) || connection.peerIds.every(isHeard)),
  )
  const sentences = [...indirect.filter(isOwn), ...indirect.filter((connection) => !isOwn(connection))].map(sentenceOf)

  const more = sentences.length - MAX_SENTENCES
  return [
    ...(connections.length === 0 ? [] : [directConnectionsText(connections)]),
    ...sentences.slice(0, MAX_SENTENCES),
    ...(more > 0 ? [`${more} more connections are relayed or down; see \`pinset cluster status --json\``] : []),
  ]
}

function directConnectionsText(all: readonly MemberConnection[]): string {
  const direct = all.filter(({ state }) => state === 'direct').length
  return direct === all.length ? 'all connections are direct' : `direct connections: ${direct} of ${all.length}`
}

/** Whether this address works only on its machine or in its own network (RFC 1918, 3927, 4193 and 6598). */
export function isPrivateAddress(address: MultiaddrText): boolean {
  return /^\/ip4\/(?:10|127|169\.254|172\.(?:1[6-9]|2\d|3[01])|192\.168|100\.(?:6[4-9]|[7-9]\d|1[01]\d|12[0-7]))\.|^\/ip6\/(?:::1\/|f[cd]\w\w:|fe80:)/u.test(
    address,
  )
}

/** Whether a host name or an IP address means this machine. */
export function isLoopback(host: string): boolean {
  return /^(?:(?:.*\.)?localhost|127(?:\.\d{1,3}){3}|::1|\[::1\])$/u.test(host)
}

/** Whether a multiaddr means this machine. */
export function isLoopbackAddress(address: string): boolean {
  return /^\/(?:ip4\/127\.|ip6\/::1\/|dns[46]?\/localhost\/)/u.test(address)
}

/**
 * Replaces the password of a URL with `***`, for messages and logs. The URL need not be valid. Other texts stay as they
 * are.
 */
export function hidePassword(text: string): string {
  return text.replace(/^(\w+:\/\/[^/:@]*:).*@/su, '$1***@')
}
