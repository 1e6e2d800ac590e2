/**
 * Decides what a write makes of a name. An option comes from the caller, or else from the settings of the name, or else
 * from an earlier request. An earlier request never makes a version public.
 */
import {
  DEFAULT_FACTOR,
  DEFAULT_PIN_OPTIONS,
  KEEP_ALL,
  type NameSettings,
  type PinOptions,
  type PinRequest,
  type PinWriteOptions,
  RefusedError,
  type StoredRequest,
  UNNAMED,
  UNNUMBERED,
  type VersionRequest,
  type VersionWriteOptions,
} from '@pinset/interface'
import {
  isWeaker,
  nextVersionNumber,
  ownedBy,
  visibilityOf,
  withFactors,
  withOptions,
  withSettings,
} from '@pinset/model'

import type { ReadName } from './read-name.ts'
import { strongerRefusal } from './stronger-requests.ts'

export interface Decision {
  readonly request: PinRequest
  /** The settings of the name afterwards. */
  readonly settings: NameSettings | undefined
  /** See `PinWriteOptions.isNew`. */
  readonly isNew: boolean
  /** The retention of the name runs after the write. */
  readonly prunes: boolean
  /** The written request takes the place of these requests for its CID. */
  readonly moved?: readonly StoredRequest[] | undefined
}

type Options = Pick<VersionWriteOptions, 'onlyAdds'> & Pick<PinWriteOptions, 'isNew'>
type Placed = Pick<Decision, 'request' | 'isNew' | 'moved'>

/**
 * Returns the request to write, and the settings of its name afterwards.
 *
 * @throws {RefusedError} when a token that only adds would change the retention, or hide a public name. Also when a
 *   stronger request must stay, so that the given options would have no effect.
 */
export function decide(read: ReadName, options: Options): Decision {
  const { kind, given, same } = read
  const settings = nextSettings(read, options)
  if (kind === 'change') {
    const present = same as StoredRequest
    const visibility = visibilityInPlace(present, given)
    const request = { ...withOptions(present, optionsOf(given)), visibility, pinUpdate: null }
    return { request, settings, isNew: false, prunes: given.keep !== undefined }
  }

  const next = kind === 'pin' ? completePin(read) : completeVersion(read)
  // A version with a date goes back to its old place, and replaces no other.
  if (given.createdMs) return { request: next, settings, isNew: false, prunes: false }

  const placed = kind === 'pin' ? placePin(read, next, options) : placeVersion(read, next, options)
  return { ...replaceStronger(read, placed, options), settings, prunes: placed.request.isPartial !== true }
}

/**
 * A pin by CID takes the place of stronger requests that have its name, or none. An upload does not, because its caller
 * may not know that the content has a pin.
 */
function replaceStronger(
  { kind, name, same, stronger }: ReadName,
  placed: Placed,
  { onlyAdds = false }: Options,
): Placed {
  const { request, isNew, moved = [] } = placed
  const others = stronger.filter((each) => !moved.includes(each) && (isNew || each !== same))

  const mayReplace = kind === 'pin' && !onlyAdds && request.mode === 'recursive'
  const staying = others.find((each) => !mayReplace || ![name, UNNAMED].includes(each.name))
  if (staying !== undefined) throw strongerRefusal(staying)
  return { ...placed, moved: [...moved, ...others] }
}

/** A request without replication factors gets those of `present`, so that pinning again gives up no copy. */
export function withCopiesOf<Request extends PinOptions>(present: PinOptions | undefined, request: Request): Request {
  if (present === undefined || hasFactors(request)) return request

  const { replicationFactorMin, replicationFactorMax } = present
  const { userAllocations } = request.userAllocations.length > 0 ? request : present
  return { ...request, replicationFactorMin, replicationFactorMax, userAllocations }
}

export function hasFactors({ replicationFactorMin, replicationFactorMax }: PinOptions): boolean {
  return replicationFactorMin !== DEFAULT_FACTOR || replicationFactorMax !== DEFAULT_FACTOR
}

function nextSettings(read: ReadName, { onlyAdds = false }: Options): NameSettings | undefined {
  const { kind, given, settings, newest } = read
  const { keep, source } = given
  if (read.name === UNNAMED || read.isLabel) return undefined

  if (onlyAdds && newest !== undefined) {
    if (keep !== undefined && keep !== (settings?.keep ?? KEEP_ALL)) {
      throw new RefusedError('this token can only add, so it cannot change how many versions stay; leave out --keep')
    }
    if (settings?.visibility === 'public' && given.visibility === 'private') {
      throw new RefusedError(
        `this token can only add, and a private version would take the public name ${read.name} offline; choose another name`,
      )
    }
    return withSettings(settings, { source })
  }

  // The visibility and the copies of an old version are its own.
  const isNewest = newest?.cid.equals(given.cid) === true && newest.createdMs === given.createdMs
  const isOld = kind === 'change' ? !isNewest : Boolean(given.createdMs)
  if (isOld) return withSettings(settings, { keep, source })

  // A public name would publish the later uploads of the owner.
  const visibility = onlyAdds && given.visibility === 'public' ? undefined : given.visibility
  return withSettings(settings, { ...given, visibility })
}

