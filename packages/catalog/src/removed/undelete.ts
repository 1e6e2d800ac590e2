/** Brings back a removed request. It passes the same checks as any other pin. */
import type { ExtensionHost, SizedRequest } from '@pinset/consensus/internal'
import {
  type AbortOptions,
  ADMIN_OWNER,
  type Cluster,
  type Consensus,
  type IndexedRequest,
  KEEP_ALL,
  messageOf,
  type NameSettings,
  NoSpaceError,
  NotFoundError,
  type OwnedName,
  type PinsetView,
  RefusedError,
  type RequestResult,
  type Rpc,
  type UndeleteOptions,
  UNNUMBERED,
} from '@pinset/interface'
import { askStat, hasContent } from '@pinset/members'
import { findRequests, isReservedOwner, nameOf, requestIdOf, requestWithId, take, toListedRequest } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { Wanted } from '../versions/read-name.ts'
import type { VersionComponents } from '../versions/request-store.ts'
import { writeVersion } from '../versions/write-version.ts'
import { findRemoved } from './removed-list.ts'

interface Components {
  readonly consensus: Consensus & ExtensionHost
  readonly pool: { hasAllBlocks(root: CID, options: AbortOptions): Promise<boolean> }
  readonly rpc: Pick<Rpc, 'call'>
  readonly versions: VersionComponents
}

type Options = NonNullable<Parameters<Cluster['undelete']>[1]>

/** See `ClusterRemoved.undelete`. */
export async function undelete(
  components: Components,
  ...[target, options = {}]: Parameters<Cluster['undelete']>
): Promise<RequestResult> {
  const removed = await findRemoved(components.consensus, target, options)
  if (removed === undefined) {
    throw new NotFoundError('this owner has no such removed pin; `pinset undelete` lists those of the last 7 days')
  }

  await checkStored(components, removed, options)
  const result = await writeRequest(components, removed, renew(removed, target), options).catch((cause: unknown) => {
    throw cause instanceof NoSpaceError ? explainNoSpace(removed.cid, cause) : cause
  })

  // A garbage collection may have been faster than the pin.
  await checkStored(components, removed, options).catch((cause: unknown) => {
    options.signal?.throwIfAborted()
    throw new NotFoundError(`the pin is back, but ${messageOf(cause)}`, { cause })
  })
  return result
}

/** Leaves out what would remove the request again, or publish it. */
function renew(removed: SizedRequest, { name, visibility = 'private', allowSecrets }: UndeleteOptions): SizedRequest {
  // Nobody can add a request for a feature, so the administrators get it.
  const owner = isReservedOwner(removed.owner) ? ADMIN_OWNER : removed.owner
  return {
    ...removed,
    owner,
    name: name ?? removed.name,
    visibility,
    allowSecrets,
    expireAtMs: null,
    successor: undefined,
    pinUpdate: null,
  }
}

async function writeRequest(
  { consensus, versions }: Components,
  old: OwnedName,
  request: SizedRequest,
  options: Options,
): Promise<RequestResult> {
  await using view = await consensus.state({ consistency: 'linearizable', signal: options.signal })
  const [[record], [settings]] = await Promise.all([view.find([request.cid]), view.settings([request])])

  const present = requestWithId(record, requestIdOf(request))
  if (present !== undefined) {
    return { request: toListedRequest({ ...present, settings }, present.request.version), revision: view.revision }
  }

  await view.close()

  const { outcome, revision } = await writeVersion(versions, (current) => findWanted(current, old, request, options), {
    ...options,
    minRevision: view.revision,
  })
  if (outcome.kind !== 'pinned') {
    const reason = outcome.kind === 'refused' ? outcome.reason : 'its name has changed meanwhile; try again'
    throw new RefusedError(`${request.cid.toString()} did not come back: ${reason}`)
  }
  return {
    request: toListedRequest({ ...outcome, record: outcome }, request.version),
    revision,
  }
}

