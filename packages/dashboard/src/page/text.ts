/** Times and names as text. */
import {
  ALL_PEERS,
  type ClusterStatus,
  type ListedRequest,
  type MemberStatus,
  messageOf,
  NoLeaderError,
  PinsetError,
  UNNAMED,
  UNNUMBERED,
} from '@pinset/interface'
import { countText, nameOf } from '@pinset/model'

const clock = new Intl.DateTimeFormat(undefined, { hour: 'numeric', minute: '2-digit' })
const weekday = new Intl.DateTimeFormat('en', { weekday: 'long' })
const date = new Intl.DateTimeFormat('en', { day: 'numeric', month: 'short', year: 'numeric' })
const list = new Intl.ListFormat('en')
const choice = new Intl.ListFormat('en', { type: 'disjunction' })

/** Sorts `disk2` before `disk10`. */
export const { compare: compareNames } = new Intl.Collator('en', { numeric: true })

export const DAY_MS = 24 * 3_600_000

/** `14:02`, `Monday 14:02` or `2 Dec 2026`, for the past and the future */
export function timeText(timeMs: number): string {
  const nowMs = Date.now()
  const isToday = new Date(timeMs).toDateString() === new Date(nowMs).toDateString()
  if (isToday) return clock.format(timeMs)
  return Math.abs(nowMs - timeMs) < 6 * DAY_MS
    ? `${weekday.format(timeMs)} ${clock.format(timeMs)}`
    : date.format(timeMs)
}

/** `nas, attic, and office` */
export function allOf(names: readonly string[]): string {
  return list.format(names)
}

/** `nas and attic`, or `12 machines` */
export function machinesText(names: readonly string[]): string {
  return names.length > 3 ? countText(names.length, 'machine') : allOf(names)
}

/** `attic or office` */
export function oneOf(names: readonly string[]): string {
  return choice.format(names)
}

/** The first and the last characters of a CID. */
export function shortId(id: string): string {
  return id.length <= 16 ? id : `${id.slice(0, 6)}…${id.slice(-6)}`
}

/** Sorts `disk2` before `disk10`. */
export function byName(peers: readonly MemberStatus[]): MemberStatus[] {
  return peers.toSorted((a, b) => compareNames(nameOf(a), nameOf(b)))
}

/** Where new pins are kept: `this machine`, `3 machines` */
export function homeText({ members, replication }: Pick<ClusterStatus, 'members' | 'replication'>): string {
  const all = members.length
  if (all === 1) return 'this machine'
  return countText(replication.max === ALL_PEERS ? all : Math.min(all, replication.max), 'machine')
}

/** The name of a pin, or else its short CID. */
export function titleOf({ name, cid }: Pick<ListedRequest, 'name' | 'cid'>): string {
  return name === UNNAMED ? shortId(cid.toString()) : readable(name)
}

/** `photos@3`, or only the title if the request has no number */
export function versionText(request: Pick<ListedRequest, 'name' | 'cid' | 'version'>): string {
  return request.version === UNNUMBERED ? titleOf(request) : `${titleOf(request)}@${request.version}`
}

/**
 * Marks the characters of a name that cannot be shown, or that could hide its real extension by changing the direction
 * of the text.
 */
export function readable(name: string): string {
  return name.toWellFormed().replaceAll(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, '\ufffd') || '\ufffd'
}

/** Why something has failed, as a sentence. */
export function reasonOf(error: unknown): string {
  if (error instanceof NoLeaderError) return 'Too few machines were running. Nothing was changed.'
  if (error instanceof PinsetError && error.remedy?.option === 'allow-secrets') return sentence(readable(factOf(error)))
  return sentence(messageOf(error))
}

/** The message of an error, without its advice to use an option of the command line. */
export function factOf({ message, remedy }: PinsetError): string {
  return remedy === undefined ? message : `${remedy.fact}.`
}

/** Begins with a capital letter, and ends with a full stop unless it is a question. */
export function fullSentence(text: string): string {
  return `${sentence(text)}${text.endsWith('?') ? '' : '.'}`
}

/** Begins with a capital letter, unless it begins with a URL. */
export function sentence(text: string): string {
  if (/^\w+:\/\//u.test(text)) return text
  return `${text.slice(0, 1).toUpperCase()}${text.slice(1)}`
}
