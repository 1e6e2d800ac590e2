/**
 * Finds the pin for a text that a person has typed. `findPin` of the client has the rules; this module adds notes and
 * advice for the command line.
 */
import {
  findPin,
  type FoundPin,
  type IpfsPath,
  type ListedRequest,
  type NameSource,
  type RequestFilters,
  splitPath,
  UnknownNameError,
} from '@pinset/client'
import { attempt, otherVersionOf, ownerToName } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { posix } from 'node:path'

import { CommandError } from '../command-error.ts'
import { commandText, dateText, quoted, requestText, versionText } from '../output/format.ts'
import { parseContent, someOf } from './names.ts'

/** The first characters of all CIDs are similar, so a shorter beginning does not identify a CID. */
const LEAST_CID_CHARACTERS = 12
const LIST_HINT = '`pinset ls` lists the names'

/** Lists pins and requests. It is a client, or the disk of a stopped peer. */
export interface PinFinder extends NameSource {
  /** May list other pins too. */
  pins(filters: { readonly cidPrefix: string }): AsyncIterable<{ readonly cid: CID }>
}

/** The part of the context of a command that the search needs. */
interface Context {
  readonly options: { readonly owner?: string }
  note(text: string): void
}

export type FoundName = FoundPin & { readonly request: ListedRequest }

interface FindOptions {
  /** The command changes or removes the pin. */
  readonly isChange?: boolean
  /** `findWhole` accepts a path too. */
  readonly takesPath?: boolean
  /** What the person can do if there is no such pin. */
  readonly hint?: string | undefined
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
    const given = this.#context.options.owner
    if (given !== undefined) return given
    this.#owner ??= this.#finder.me().then(({ owner }) => owner)
    return await this.#owner
  }

  /** The requests of all owners that the caller may see. */
  async requests(filters: RequestFilters): Promise<ListedRequest[]> {
    return await Array.fromAsync(this.#finder.requests(filters))
  }

  /**
   * Returns the pin for `NAME`, `NAME@VERSION` or a CID, with an optional path. A whole CID need not be pinned. Also
   * accepts the beginning of a CID, because tables shorten CIDs.
   *
   * @throws {CommandError} when there is no such name or version, the name needs `--owner`, or several CIDs match.
   */
  async find(text: string, options: FindOptions = {}): Promise<FoundPin> {
    const { owner } = this.#context.options
    const { isChange = false } = options
    const source: NameSource = {
      requests: (filters) => this.#finder.requests(filters),
      me: async () => ({ owner: await this.owner() }),
    }

    try {
      return await findPin(source, text, { owner, isChange })
    } catch (error) {
      if (!(error instanceof UnknownNameError)) throw error

      const { problem } = error
      const { name } = problem
      if (problem.kind === 'owner') throw ownedByOthers(JSON.stringify(name), problem.requests, isChange)
      const list = commandText('versions', owner, name)
      if (problem.kind === 'version') {
        throw new CommandError(`${name} has no version ${problem.version}; ${list} lists its versions`)
      }

      const cid = await this.#findBeginning(name)
      if (cid === undefined) throw notFound(name, options)
      return { ...(await findPin(source, cid)), path: splitPath(text).path }
    }
  }

  /** Does the same as `find`, but refuses a path. */
  async findWhole(text: string, options: FindOptions = {}): Promise<FoundPin> {
    const found = await this.find(text, options)
    if (found.path !== '' && options.takesPath !== true) throw notFound(text, options)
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
      await this.#noteHiddenPath(found)
    }
    return { ...found, name: posix.basename(path || (request?.name ?? cid.toString())) }
  }

  /** Finds content to pin it. Only the peer can resolve a path. */
  async findContent(text: string): Promise<CID | IpfsPath> {
    const given = attempt(() => parseContent(text))
    if (given !== undefined) return given

    const found = await this.find(text, { hint: `${LIST_HINT}, and \`pinset add\` adds files and folders` })
    await this.#noteHiddenPath(found)

    const { cid, path } = found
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

  /** A pin with the name `photos/notes.txt` hides the file `notes.txt` of the pin `photos`. Says so if both exist. */
  async #noteHiddenPath({ request, path }: FoundPin): Promise<void> {
    if (request === undefined) return

    const { name, owner } = request
    for (let end = name.lastIndexOf('/'); end > 0; end = name.lastIndexOf('/', end - 1)) {
      const [outer] = await this.requests({ name: name.slice(0, end), owner, limit: 1 })
      if (outer === undefined) continue

      const inner = posix.join(outer.cid.toString(), name.slice(end), path)
      return this.#context.note(`${name} is a name of its own; for this path in ${outer.name}, write ${quoted(inner)}`)
    }
  }

  async #findBeginning(text: string): Promise<CID | undefined> {
    const start = text.replace(/…$/u, '')
    if (start.length < LEAST_CID_CHARACTERS || !/^\w+$/u.test(start)) return undefined

    const found = new Map<string, CID>()
    for await (const { cid } of this.#finder.pins({ cidPrefix: start })) {
      if (cid.toString().startsWith(start)) found.set(cid.toString(), cid)
    }
    if (found.size <= 1) return [...found.values()][0]

    throw new CommandError(`${found.size} CIDs begin with ${start}; use the whole CID`, {
      details: someOf([...found.keys()]),
    })
  }
}

function notFound(text: string, { hint = LIST_HINT }: FindOptions): CommandError {
  return new CommandError(`no pin has the name or CID ${JSON.stringify(text)}; ${hint}`)
}

function ownedByOthers(what: string, requests: readonly ListedRequest[], isChange: boolean): CommandError {
  const owners = [...new Set(requests.map(({ owner }) => ownerToName(owner)))]
  const next = owners.length > 1 ? 'choose one with --owner' : `add --owner ${quoted(owners[0] ?? '')}`
  const result = isChange ? 'nothing has changed, because ' : ''
  return new CommandError(`${result}${what} belongs to ${someOf(owners).join(', ')}; ${next}`)
}

function partialText(request: ListedRequest, versions: readonly ListedRequest[]): string {
  const complete = versions.find(({ isPartial }) => !isPartial)
  const other = complete === undefined ? '' : `; the newest complete version is ${versionText(complete)}`
  return `${versionText(request)} is partial: some files could not be read when it was added${other}`
}