/** Runs for each attempt of the write, so the checks still hold when the request is written. */
async function findWanted(view: PinsetView, old: OwnedName, request: SizedRequest, options: Options): Promise<Wanted> {
  const [settings] = await view.settings([request])
  if (settings !== undefined) checkSettings(old, request, settings)
  await checkRetention(view, request, settings?.keep ?? KEEP_ALL, options)
  await checkNumber(view, request, options)

  return { kind: 'pin', given: request }
}

/** @throws {RefusedError} when these settings were chosen for other content, or would publish the request. */
function checkSettings(old: OwnedName, { owner, name, visibility }: SizedRequest, settings: NameSettings): void {
  if (owner !== old.owner || name !== old.name) throw nameIsTaken(name)
  if (settings.visibility === 'public' && visibility !== 'public') {
    throw needsOtherName(
      `${name} is public, and a removed pin comes back private`,
      'add --public to let everybody read it',
    )
  }
}

/** @throws {RefusedError} when the retention would remove this version again, or another one in its place. */
async function checkRetention(
  view: PinsetView,
  { owner, name }: SizedRequest,
  keep: number,
  { signal }: AbortOptions,
): Promise<void> {
  if (keep === KEEP_ALL) return

  const versions = await Array.fromAsync(take(view.requests({ by: 'name', owner, name }, { signal }), keep))
  if (versions.length === keep) {
    throw needsOtherName(`${name} has as many versions as it keeps`, 'raise --keep with `pinset pin set`')
  }
}

/** @throws {RefusedError} when later versions would get other numbers, because the name has begun again. */
async function checkNumber(view: PinsetView, request: SizedRequest, { signal }: AbortOptions): Promise<void> {
  const { owner, name, createdMs, version } = request
  if (version === UNNUMBERED) return

  let next: IndexedRequest | undefined
  for await (const each of view.requests({ by: 'name', owner, name }, { signal })) {
    if (each.createdMs <= createdMs) break
    next = each
  }

  const [found] = next === undefined ? [] : await findRequests(view, [next])
  if (found !== undefined && (found.request.version || Infinity) <= version) throw nameIsTaken(name)
}

function explainNoSpace(cid: CID, cause: NoSpaceError): NoSpaceError {
  return new NoSpaceError(
    `The content is still stored, but some copies are gone, and do not fit. To keep it with one copy, run \`pinset pin add ${cid.toString()} --private --replication 1\`. Or add a peer, and try again.`,
    { cause },
  )
}

function nameIsTaken(name: string): RefusedError {
  return needsOtherName(`${name} is now the name of something else`)
}

function needsOtherName(fact: string, ...alternatives: readonly string[]): RefusedError {
  const advice = [...alternatives, 'bring it back under another name, with --name'].join(', or ')
  return new RefusedError(`${fact}; ${advice}`, { remedy: { option: 'name', fact } })
}

/** @throws {NotFoundError} unless the running members together have all blocks. */
async function checkStored(
  { consensus, pool, rpc }: Components,
  { cid, mode }: SizedRequest,
  options: AbortOptions,
): Promise<void> {
  const found = new AbortController()
  const signal = options.signal ? AbortSignal.any([options.signal, found.signal]) : found.signal
  const { members } = consensus.peers().membership
  const silent = new Set(members)
  const calls = members.map(async (member) => {
    const needs = mode === 'direct' ? 'root' : 'completeness'
    const { results, error } = await askStat(rpc, member.peerId, [cid], { needs, signal })
    if (error === undefined) silent.delete(member)
    if (!hasContent(results[0], mode)) throw new NotFoundError('this member lacks blocks')
  })

  try {
    await Promise.any(calls)
  } catch {
    signal.throwIfAborted()
    // The pin may have had shards.
    if (mode === 'recursive' && (await pool.hasAllBlocks(cid, options))) return

    const advice =
      silent.size === 0
        ? 'add the files again, or rescue the rest with `pinset pin add CID --private`'
        : `start ${Array.from(silent, nameOf).join(' and ')}, and try again`
    throw new NotFoundError(`no running peer has the whole content of ${cid.toString()} any more; ${advice}`)
  } finally {
    found.abort()
  }
}