function completePin(read: ReadName): PinRequest {
  const earlier = read.updated ?? read.same
  // The copies of replaced requests stay, unless the call has its own factors.
  const present = (read.stronger.length === 0 && earlier) || ownedBy(read.record, read.owner)?.pin
  const request = complete(read, DEFAULT_PIN_OPTIONS, earlier)
  if (hasFactors({ ...DEFAULT_PIN_OPTIONS, ...read.given }) || present === undefined) return request

  // The peers that the owner prefers stay, also if the number of copies comes from the name.
  const { userAllocations } = request.userAllocations.length > 0 ? request : present
  return withCopiesOf(present, { ...request, userAllocations })
}

function completeVersion(read: ReadName): PinRequest {
  const parent = read.updated ?? read.newest
  const isUnrelated = read.isLabel && read.updated === undefined && parent?.cid.equals(read.given.cid) === false
  if (parent === undefined || isUnrelated) return complete(read, DEFAULT_PIN_OPTIONS, parent)

  const { replicationFactorMin, replicationFactorMax, mode, userAllocations, metadata, origins } = parent
  const inherited = { replicationFactorMin, replicationFactorMax, mode, userAllocations, metadata, origins }
  return complete(read, { ...DEFAULT_PIN_OPTIONS, ...inherited }, parent)
}

function complete({ given, owner, name, settings }: ReadName, base: PinOptions, earlier?: StoredRequest): PinRequest {
  const ofEarlier = earlier?.visibility === 'private' ? 'private' : undefined
  const inheritedVisibility = settings?.visibility ?? ofEarlier
  const ofName = { ...base, ...withFactors(base, settings ?? {}) }
  return { ...withOptions(ofName, optionsOf(given)), cid: given.cid, owner, name, inheritedVisibility }
}

function optionsOf(given: VersionRequest): Partial<PinRequest> {
  const { ifNewest: _condition, isNewSource: _checked, keep: _keep, source: _source, ...options } = given
  return options
}

/** A pin replaces the options of the newest version if that has its CID. */
function placePin(read: ReadName, next: PinRequest, { isNew = false, onlyAdds = false }: Options): Placed {
  const { same, newest, isPlain } = read
  if (same === undefined && isPlain) return { request: next, isNew }
  if (same === undefined) return append(read, next)

  const request = { ...next, isPartial: next.isPartial ?? same.isPartial }
  if (isNew || (onlyAdds && isWeaker(request, same))) return append(read, request)

  // The log refuses to make a recursive request direct.
  const isRefused = next.mode === 'direct' && same.mode === 'recursive'
  if (isRefused || newest?.cid.equals(next.cid) === true) return replaceInPlace(request)

  // Clients of IPFS Cluster may pin all CIDs of a name every day. So a plain pin only gets a new date.
  return { ...append(read, request), moved: isPlain && same.version === UNNUMBERED ? [same] : [] }
}

/** With weaker options, the CID of the newest version becomes another version. A label changes it in place instead. */
function placeVersion(read: ReadName, next: PinRequest, { onlyAdds = false }: Options): Placed {
  const { newest, number } = read
  if (newest?.cid.equals(next.cid) !== true) return append(read, next)

  // `pin update` copies the options of another pin, which may have fewer copies. So it never weakens the newest
  // version.
  const mayWeaken = !onlyAdds && read.updated === undefined && read.stronger.includes(read.same as StoredRequest)
  if (isWeaker(next, newest) && !mayWeaken) return append(read, next)

  const visibility = next.visibility ?? newest.visibility
  if (onlyAdds && visibility !== newest.visibility) return append(read, next)

  const metadata = onlyAdds ? { ...next.metadata, ...newest.metadata } : { ...newest.metadata, ...next.metadata }
  const kept = { createdMs: newest.createdMs, version: number, isPartial: next.isPartial === true && newest.isPartial }
  const request = { ...next, ...kept, visibility: visibilityInPlace(newest, next), metadata }

  // A direct pin that becomes recursive inherits the visibility of its name only if both have the same one.
  const inherits = addsBlocks(newest, next) && next.inheritedVisibility === visibilityOf(newest)
  return inherits ? { request, isNew: false } : replaceInPlace(request)
}

function addsBlocks(present: PinOptions, given: Partial<PinOptions>): boolean {
  return present.mode === 'direct' && given.mode === 'recursive'
}

/** The visibility of a direct pin is no wish for the other blocks. */
function visibilityInPlace(present: PinOptions, given: Partial<PinOptions>): PinOptions['visibility'] {
  return given.visibility ?? (addsBlocks(present, given) ? undefined : present.visibility)
}

/** An existing version keeps its visibility, unless the caller gives another one. */
function replaceInPlace(next: PinRequest): Placed {
  return { request: { ...next, inheritedVisibility: undefined }, isNew: false }
}

/** The state machine raises the date and the number if other versions arrive first. */
function append({ name, newest, number, isPlain }: ReadName, next: PinRequest): Placed {
  // The clock of the leader may be behind the date of the newest version.
  const createdMs = newest && newest.createdMs + 1
  const version = name === UNNAMED || isPlain ? UNNUMBERED : nextVersionNumber(number)
  return { request: { ...next, createdMs, version, successor: undefined }, isNew: true }
}
