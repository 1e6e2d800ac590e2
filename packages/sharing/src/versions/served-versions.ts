/**
 * Chooses the version of a published name that this peer serves. `docs/decisions/gateway.md` explains the rule.
 *
 * A cached choice is never older than the applied pinset. Only what it says about copies may be up to a second old.
 */
import type { DomainStatus } from '@pinset/endpoints'
import {
  type Consensus,
  type ListedRequest,
  type OwnedName,
  type PeerId,
  type PinChange,
  type Rpc,
  type Startable,
  UNNAMED,
} from '@pinset/interface'
import { askStatus, MAX_CIDS_PER_REQUEST, type MemberReports } from '@pinset/members'
import {
  allocationsOf,
  awaitsProvenance,
  cidKey,
  countNodes,
  isAllocatedTo,
  listRequests,
  nameKey,
  SAFE_COPIES,
  shardsOf,
  visibilityOf,
} from '@pinset/model'
import type { PinTracker } from '@pinset/tracker'
import { LRUCache } from 'lru-cache'

import { nameCommand } from './name-command.ts'

/** How long a choice is cached: if it is the newest version, and if a newer version waits for copies. */
const CACHED_MS = { newest: 1_000, waiting: 100 }
/** Visitors wait for the responses of the members. */
const MEMBER_WAIT_MS = 2_000
/** After its start, a peer waits this long for a quorum. Then it serves what it knows. */
const CATCH_UP_WAIT_MS = 5_000
/** About twice as many as a cluster can publish. */
const MAX_CACHED_NAMES = 20_000

export interface ServedVersionsComponents {
  readonly consensus: Pick<Consensus, 'followChanges' | 'find' | 'hasShards' | 'ready' | 'state' | 'status'>
  readonly tracker: Pick<PinTracker, 'complete'>
  readonly reports: Pick<MemberReports, 'get'>
  readonly rpc: Pick<Rpc, 'call'>
}

export type Choice = Pick<DomainStatus, 'served' | 'problem'>

interface CachedName {
  /** The newest version, and the complete versions before it. Undefined: read them again. */
  versions?: Promise<readonly ListedRequest[]> | undefined
  choice?: Promise<Choice> | undefined
  /** When `choice` gets too old, as in `performance.now()`. */
  untilMs: number
  /** The date of the version that this peer has chosen last. */
  chosenCreatedMs: number
  changes: number
}

/** The copies of a version, or of one of its shards. */
interface Copies {
  readonly complete: number
  /** The reachable nodes that should have a copy. */
  readonly holders: number
  readonly hasSilentHolder: boolean
}

type Part = Pick<ListedRequest, 'allocations' | 'cid'>

/** Whether the whole folder of a version is pinned. */
export function isWhole({ isPartial, mode }: ListedRequest): boolean {
  return !isPartial && mode === 'recursive'
}

