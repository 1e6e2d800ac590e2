/**
 * Finds the pin for a text: `CID`, `NAME` or `NAME@VERSION`, perhaps with a path.
 *
 * Names belong to owners. The caller's own names always come first, so another owner cannot change what a text means. A
 * read may use the name of another owner, if only one owner has this name. A change needs the option `owner` for that.
 */
import { followOwner, toCid } from '@pinset/endpoints'
import { ADMIN_OWNER, type ListedRequest, NotFoundError, type ReadOptions } from '@pinset/interface'
import { attempt, ownerToName } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { PinInput } from './options.ts'
import type { RequestCalls } from './request-calls.ts'

/** A client, or another list of requests. */
export interface NameSource extends Pick<RequestCalls, 'requests'> {
  me(options?: ReadOptions): Promise<{ readonly owner: string }>
}

/** The options of `findPin`. */
export interface FindOptions extends ReadOptions {
  /** Only the names of this owner. Empty: the administrators. */
  readonly owner?: string | undefined
  /** The caller changes or removes the pin. */
  readonly isChange?: boolean | undefined
}

/** The result of `findPin`. */
export interface FoundPin {
  readonly cid: CID
  /** Below the CID. */
  readonly path: string
  /** The version that is meant. Undefined: the text was a CID. */
  readonly request: ListedRequest | undefined
  /** All versions of the name, the newest first. */
  readonly versions: readonly ListedRequest[]
  /** The text was `NAME@VERSION`. */
  readonly hasNumber: boolean
}

/** Why a text names no pin. */
export type NameProblem =
  | { readonly kind: 'name'; readonly name: string }
  | { readonly kind: 'version'; readonly name: string; readonly version: number }
  | { readonly kind: 'owner'; readonly name: string; readonly requests: readonly ListedRequest[] }

/** There is no such name or version, or only other owners have the name. */
export class UnknownNameError extends NotFoundError {
  readonly problem: NameProblem

  constructor(problem: NameProblem) {
    super(describe(problem))
    this.problem = problem
  }
}

/** One way to understand a text. */
interface Reading {
  readonly name: string
  readonly version?: number
  readonly path: string
}

/**
 * Returns the version and the path that a text names. A CID is returned as it is, even if it is not pinned.
 *
 * @throws {UnknownNameError} when there is no such name or version, or the option `owner` is needed to choose the name.
 */
export async function findPin(source: NameSource, what: PinInput, options: FindOptions = {}): Promise<FoundPin> {
  const text = typeof what === 'string' ? what : ''
  const { pin, path } = splitPath(text)
  const cid = typeof what === 'string' ? attempt(() => toCid(pin)) : toCid(what)
  if (cid !== undefined) return { cid, path, request: undefined, versions: [], hasNumber: false }

  const { owner, minRevision, consistency, signal } = options
  const filters = { owner, minRevision, consistency, signal }
  let foreign: { readonly reading: Reading; readonly requests: readonly ListedRequest[] } | undefined
  for (const reading of listReadings(text)) {
    const requests = await Array.fromAsync(source.requests({ ...filters, name: reading.name }))
    if (requests.length === 0) continue

    const caller = owner ?? (await source.me({ signal })).owner
    const own = requests.filter((request) => request.owner === caller)
    if (own.length > 0) return choose(reading, own)
    foreign ??= { reading, requests }
  }

  // The text may be a path on this machine, such as `./photos` or `/home/alice`.
  if (foreign === undefined) throw new UnknownNameError({ kind: 'name', name: /^\.{0,2}$/u.test(pin) ? text : pin })

  const { reading, requests } = foreign
  // A followed name needs no owner, because an administrator has chosen it.
  const isFollowed = requests[0]?.owner === followOwner(reading)
  const hasSeveralOwners = requests.some((each) => each.owner !== requests[0]?.owner)
  if ((options.isChange === true && !isFollowed) || hasSeveralOwners) {
    throw new UnknownNameError({ kind: 'owner', name: reading.name, requests })
  }
  return choose(reading, requests)
}

/** Splits `PIN/path`, `/ipfs/CID/path` or `ipfs://CID/path`. */
export function splitPath(text: string): { readonly pin: string; readonly path: string } {
  const [pin = '', ...names] = text.replace(/^(?:ipfs:\/\/|\/ipfs\/)/u, '').split('/')
  return { pin, path: names.filter((name) => name !== '').join('/') }
}

/** Names may contain `/` and `@`. So the longest name comes first, and the name `a@2` comes before version 2 of `a`. */
function* listReadings(text: string): Generator<Reading> {
  const parts = text.split('/')
  for (let count = parts.length; count > 0; count -= 1) {
    const name = parts.slice(0, count).join('/')
    const path = parts.slice(count).filter(Boolean).join('/')
    if (name !== '') yield { name, path }

    const [, before, digits] = /^(.+)@(\d{1,15})$/su.exec(name) ?? []
    if (before !== undefined) yield { name: before, version: Number(digits), path }
  }
}

function choose({ name, version, path }: Reading, versions: readonly ListedRequest[]): FoundPin {
  const request = versions.find((each) => version === undefined || each.version === version)
  if (request === undefined) throw new UnknownNameError({ kind: 'version', name, version: version ?? 0 })
  return { cid: request.cid, path, request, versions, hasNumber: version !== undefined }
}

function describe(problem: NameProblem): string {
  const name = JSON.stringify(problem.name)
  if (problem.kind === 'name') return `no pin has the name or CID ${name}; names() lists the names`
  if (problem.kind === 'version') return `${name} has no version ${problem.version}; requests() lists its versions`
  return `${name} belongs to others, such as ${ownerToName(problem.requests[0]?.owner ?? ADMIN_OWNER)}; give the option owner`
}
