/**
 * Finds the pin for a text that a person has typed: `CID`, `NAME` or `NAME@VERSION`, perhaps with a path.
 *
 * Names belong to owners. The caller's own names always come first, so another owner cannot change what a command means. A command that only reads
 * may use the name of another owner, if no other has it. A command that changes something needs `--owner` for that.
 */
import type { IpfsPath, ListedRequest, PinsetClient, RequestFilters } from '@pinset/client'
import { cidFromText } from '@pinset/endpoints'
import { attempt, otherVersionOf, ownerToName } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { posix } from 'node:path'

import { CommandError } from '../command-error.ts'
import { commandText, dateText, quoted, requestText, versionText } from '../output/format.ts'
import { parseContent, someOf, splitPath, withoutEmptyNames } from './names.ts'

/** The first characters of all CIDs are similar, so a shorter beginning does not identify a CID. */
const LEAST_CID_CHARACTERS = 12
const LIST_HINT = '`pinset ls` lists the names'

/** Lists pins and requests. It is a client, or the disk of a stopped peer. */
export interface PinFinder extends Pick<PinsetClient, 'requests'> {
  pins(): AsyncIterable<{ readonly cid: CID }>
  me(): Promise<{ readonly owner: string }>
}

/** The part of the context of a command that the search needs. */
interface Context {
  readonly options: { readonly owner?: string }
  note(text: string): void
}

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

export type FoundName = FoundPin & { readonly request: ListedRequest }

interface FindOptions {
  /** The command changes or removes the pin. */
  readonly isChange?: boolean
  /** What the person can do if there is no such pin. */
  readonly hint?: string | undefined
}

/** One way to understand a text. */
interface Reading {
  readonly name: string
  readonly version?: number
  readonly path: string
}

export class PinNames {
  readonly #context: Context
  readonly #finder: PinFinder
  #owner: Promise<string> | undefined

  constructor(context: Context, finder: PinFinder) {
    this.#context = context
    this.#finder = finder
  }

  /** The owner whose pins this command uses. */
  async owner(): Promise<string> {
    return this.#context.options.owner ?? (await (this.#owner ??= this.#finder.me().then(({ owner }) => owner)))
  }