export class ServedVersions implements Startable {
  readonly #components: ServedVersionsComponents
  /** Only names that are not published any more can fill the cache. */
  readonly #names = new LRUCache<string, CachedName>({
    max: MAX_CACHED_NAMES,
    memoMethod: () => ({ untilMs: 0, chosenCreatedMs: 0, changes: 0 }),
  })
  #ends: (() => void)[] = []
  #started = Promise.resolve()

  constructor(components: ServedVersionsComponents) {
    this.#components = components
  }

  /** Resolves when this peer has caught up after its start, or has given up waiting for that. */
  get started(): Promise<void> {
    return this.#started
  }

  /** Call this before the first `choose`. */
  async start(): Promise<void> {
    const { consensus } = this.#components
    this.#started = consensus.ready({ signal: AbortSignal.timeout(CATCH_UP_WAIT_MS) }).catch(() => {})
    this.#ends = [
      consensus.followChanges({
        onChanges: (changes) => this.#forgetChanged(changes),
        onReset: () => this.#names.forEach(forget),
      }),
    ]
  }

  async stop(): Promise<void> {
    for (const end of this.#ends.splice(0)) end()
  }

  /**
   * Returns the version that this peer serves, and why it is not the newest version. Concurrent calls share their work,
   * so there is a time limit instead of a signal.
   */
  choose(name: OwnedName): Promise<Choice> {
    const cached = this.#names.memo(nameKey(name))
    if (cached.choice !== undefined && performance.now() < cached.untilMs) return cached.choice

    cached.untilMs = Infinity
    const choice: Promise<Choice> = this.#choose(name, cached).then(
      ({ cachedMs, ...chosen }) => {
        if (cached.choice === choice) cached.untilMs = performance.now() + cachedMs
        return chosen
      },
      (error: unknown) => {
        if (cached.choice === choice) forget(cached)
        throw error
      },
    )
    cached.choice = choice
    return choice
  }

  /** The versions among which `choose` chooses, the newest first. Asks no other member. */
  async candidates(name: OwnedName): Promise<readonly ListedRequest[]> {
    return untilPrivate(await this.#listUsable(name))
  }

  /** The version that visitors should get. It may still lack its copies, or the report that makes it public. */
  async findWanted(name: OwnedName): Promise<ListedRequest | undefined> {
    const [newest] = await this.#listUsable(name)
    return newest?.visibility === 'private' ? undefined : newest
  }

  async #listUsable(name: OwnedName): Promise<readonly ListedRequest[]> {
    const cached = this.#names.memo(nameKey(name))
    cached.versions ??= this.#readVersions(name)
    const all = await cached.versions.catch((error: unknown) => {
      forget(cached)
      throw error
    })
    return all.filter(isUsable)
  }

  /** This number grows whenever the versions of the name may have changed. Reads only memory. */
  countChanges(name: OwnedName): number {
    return this.#names.memo(nameKey(name)).changes
  }

  #forgetChanged(changes: readonly PinChange[]): void {
    if (this.#names.size === 0) return

    for (const { before, record } of changes) {
      for (const requests of [before?.requests, record?.requests]) {
        for (const request of requests ?? []) {
          if (request.name !== UNNAMED) forget(this.#names.peek(nameKey(request)))
        }
      }
    }
  }

  async #choose(name: OwnedName, cached: CachedName): Promise<Choice & { readonly cachedMs: number }> {
    cached.versions ??= this.#readVersions(name)
    const all = await cached.versions
    const usable = all.filter(isUsable)
    const chosen = await this.#newestWithCopy(untilPrivate(usable), cached.chosenCreatedMs)
    cached.chosenCreatedMs = chosen?.createdMs ?? cached.chosenCreatedMs

    return {
      served: chosen === undefined ? null : { cid: chosen.cid, version: chosen.version },
      problem: problemOf(name, all[0], usable[0], chosen),
      cachedMs: Math.min(chosen === usable[0] ? CACHED_MS.newest : CACHED_MS.waiting, msUntilExpiry(chosen)),
    }
  }

  async #readVersions({ owner, name }: OwnedName): Promise<readonly ListedRequest[]> {
    await using view = await this.#components.consensus.state()
    const [settings] = await view.settings([{ owner, name }])

    const versions: ListedRequest[] = []
    for await (const version of listRequests(view, { owner, name })) {
      if (versions.length === 0 || isWhole(version)) versions.push(version)
      if (versions.length === MAX_CIDS_PER_REQUEST) break
    }
    if (settings?.visibility === 'public') return versions

    // Only a public name is served. A private newest version stays, so that the problem can name it.
    return versions.slice(0, 1).filter((newest) => isWhole(newest) && newest.visibility === 'private')
  }

  async #newestWithCopy(versions: readonly ListedRequest[], chosenMs: number): Promise<ListedRequest | undefined> {
    const { tracker } = this.#components
    const here = new Set((await tracker.complete(versions.map(({ cid }) => cid))).map(cidKey))
    const own = versions.find(({ cid }) => here.has(cidKey(cid)))
    const newer = own === undefined ? versions : versions.slice(0, versions.indexOf(own))
    if (newer.length === 0) return own

    const silent = new Set<PeerId>()
    const whole = await this.#countCopies(newer, here, silent)

    let fallback = own
    for (const [at, version] of newer.entries()) {
      const parts = (await this.#countShardCopies(version, silent)) ?? whole.slice(at, at + 1)
      const hasEnoughCopies = version.createdMs === chosenMs ? canKeepServing : isSafe
      if (parts.every(hasEnoughCopies)) return version
      if (parts.every(({ complete }) => complete > 0)) fallback ??= version
    }
    return fallback
  }

  /** The copies of each shard of a version. Undefined: the version has no shards. */
  async #countShardCopies({ cid }: ListedRequest, silent: Set<PeerId>): Promise<readonly Copies[] | undefined> {
    const { consensus, tracker } = this.#components
    const cids = consensus.hasShards() ? shardsOf((await consensus.find([cid])).records[0]?.pin) : undefined
    if (cids === undefined) return undefined

    const [{ records }, here] = await Promise.all([consensus.find(cids), tracker.complete(cids)])
    const shards = cids.map((shard, at) => ({ cid: shard, allocations: allocationsOf(records[at]?.pin) }))
    return await this.#countCopies(shards, new Set(here.map(cidKey)), silent)
  }

  /**
   * @param here - the keys of the CIDs that this peer has.
   * @param silent - gets the members that do not respond, so that one choice waits for each only once.
   */
  async #countCopies(
    parts: readonly Part[],
    here: ReadonlySet<string>,
    silent: Set<PeerId>,
  ): Promise<readonly Copies[]> {
    const { consensus, reports, rpc } = this.#components
    const { members, peerId: self } = consensus.status()
    const reachable = members.flatMap(({ peerId, reachable }) => (reachable || peerId === self ? peerId : []))
    const holdersOf = (part: Part): readonly PeerId[] => reachable.filter((peerId) => isAllocatedTo(part, peerId))

    const cids = parts.map(({ cid }) => cid)
    const signal = AbortSignal.timeout(MEMBER_WAIT_MS)
    const copies = new Map([[self, here]])
    const asked = [...new Set(parts.flatMap(holdersOf))].filter((peerId) => peerId !== self && !silent.has(peerId))

    const ask = async (peerId: PeerId): Promise<void> => {
      const { results, error } = await askStatus(rpc, peerId, cids, { isRecordEnough: true, signal })
      if (error !== undefined) throw error
      copies.set(peerId, new Set(cids.filter((_, at) => results[at]?.isComplete).map(cidKey)))
    }
    await Promise.all(asked.map((peerId) => ask(peerId).catch(() => silent.add(peerId))))

    const count = (peers: readonly PeerId[]): number =>
      countNodes(peers.map((peerId) => ({ peerId, ipfsPeerId: reports.get(peerId).node?.id })))
    return parts.map((part) => {
      const holders = holdersOf(part)
      const complete = count(holders.filter((peerId) => copies.get(peerId)?.has(cidKey(part.cid))))
      return { complete, holders: count(holders), hasSilentHolder: holders.some((peerId) => silent.has(peerId)) }
    })
  }
}

