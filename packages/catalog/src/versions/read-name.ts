/** Reads all that the next version of a name depends on, at one revision. */
import {
  type AbortOptions,
  ADMIN_OWNER,
  InvalidRequestError,
  type NameSettings,
  NotFoundError,
  type OwnedName,
  type Pin,
  type PinRecord,
  type PinsetView,
  type PinWriteOptions,
  type StoredRequest,
  UNNAMED,
  UNNUMBERED,
  type VersionRequest,
  type WriterRights,
} from '@pinset/interface'
import { findRequests, type FoundRequest, newestRequest, take, versionNumbers, versionsIn } from '@pinset/model'

import { findStronger } from './stronger-requests.ts'

/**
 * After this many versions, counting stops at the next version with a stored number. So a long history does not slow
 * down uploads.
 */
const VERSIONS_TO_COUNT = 200

type Options = AbortOptions & Pick<PinWriteOptions, 'isNew'> & WriterRights

/** What a caller asks for. */
export interface Wanted {
  /**
   * - `pin`: the caller gives all options, as in IPFS Cluster.
   * - `version`: the options that are not given come from the previous version, unless the name is a label.
   * - `rollback`: the same, and the content must still be pinned.
   * - `change`: the version with the given date gets the given options.
   */
  readonly kind: 'pin' | 'version' | 'rollback' | 'change'
  readonly given: VersionRequest
}

export interface ReadName extends Wanted, OwnedName {
  readonly revision: number
  readonly settings: NameSettings | undefined
  /** The name has no settings, and gets none. So the options belong to this one request, as in IPFS Cluster. */
  readonly isLabel: boolean
  /** A pin by CID with a label. It gets no version number. */
  readonly isPlain: boolean
  /** The record of the given CID. */
  readonly record: PinRecord | undefined
  /** The newest version with the given CID, and with the given date if there is one. */
  readonly same: StoredRequest | undefined
  /** Without a name, this is `same`. */
  readonly newest: StoredRequest | undefined
  /** The pin of `newest`. Its peers have the blocks that the next version shares with it. */
  readonly newestPin?: Pin | undefined
  /** The number of `newest`. 0 if the write needs no number. */
  readonly number: number
  /** The request for `pinUpdate`. */
  readonly updated: StoredRequest | undefined
  /** See `findStronger`. Empty, unless the name is a label. */
  readonly stronger: readonly StoredRequest[]
}

/**
 * @throws {NotFoundError} when the owner has no request for `pinUpdate`.
 * @throws {InvalidRequestError} when an option needs a name, and there is none.
 */
export async function readName(view: PinsetView, wanted: Wanted, options: Options): Promise<ReadName> {
  const { signal, onlyAdds = false } = options
  const { kind, given } = wanted
  const { cid, owner = ADMIN_OWNER, createdMs } = given
  const updated = await findUpdated(view, given)
  const name = given.name || (updated?.name ?? UNNAMED)
  if (name === UNNAMED && (given.ifNewest !== undefined || given.keep)) {
    throw new InvalidRequestError('only a name has versions; give a name, or leave out if-newest and keep')
  }

  const [[record], [settings]] = await Promise.all([
    view.find([cid]),
    name === UNNAMED ? [] : view.settings([{ owner, name }]),
  ])
  const hasDate = (request: StoredRequest): boolean => !createdMs || request.createdMs === createdMs
  const same = newestRequest(record, (each) => each.owner === owner && each.name === name && hasDate(each))
  const isLabel = settings === undefined && (name === UNNAMED || usesLabel(wanted))
  const isPlain = kind === 'pin' && isLabel
  const stronger =
    isLabel && affectsOtherRequests(wanted, options) ? findStronger(record, { ...given, owner, name }) : []
  const { revision } = view
  const read = { kind, given, owner, name, revision, settings, isLabel, isPlain, record, same, updated, stronger }
  if (name === UNNAMED) {
    const only = isPlain && !onlyAdds ? await findOnlyLabel(view, read) : undefined
    return only === undefined
      ? { ...read, newest: same, number: 0 }
      : await readName(view, toChangeOf(only, given), options)
  }

  const found = await findNewest(view, read, { signal })
  const needsNumber = found !== undefined && !isPlain && kind !== 'change'
  const number = needsNumber ? await readNumber(view, found.request, { signal }) : 0
  return { ...read, newest: found?.request, newestPin: found?.record.pin, number }
}