  /** The requests of all owners that the caller may see. */
  async requests(filters: RequestFilters): Promise<ListedRequest[]> {
    return await Array.fromAsync(this.#finder.requests(filters))
  }

  /** Returns a CID without asking the peer. Also accepts the beginning of a CID, because tables shorten CIDs. */
  async find(text: string, options: FindOptions = {}): Promise<FoundPin> {
    const { pin, path } = splitPath(text)
    const byCid = (cid: CID): FoundPin => ({ cid, path, request: undefined, versions: [], hasNumber: false })
    const cid = attempt(() => cidFromText(pin))
    if (cid !== undefined) return byCid(cid)
    const named = await this.#findName(text, options)
    if (named !== undefined) return named
    const begun = await this.#findBeginning(pin)
    if (begun !== undefined) return byCid(begun)
    // A path on this machine, such as `./photos` or `/home/alice`.
    throw notFound(['', '.', '..'].includes(pin) ? text : pin, options)
  }

  /** Does the same as `find`, but refuses a path. */
  async findWhole(text: string, options: FindOptions = {}): Promise<FoundPin> {
    const found = await this.find(text, options)
    if (found.path !== '') throw notFound(text, options)
    return found
  }

  /** Does the same as `findWhole`, but refuses a CID. */
  async findVersions(text: string, options: FindOptions = {}): Promise<FoundName> {
    const { request, ...found } = await this.findWhole(text, options)
    if (request !== undefined) return { ...found, request }
    const details = commandText('pin ls', undefined, found.cid.toString())
    throw new CommandError(`only names have versions; ${details} shows the names of this CID`)
  }

  /** Finds content to read it, and says which version it is. `name` is for a new file or folder. */
  async findRead(text: string, hint?: string): Promise<FoundPin & { readonly name: string }> {
    const found = await this.find(text, { hint })
    const { cid, path, request, versions, hasNumber } = found
    if (request !== undefined) {
      const owner = await this.owner()
      const which = `${requestText(request, owner)}, added ${dateText(request.createdMs)}`
      if (versions.length > 1 && !hasNumber) this.#context.note(`the newest of ${versions.length} versions is ${which}`)
      else if (request.owner !== owner) this.#context.note(`this is ${which}`)
      if (request.isPartial) this.#context.note(partialText(request, versions))
    }
    return { ...found, name: posix.basename(path || (request?.name ?? cid.toString())) }
  }

  /** Finds content to pin it. Only the peer can resolve a path. */
  async findContent(text: string): Promise<CID | IpfsPath> {
    const given = attempt(() => parseContent(text))
    if (given !== undefined) return given
    const { cid, path } = await this.find(text, { hint: `${LIST_HINT}, and \`pinset add\` adds files and folders` })
    return path === '' ? cid : `/ipfs/${cid.toString()}/${path}`
  }

  /**
   * The requests for a CID that this command may change. Empty if the CID is not pinned.
   *
   * @throws {CommandError} when only other owners have requests.
   */
  async ownRequests(cid: CID): Promise<readonly ListedRequest[]> {
    const [all, owner] = await Promise.all([this.requests({ cid }), this.owner()])
    const own = all.filter((request) => request.owner === owner)
    if (own.length === 0 && all.length > 0) throw ownedByOthers(cid.toString(), all, true)
    return own
  }

  /** A sentence if the CID has no pin, but its other version has one. Otherwise undefined. */
  async otherVersionHint(cid: CID): Promise<string | undefined> {
    const other = otherVersionOf(cid)
    if (other === undefined || (await this.requests({ cid: other })).length === 0) return undefined
    return (await this.requests({ cid })).length > 0 ? undefined : `the same content is pinned as ${other.toString()}`
  }

  async #findName(text: string, { isChange = false }: FindOptions): Promise<FoundName | undefined> {
    let foreign: { readonly reading: Reading; readonly all: readonly ListedRequest[] } | undefined
    for (const reading of readingsOf(text)) {
      const all = await this.requests({ name: reading.name, owner: this.#context.options.owner })
      if (all.length === 0) continue
      const owner = await this.owner()
      const own = all.filter((request) => request.owner === owner)
      if (own.length > 0) return this.#choose(reading, own)
      foreign ??= { reading, all }
    }
    if (foreign === undefined) return undefined
    const { reading, all } = foreign
    if (isChange || ownersOf(all).length > 1) throw ownedByOthers(JSON.stringify(reading.name), all, isChange)
    return this.#choose(reading, all)
  }

  #choose({ name, version, path }: Reading, versions: readonly ListedRequest[]): FoundName {
    const request = versions.find((each) => version === undefined || each.version === version)
    if (request !== undefined) return { cid: request.cid, path, request, versions, hasNumber: version !== undefined }
    const list = commandText('versions', this.#context.options.owner, name)
    throw new CommandError(`${name} has no version ${version}; ${list} lists its versions`)
  }

  async #findBeginning(text: string): Promise<CID | undefined> {
    const start = text.replace(/…$/u, '')
    if (start.length < LEAST_CID_CHARACTERS || !/^\w+$/u.test(start)) return undefined
    const found = new Map<string, CID>()
    for await (const { cid } of this.#finder.pins())
      if (cid.toString().startsWith(start)) found.set(cid.toString(), cid)
    if (found.size <= 1) return [...found.values()][0]
    throw new CommandError(`${found.size} CIDs begin with ${start}; use the whole CID`, {
      details: someOf([...found.keys()]),
    })
  }
}

/** Names may contain `/` and `@`. So the longest name comes first, and the name `a@2` comes before version 2 of `a`. */
function* readingsOf(text: string): Generator<Reading> {
  for (let end = text.length; end > 0; end = text.lastIndexOf('/', end - 1)) {
    const name = text.slice(0, end)
    const path = withoutEmptyNames(text.slice(end))
    yield { name, path }
    const [, before, digits] = /^(.+)@(\d{1,15})$/su.exec(name) ?? []
    if (before !== undefined) yield { name: before, version: Number(digits), path }
  }
}

function notFound(text: string, { hint = LIST_HINT }: FindOptions): CommandError {
  return new CommandError(`no pin has the name or CID ${JSON.stringify(text)}; ${hint}`)
}

function ownersOf(requests: readonly ListedRequest[]): readonly string[] {
  return [...new Set(requests.map(({ owner }) => ownerToName(owner)))]
}

function ownedByOthers(what: string, requests: readonly ListedRequest[], isChange: boolean): CommandError {
  const owners = ownersOf(requests)
  const next = owners.length > 1 ? 'choose one with --owner' : `add --owner ${quoted(owners[0] ?? '')}`
  const result = isChange ? 'nothing has changed, because ' : ''
  return new CommandError(`${result}${what} belongs to ${someOf(owners).join(', ')}; ${next}`)
}

function partialText(request: ListedRequest, versions: readonly ListedRequest[]): string {
  const complete = versions.find(({ isPartial }) => !isPartial)
  const other = complete === undefined ? '' : `; the newest complete version is ${versionText(complete)}`
  return `${versionText(request)} is partial: some files could not be read when it was added${other}`
}