/** A website must not go back to an older version because one of its peers is lost or slow. */
function canKeepServing({ complete, hasSilentHolder }: Copies): boolean {
  return complete > 0 || hasSilentHolder
}

/** A peer without its own copy waits for as many copies as `pinset add` does. */
function isSafe({ complete, holders }: Copies): boolean {
  return complete >= Math.max(1, Math.min(SAFE_COPIES, holders))
}

function isUsable(version: ListedRequest): boolean {
  return isWhole(version) && msUntilExpiry(version) > 0
}

/** A private version hides the older ones, wherever its copies are. A version that waits for its report does not. */
function untilPrivate(usable: readonly ListedRequest[]): readonly ListedRequest[] {
  const hidden = usable.findIndex((version) => version.visibility === 'private')
  return (hidden === -1 ? usable : usable.slice(0, hidden)).filter((version) => visibilityOf(version) === 'public')
}

/** The content of this version has come, but it is not known to come from outside. */
export function isUnproven(version: ListedRequest): boolean {
  return version.bytes !== null && awaitsProvenance(version)
}

function forget(cached: CachedName | undefined): void {
  if (cached === undefined) return

  cached.versions = undefined
  cached.choice = undefined
  cached.changes += 1
}

function msUntilExpiry(version: ListedRequest | undefined): number {
  return (version?.expireAtMs ?? Infinity) - Date.now()
}

/**
 * Returns `DomainStatus.problem`: why the newest version is not served, or an empty text.
 *
 * @param usable - the newest version that could be served if it had copies.
 */
function problemOf(
  name: OwnedName,
  newest: ListedRequest | undefined,
  usable: ListedRequest | undefined,
  chosen: ListedRequest | undefined,
): string {
  if (newest === undefined) {
    return `the name has no version, or is not public any more; ${nameCommand('undelete', name)} brings a removed version back, ${nextSteps(name)}`
  }
  if (usable !== undefined && usable.visibility === 'private') {
    return `version ${usable.version} is private; to serve another version, first run ${nameCommand('rollback', name, 'VERSION')}, then ${nameCommand('pin set --public', name)}. The second command alone publishes the private version. ${nameCommand('unpublish', name)} ends the site`
  }

  if (usable !== undefined && isUnproven(usable)) {
    return `version ${usable.version} may contain private files; look with ${nameCommand('ls', name)} before you run ${nameCommand('pin set --public', name)}`
  }
  if (chosen !== usable) return `version ${usable?.version} does not have enough verified copies yet`
  if (chosen === newest) return ''
  if (msUntilExpiry(newest) <= 0) return `version ${newest.version} has expired; add a new version`
  return `version ${newest.version} ${newest.isPartial ? 'lacks files' : 'has only its first block'}; add it again`
}

function nextSteps(name: OwnedName): string {
  return `${nameCommand('pin set --public', name)} lets everybody read the newest version, and ${nameCommand('unpublish', name)} ends the site`
}
