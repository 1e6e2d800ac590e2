/** Text for people, in the formats of `ipfs-cluster-ctl`. */
import {
  ALL_PEERS,
  type ClusterStatus,
  type FeatureProblem,
  type GlobalPinInfo,
  type ListedRequest,
  type MemberLog,
  type MemberStatus,
  NO_ERROR,
  type PeerInfo,
  type Pin,
  type PinCounts,
  type ReplicationFactors,
  UNNAMED,
} from '@pinset/interface'
import {
  allocationsOf,
  bytesText,
  connectionSentences,
  countText,
  isWorking,
  nameOf,
  numberText,
  obstacleTexts,
  ownerToName,
  shardsOf,
  storageText,
} from '@pinset/model'

type NamedPeer = Parameters<typeof nameOf>[0]

/**
 * Makes text from other people, such as names, safe for a terminal. Control characters, line separators and characters
 * that change the writing direction become escape sequences.
 */
export function visible(text: string): string {
  return text.replaceAll(/[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu, (character) => {
    const hex = character.charCodeAt(0).toString(16)
    return hex.length <= 2 ? `\\x${hex.padStart(2, '0')}` : `\\u${hex}`
  })
}

/** JSON may contain characters that a terminal interprets. This function escapes them. */
export function visibleJson(value: unknown): string {
  return visibleJsonLines([JSON.stringify(value)])
}

/** Joins lines that are JSON already, and escapes them like `visibleJson`. */
export function visibleJsonLines(texts: readonly string[]): string {
  const joined = texts.join('\n')
  // This test takes half the time of the search below.
  if (!/[^\n -~]/u.test(joined)) return joined

  return joined.replaceAll(
    // oxlint-disable-next-line no-control-regex -- all control characters except the line break
    /[\0-\t\v-\x1f\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

/** Joins the texts as lines. Line breaks within a text are escaped. */
function lines(...texts: readonly string[]): string {
  return texts.map(visible).join('\n')
}

/** Describes a peer in several lines, like `ipfs-cluster-ctl id`. */
export function peerText(peer: PeerInfo): string {
  if (peer.error !== NO_ERROR) return visible(`${peer.id} | ERROR: ${peer.error}`)

  const ipfs =
    peer.ipfs === null
      ? [`  > IPFS ERROR: ${peer.ipfsError}`]
      : [`  > IPFS: ${peer.ipfs.id}`, ...addressLines(peer.ipfs.addresses)]
  return lines(
    `${peer.id} | ${peer.name} | Sees ${Math.max(0, peer.clusterPeers.length - 1)} other peers`,
    '  > Addresses:',
    ...addressLines(peer.addresses),
    ...ipfs,
    ...(peer.storage === null ? [] : [`  > Storage: ${storageText(peer.storage)}`]),
    ...(Object.keys(peer.tags).length === 0 ? [] : [`  > Tags: ${tagsText(peer.tags)}`]),
    `  > Build: ${peer.version}`,
  )
}

/** One line for each peer, sorted by name: its error, or else its result. */
export function resultsText<Peer extends NamedPeer & { readonly error: string }>(
  peers: readonly Peer[],
  toText: (peer: Peer) => string,
): string {
  const sorted = peers.toSorted(byPeerName)
  return lines(
    ...sorted.map((peer) => `${nameOf(peer)}: ${peer.error === NO_ERROR ? toText(peer) : `ERROR: ${peer.error}`}`),
  )
}

/** `rack=2, site=berlin` */
export function tagsText(tags: PeerInfo['tags']): string {
  return Object.entries(tags)
    .map(([key, value]) => `${key}=${value}`)
    .sort()
    .join(', ')
}

/** Returns a multiaddr up to its first `/p2p/` part. */
export function withoutPeerId(address: string): string {
  return address.replace(/\/p2p\/.*$/u, '')
}

function addressLines(addresses: readonly string[]): string[] {
  return [...addresses].sort().map((address) => `    - ${address}`)
}

/** Returns a title, and a line for each peer, like `ipfs-cluster-ctl status`. */
export function statusText(info: GlobalPinInfo): string {
  const peers = [...info.peers].sort((a, b) => byName({ name: a.peerName }, { name: b.peerName }))
  return lines(
    `${info.cid.toString()}${info.name === UNNAMED ? '' : ` | ${info.name}`}:`,
    ...peers.map((peer) => {
      const name = nameOf(peer).padEnd(20)
      const error = peer.error === NO_ERROR ? '' : `: ${peer.error}`
      const { progress, attemptCount, priorityPin } = peer
      const details = [
        `${new Date(peer.timestampMs).toISOString().slice(0, 19)}Z`,
        ...(progress === undefined ? [] : [`${progress.blocks} blocks, ${arrivedText(progress)}`]),
        ...(attemptCount === 0 ? [] : [`Attempts: ${attemptCount}`]),
        ...(priorityPin ? ['Priority: true'] : []),
      ]
      return `    > ${name} : ${peer.status.toUpperCase()}${error} | ${details.join(' | ')}`
    }),
  )
}

/** Describes a pin in one line, like `ipfs-cluster-ctl pin ls`. */
export function pinText(pin: Pin): string {
  const everywhere = pin.replicationFactorMin === ALL_PEERS && pin.replicationFactorMax === ALL_PEERS
  return [
    pin.cid.toString(),
    visible(pin.name),
    pin.mode === 'direct' ? 'PIN-DIRECT' : 'PIN',
    everywhere ? 'Repl. Factor: -1' : `Repl. Factor: ${pin.replicationFactorMin}--${pin.replicationFactorMax}`,
    everywhere
      ? 'Allocations: [everywhere]'
      : `Allocations: [${shardsOf(pin) ? 'sharded' : [...allocationsOf(pin)].sort().join(' ')}]`,
    pin.mode === 'direct' ? 'Direct' : 'Recursive',
    `Metadata: ${Object.keys(pin.metadata).length === 0 ? 'no' : 'yes'}`,
    `Exp: ${pin.expireAtMs === null ? '∞' : dateText(pin.expireAtMs)}`,
    `Added: ${pin.timestampMs === 0 ? 'unknown' : dateText(pin.timestampMs)}`,
  ].join(' | ')
}

/** `photos@3`, or the CID of a request without a name. Every command for pins accepts this text. */
export function versionText({ name, version, cid }: Pick<ListedRequest, 'name' | 'version' | 'cid'>): string {
  return name === UNNAMED ? cid.toString() : `${name}@${version}`
}

/**
 * A request in a sentence, such as `photos@3 of alice`.
 *
 * @param reader - the owner that needs no mention.
 */
export function requestText(request: ListedRequest, reader: string): string {
  const text = request.name === UNNAMED ? 'a pin without a name' : versionText(request)
  return request.owner === reader ? text : `${text} of ${ownerToName(request.owner)}`
}

/** A command for a message, in backquotes. It has `--owner` if that is given. */
export function commandText(command: string, owner: string | undefined, ...names: readonly string[]): string {
  const option = owner === undefined ? [] : ['--owner', quoted(ownerToName(owner))]
  const endOfOptions = names.some((name) => name.startsWith('-')) ? ['--'] : []
  return `\`${['pinset', command, ...option, ...endOfOptions, ...names.map(quoted)].join(' ')}\``
}

/**
 * Adds `--data` to the commands in a message that are meant for this machine. Without it, they would use another peer.
 */
export function withDataOption(message: string, data: string | undefined): string {
  if (data === undefined) return message
  const local =
    /`pinset (?:(?:add|cluster (?:new-secret|resume)|config|down|id|init|start|state (?:export|import-blocks)|up)\b(?![^`]*(?:--data|` there))|invite(?=` here))/gu
  return message.replaceAll(local, (words) => `${words} --data ${quoted(data)}`)
}

export const PUBLIC_BY_DEFAULT = 'added content is public, unless `pinset add` has --private'

/** Returns the output of `pinset cluster status` for a pipe. The first word of a line is its subject. */
export function clusterText(status: ClusterStatus, logs: readonly MemberLog[], copyTexts: readonly string[]): string {
  const { quorum } = status
  const voters = status.members.filter((member) => member.suffrage === 'voter').length
  const leader = status.members.find((member) => member.peerId === status.leader)
  const pending = status.pending ? ' (a change of the members is not committed yet)' : ''

  return lines(
    `cluster ${status.clusterId ?? 'none yet'} | epoch ${status.epoch}`,
    `peer    ${status.peerId} | ${status.relation} | ${status.role}${status.haltedReason === null ? '' : `: ${status.haltedReason}`}`,
    `leader  ${status.leader === null ? 'unknown' : `${status.leader}${leader === undefined ? '' : ` | ${leader.name}`}`} | term ${status.term}`,
    `log     committed ${status.commitIndex} | applied ${status.appliedIndex} | head ${short(status.head)} | state ${short(status.stateDigest)}`,
    `quorum  ${quorum.reachable} of ${voters} voters reachable, ${quorum.size} needed, ${countText(quorum.tolerates, 'failure')} tolerated${pending}`,
    ...copyTexts.map((text) => `copies  ${text}`),
    ...obstacleTexts(status.members).map((text) => `member  ${text}`),
    ...connectionSentences(status).map((sentence) => `network ${sentence}`),
    ...(status.replication.max === ALL_PEERS
      ? []
      : [`pins    new pins are kept on ${replicationText(status.replication)}`]),
    ...(status.visibility === 'public' ? [`pins    ${PUBLIC_BY_DEFAULT}`] : []),
    ...[...(status.ipfsDisconnections ?? []), ...(status.ipfsProblems ?? [])].map(
      ({ message }) => `ipfs    ${message}`,
    ),
    ...(status.problems ?? []).map((problem) => `${problem.feature.padEnd(7)} ${featureProblemText(problem)}`),
    'members',
    ...status.members.map((member) => {
      const log = logText(logs.find(({ peerId }) => peerId === member.peerId))
      const reach = member.reachable ? 'reachable' : 'UNREACHABLE'
      return `    > ${member.name.padEnd(20)} : ${voteText(member)} | ${reach} | ${log} | ${member.addresses[0] ?? member.peerId}`
    }),
  )
}

/** A member that has not responded gets the same fields, so that a script can count them. */
function logText(log: MemberLog | undefined): string {
  const { role = '-', term = '-', lastIndex = '-', lag = '-', snapshotIndex = '-' } = log ?? {}
  return `${role} | term ${term} | index ${lastIndex} | lag ${lag} | snapshot ${snapshotIndex ?? 'none'}`
}

/**
 * Whether a peer counts when the cluster decides, with the settings that an operator has changed: `no vote, may be
 * away`.
 */
export function voteText({ suffrage, wanted, vote, mayBeAway }: MemberStatus): string {
  const learnerRole = wanted === 'voter' ? 'catching up' : 'no vote'
  const role = suffrage === 'voter' ? 'voter' : learnerRole
  return `${role}${vote === 'auto' ? '' : ' (forced)'}${mayBeAway ? ', may be away' : ''}`
}

/** Whether a member can confirm writes, for a column of a table. */
export function stateText({ reachable, obstacle }: MemberStatus): string {
  if (!reachable) return 'does not answer'
  if (obstacle === undefined) return 'ready'
  return obstacle.kind === 'behind' ? 'behind' : 'stuck'
}

/** Names the members that are stuck, and warns if this peer may lack the newest changes. */
export function stuckTexts({ members, peerId, quorum }: ClusterStatus): readonly string[] {
  const stuck = members.filter((member) => stateText(member) === 'stuck')
  const mayBeOld = quorum.reachable < quorum.size || stuck.some((member) => member.peerId === peerId)
  return [
    ...obstacleTexts(stuck),
    ...(mayBeOld ? ['this peer may lack the newest changes; see `pinset cluster status`'] : []),
  ]
}

/** For example `3 of 3 voters ready, 2 needed: 1 more may fail`. */
export function quorumText({ members, quorum }: ClusterStatus): string {
  const voters = members.filter(({ suffrage }) => suffrage === 'voter')
  const ready = `${quorum.reachable} of ${voters.length} voters ready, ${quorum.size} needed`
  const needed = quorum.size - quorum.reachable
  if (needed <= 0) return `${ready}: ${quorum.tolerates || 'no'} more may fail`

  const missing = voters.flatMap((voter) => (isWorking(voter) ? [] : nameOf(voter))).sort()
  const verb = voters.some(({ obstacle }) => obstacle !== undefined) ? 'advance' : 'answer'
  const who = needed === 1 ? `${missing.join(' or ')} ${verb}s` : `${needed} of ${missing.join(', ')} ${verb}`
  return `${ready}: nothing can be written until ${who}`
}

/** `1.2 GB of 4.0 GB` */
export function arrivedText({ bytes, totalBytes }: { bytes: number; totalBytes?: number | undefined }): string {
  // A block that occurs several times is fetched only once, so the total may be too high.
  return totalBytes === undefined ? bytesText(bytes) : `${bytesText(bytes)} of ${bytesText(totalBytes)}`
}

/** `12,340 pinned, 3 fetching (1.2 GB so far), 2 failed` */
export function pinCountsText(counts: PinCounts): string {
  const { byStatus, arrivingBytes: bytes, arrivingTotalBytes: totalBytes, damaged = 0, missing = 0 } = counts
  const { pinned = 0, pinning = 0, pin_queued: queued = 0, pin_error: failed = 0 } = byStatus
  const { unpinning = 0, unpin_queued: leaving = 0, unpin_error: stuck = 0 } = byStatus
  const soFar =
    bytes === 0 ? '' : ` (${arrivedText({ bytes, totalBytes })}${totalBytes === undefined ? ' so far' : ''})`

  const parts: readonly (readonly [number, string])[] = [
    [pinning, `fetching${soFar}`],
    [queued, 'waiting'],
    [failed - damaged - missing, 'failed'],
    [damaged, 'to repair'],
    [missing, 'missing'],
    [unpinning + leaving + stuck, 'to be removed'],
  ]
  const others = parts.filter(([count]) => count > 0).map(([count, what]) => `${numberText(count)} ${what}`)
  return [`${numberText(pinned)} pinned`, ...others].join(', ')
}

export const NOTHING_PINNED = 'nothing is pinned yet; add a file or a folder with `pinset add PATH`'

/** Created when it is needed, because the first use of `Intl` takes 10 ms. */
let collator: Intl.Collator | undefined

/** Sorts `photos2` before `photos10`, and items without a name last. */
export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  collator ??= new Intl.Collator('en', { numeric: true })
  return Number(a.name === UNNAMED) - Number(b.name === UNNAMED) || collator.compare(a.name, b.name)
}

export function byPeerName(a: NamedPeer, b: NamedPeer): number {
  return byName({ name: nameOf(a) }, { name: nameOf(b) })
}

/** Quotes a word for a shell, if necessary. */
export function quoted(text: string): string {
  if (process.platform === 'win32') {
    // cmd.exe knows only double quotes. Between those, PowerShell would run parts of some texts.
    if (/^(?!@)[\w./:@\\~+=-]+$/u.test(text)) return text
    if (/^[\p{L}\w ./:@\\~-]+$/u.test(text)) return `"${text}"`
    return `'${text.replaceAll(/['\u2018-\u201B]/gu, '$&$&')}'`
  }
  return /^[\w./:@%+=,-]+$/u.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`
}

const UNITS = [
  ['day', 24 * 3_600_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
  ['second', 1000],
] as const

/** For example `in 3 days`. `now` if the time has come. */
export function untilText(timeMs: number, nowMs: number): string {
  const leftMs = timeMs - nowMs
  // Two hours are `in 2 hours`, also a second later.
  const unit = UNITS.find(([, lengthMs]) => leftMs > 1.9 * lengthMs) ?? UNITS[3]
  return leftMs <= 0 ? 'now' : new Intl.RelativeTimeFormat('en').format(Math.ceil(leftMs / unit[1]), unit[0])
}

/** For example `2 to 3 peers`, `1 peer` or `all peers`. */
export function replicationText({ min, max }: ReplicationFactors): string {
  if (max === ALL_PEERS) return 'all peers'
  return min === max ? countText(min, 'peer') : `${min} to ${countText(max, 'peer')}`
}

/** Returns a time in UTC, such as `2026-05-01 12:00:00`. */
export function dateText(milliseconds: number): string {
  return new Date(milliseconds).toISOString().slice(0, 19).replace('T', ' ')
}

function short(hex: string): string {
  return hex.length > 16 ? `${hex.slice(0, 16)}…` : hex
}

/** Returns the message, with the time of the last success if there was one. */
export function featureProblemText({ message, lastSuccessMs }: FeatureProblem): string {
  return lastSuccessMs === null ? message : `${message} (last success: ${dateText(lastSuccessMs)})`
}