/** Whether a name without settings stays a label after this call. A number of copies alone creates no settings. */
export function usesLabel({
  kind,
  given,
}: {
  readonly kind: Wanted['kind']
  readonly given: Omit<VersionRequest, 'cid'>
}): boolean {
  if (choosesSettings(given)) return false
  return kind === 'pin' || (kind === 'version' && (!given.name || given.visibility === undefined))
}

/** False if the call asks for a separate request. A token that only adds gets `isNew` without asking for it. */
function affectsOtherRequests(
  wanted: Wanted,
  { isFeature = false, isNew = false, onlyAdds = false }: Options,
): boolean {
  if (isFeature || wanted.given.createdMs) return false
  return usesLabel(wanted) && (onlyAdds || !isNew)
}

/** The request that a pin without a name changes: the owner's only request for the CID, if its name is a label. */
async function findOnlyLabel(
  view: PinsetView,
  { record, owner, stronger: [only] }: Pick<ReadName, 'record' | 'owner' | 'stronger'>,
): Promise<StoredRequest | undefined> {
  if (only === undefined || only.name === UNNAMED) return undefined
  if (record?.requests.some((each) => each.owner === owner && each !== only)) return undefined

  const [settings] = await view.settings([only])
  return settings === undefined ? only : undefined
}

/** The request keeps its name, its place among the versions, and its metadata if the call has none. */
function toChangeOf(request: StoredRequest, given: VersionRequest): Wanted {
  const { name, createdMs, version, isPartial } = request
  const metadata = Object.keys(given.metadata ?? {}).length > 0 ? given.metadata : request.metadata
  return { kind: 'pin', given: { ...given, name, createdMs, version, isPartial, metadata } as VersionRequest }
}

/** Whether the request has options that only a name can have. */
export function choosesSettings({ keep, source }: Omit<VersionRequest, 'cid'>): boolean {
  return keep !== undefined || source !== undefined
}

export async function countVersions(
  view: PinsetView,
  { owner, name }: OwnedName,
  { signal, limit }: AbortOptions & { readonly limit?: number },
): Promise<number> {
  let count = 0
  for await (const _ of take(view.requests({ by: 'name', owner, name }, { signal }), limit)) count += 1
  return count
}

async function findUpdated(view: PinsetView, given: VersionRequest): Promise<StoredRequest | undefined> {
  const { owner = ADMIN_OWNER, pinUpdate = null } = given
  if (pinUpdate === null) return undefined

  const [old] = await view.find([pinUpdate])
  const updated = chooseUpdated(old, { owner, name: given.name })
  if (updated === undefined) {
    throw new NotFoundError(`${pinUpdate.toString()} is not pinned, so it cannot be updated; pin the new CID instead`)
  }
  return updated
}

/** The request of this owner whose options an update of this pin inherits. */
export function chooseUpdated(
  old: PinRecord | undefined,
  given: { readonly owner: string; readonly name: string | undefined },
): StoredRequest | undefined {
  const findOwn = (fits: (name: string) => boolean): StoredRequest | undefined =>
    newestRequest(old, (request) => request.owner === given.owner && fits(request.name))
  return findOwn((name) => name === given.name) ?? findOwn((name) => name !== UNNAMED) ?? findOwn(() => true)
}

/** Reads one version, because clients of IPFS Cluster may give the same name to millions of pins. */
export async function findNewest(
  view: PinsetView,
  { owner, name }: OwnedName,
  options: AbortOptions,
): Promise<FoundRequest | undefined> {
  const entries = await Array.fromAsync(take(view.requests({ by: 'name', owner, name }, options), 1))
  return (await findRequests(view, entries))[0]
}

/** Counts only after a change such as an import, whose versions come in any order and may have no numbers. */
async function readNumber(view: PinsetView, newest: StoredRequest, options: AbortOptions): Promise<number> {
  if (await view.isNumbered(newest)) return newest.version

  const stored: number[] = []
  for await (const { request } of versionsIn(view, newest, options)) {
    stored.push(request.version)
    if (stored.length >= VERSIONS_TO_COUNT && request.version !== UNNUMBERED) break
  }
  return versionNumbers(stored)[0] ?? 0
}
