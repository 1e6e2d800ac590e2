/** A plain model of what users do with names, versions and quotas. It shares no code with the peer. */

export interface ModelRequest {
  readonly owner: string
  readonly name: string
  /** The number of a file. */
  readonly file: number
  /** The number that was stored. 0: none. */
  version: number
  keep: number
  isPartial: boolean
  note: string | undefined
  expireAtMs: number | null
  /** The id and the creation time that the peer has shown first. */
  identity?: string
}

export interface VersionChoice extends Pick<
  ModelRequest,
  'owner' | 'name' | 'file' | 'isPartial' | 'note' | 'expireAtMs'
> {
  readonly keep: number | undefined
  /** A file. Null: none. */
  readonly ifNewest: number | null | undefined
}

/** The codes of errors. */
export type Result = 'done' | 'ERR_NOT_FOUND' | 'ERR_CONFLICT' | 'ERR_QUOTA_EXCEEDED' | 'ERR_FORBIDDEN'

export const bytesOfFile = (file: number): number => 1000 * (file + 1)

export class OwnersModel {
  /** The oldest first. */
  requests: ModelRequest[] = []
  readonly quotas = new Map<string, { readonly maxPins: number | null; readonly maxBytes: number | null }>()

  /** The oldest first. */
  versions(owner: string, name: string): ModelRequest[] {
    return this.requests.filter((each) => each.owner === owner && each.name === name)
  }

  numberOf(request: ModelRequest): number {
    const versions = request.name === '' ? [] : this.versions(request.owner, request.name)
    return versions
      .slice(0, versions.indexOf(request) + 1)
      .reduce((last, { version }) => Math.max(version, last + 1), 0)
  }

  usage(owner: string): { readonly pins: number; readonly bytes: number } {
    const own = this.requests.filter((each) => each.owner === owner)
    const files = [...new Set(own.map(({ file }) => file))]
    return { pins: own.length, bytes: files.reduce((sum, file) => sum + bytesOfFile(file), 0) }
  }

  /** @param neededBytes - the size of the file, as far as the peer knows it. */
  addVersion({ ifNewest, keep, ...given }: VersionChoice, neededBytes: number, onlyAdds = false): Result {
    const newest = this.versions(given.owner, given.name).at(-1)
    const isRepeated = newest?.file === given.file
    if (ifNewest !== undefined && ifNewest !== (newest?.file ?? null) && !isRepeated) return 'ERR_CONFLICT'
    const next = { ...given, keep: keep ?? newest?.keep ?? 0, note: given.note ?? newest?.note }
    if (isRepeated && lastsAsLong(next, newest)) {
      next.isPartial &&= newest.isPartial
      if (onlyAdds) next.note = newest.note ?? next.note
      Object.assign(newest, next, { version: this.numberOf(newest) })
    } else if (!this.#add({ ...next, version: newest === undefined ? 1 : this.numberOf(newest) + 1 }, neededBytes)) {
      return 'ERR_QUOTA_EXCEEDED'
    }
    if (next.keep > 0 && !next.isPartial) this.prune(next.owner, next.name, next.keep)
    return 'done'
  }

  pin({ owner, name, file, note, expireAtMs }: VersionChoice, neededBytes: number): Result {
    const versions = this.versions(owner, name)
    const present = versions.findLast((each) => each.file === file)
    if (present !== undefined && (name === '' || present === versions.at(-1))) {
      Object.assign(present, { note, expireAtMs })
      return 'done'
    }
    const request = { owner, name, file, note, expireAtMs, version: 0, keep: 0, isPartial: present?.isPartial ?? false }
    if (!this.#add(request, neededBytes)) return 'ERR_QUOTA_EXCEEDED'
    // An old version without a number moves to the end.
    if (present?.version === 0) this.remove((each) => each === present)
    return 'done'
  }

  rollback(owner: string, name: string, number: number | undefined): Result {
    const versions = this.versions(owner, name)
    const old = versions.findLast((each) =>
      number === undefined ? !each.isPartial && each.file !== versions.at(-1)?.file : this.numberOf(each) === number,
    )
    if (old === undefined) return 'ERR_NOT_FOUND'
    const { file, isPartial } = old
    const inherited = { keep: undefined, note: undefined, ifNewest: undefined, expireAtMs: null }
    return this.addVersion({ owner, name, file, isPartial, ...inherited }, 0)
  }

  /** A version goes if `keep` newer complete versions stay that last as long. */
  prune(owner: string, name: string, keep: number): Result {
    const versions = this.versions(owner, name)
    const kept: ModelRequest[] = []
    for (const old of versions.toReversed()) {
      if (kept.filter((newer) => lastsAsLong(newer, old)).length >= keep) this.remove((each) => each === old)
      else if (!old.isPartial) kept.push(old)
    }
    return versions.length === 0 ? 'ERR_NOT_FOUND' : 'done'
  }

  remove(isMeant: (request: ModelRequest) => boolean): Result {
    const { length } = this.requests
    this.requests = this.requests.filter((each) => !isMeant(each))
    return this.requests.length < length ? 'done' : 'ERR_NOT_FOUND'
  }

  #add(request: ModelRequest, neededBytes: number): boolean {
    const { owner, file } = request
    const { pins, bytes } = this.usage(owner)
    const { maxPins = null, maxBytes = null } = this.quotas.get(owner) ?? {}
    const hasFile = this.requests.some((each) => each.owner === owner && each.file === file)
    if (pins + 1 > (maxPins ?? Infinity) || (!hasFile && bytes + neededBytes > (maxBytes ?? Infinity))) return false
    this.requests.push(request)
    return true
  }
}

function lastsAsLong(next: Pick<ModelRequest, 'expireAtMs'>, old: ModelRequest): boolean {
  return (next.expireAtMs ?? Infinity) >= (old.expireAtMs ?? Infinity)
}
