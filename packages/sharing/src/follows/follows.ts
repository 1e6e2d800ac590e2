/** Keeps the follows. The leader polls each source in a job of its own. */
import { checkText } from '@pinset/catalog'
import {
  type Follow,
  followOwner,
  followsName,
  type FollowStatus,
  LIST_NAME,
  type NewFollow,
  hostToDomain,
} from '@pinset/endpoints'
import {
  type AbortOptions,
  InvalidRequestError,
  type ListedRequest,
  messageOf,
  NO_PROBLEM,
  NotFoundError,
  type OwnedName,
  RefusedError,
  REQUEST_LIMITS,
  type Startable,
  type Written,
} from '@pinset/interface'
import { checkNotOnHold, parseContentAddress, parseKey } from '@pinset/model'
import { declareCall } from '@pinset/protocol'
import { hideSecrets, openSource, parseGateway } from '@pinset/sources'
import * as z from 'zod'

import type { FeatureCaller, KnownRecord, PeerParts } from '../feature.ts'
import { jobResults, LeaderJobs, MAX_PROBLEM_CHARACTERS } from '../leader-jobs.ts'
import { parseListPath } from '../public-list/list-paths.ts'
import { FOLLOW_EXTENSION, FOLLOW_LIMITS, FOLLOWS, PROOFS, type StoredFollow, UNLISTED } from './follow-table.ts'
import { listGateways, resolveSource, withoutQuery } from './name-source.ts'
import { OverlapMeter } from './overlap-meter.ts'
import { pollList } from './poll-list.ts'
import { findNewest, pollName } from './poll-name.ts'
import { forgetRows, Poll, readRows, type RowScope } from './poll.ts'
import { findProof, versionsOf } from './proofs.ts'
import { QuotaMeter } from './quota-meter.ts'
import { unpin } from './removals.ts'
import { SCHEDULE_HEADER, scheduleText } from './schedule.ts'
import { Volunteer } from './volunteer.ts'

const DEFAULTS = { everyMs: 600_000, keep: 1, keepRemovedMs: 30 * 86_400_000, maxBytes: 100e9, maxPins: 100_000 }
/** The limits for the options `everyMs` and `keepRemovedMs`. */
const MIN_MS = 1_000
const MAX_MS = 3650 * 86_400_000
/** After a failure, a follow with a longer interval polls again after this time. */
const RETRY_MS = 600_000
/** If a problem repeats, the pause is at least this many times as long as the poll. */
const BACKOFF_FACTOR = 10
const CHECK_SOURCE_MS = 60_000
const MIN_TAKE_OVER_MS = 5_000
const MAX_TAKE_OVER_MS = 30_000

const RESULTS = declareCall('follows.results', z.null(), jobResults)

/** A source is a list of pins at a URL, a name that points to content, or a name that points to a public list. */
type SourceKind = 'list' | 'name' | 'public-list'

type FollowOptions = Omit<StoredFollow, 'isPublicList' | 'revision' | 'seen'>

/** What the polls of a follow share, until the follow or the leader changes. */
interface Job {
  readonly name: string
  readonly meter: QuotaMeter
  readonly overlap: OverlapMeter
  readonly volunteer: Volunteer
  /** The count of `Poll.hidden` at the last complete poll. */
  hiddenPins: number
}

export class Follows implements Startable {
  readonly #peer: PeerParts
  readonly #jobs: LeaderJobs

  constructor(peer: PeerParts) {
    this.#peer = peer
    this.#jobs = new LeaderJobs(peer, {
      self: peer.peerId,
      table: FOLLOWS,
      results: RESULTS,
      createRound: (name) => {
        const job = {
          name,
          meter: new QuotaMeter(),
          overlap: new OverlapMeter(),
          volunteer: new Volunteer(peer, name),
          hiddenPins: 0,
        }
        return (signal) => this.#poll(job, signal)
      },
      takeOverMs: this.#takeOverMs.bind(this),
    })
  }

  async start(): Promise<void> {
    await this.#jobs.start()
  }

  async stop(): Promise<void> {
    await this.#jobs.stop()
  }

  /** Returns all follows, sorted by name. Reads only memory: the results may be two seconds behind the leader. */
  list(): readonly FollowStatus[] {
    const follows = this.#all().sort((a, b) => (a.name < b.name ? -1 : 1))
    return follows.map((follow) => {
      const { token: _token, revision: _revision, seen: _seen, ...shown } = follow
      const { lastSuccessMs, problem } = this.#jobs.findResult(follow)
      return { ...shown, source: withoutQuery(follow.source), lastSuccessMs, problem }
    })
  }

  /** Returns the name that has the versions of this IPNS key or domain, or undefined if it is not followed. */
  findName(root: string): OwnedName | undefined {
    const follow = this.#all().find((each) => findFollowedName(each) === root)
    return follow && versionsOf(follow)
  }

  /** Returns the records of the served versions of an IPNS name, the newest first. */
  async findRecords(ipnsName: string): Promise<readonly KnownRecord[]> {
    const found = []
    for (const follow of this.#all()) {
      const accepted = follow.seen.records.find(({ name }) => name === ipnsName)
      if (accepted === undefined) continue

      // Read the schedule before the record. With a newer schedule, the next volunteer would miss a poll.
      const { nextMs } = this.#jobs.findResult(follow)
      const record = (await findProof(this.#peer, follow))?.records.find(({ name }) => name === ipnsName)
      if (record === undefined) continue

      const isCurrent = record.sequence === accepted.sequence
      const schedule = scheduleText(isCurrent ? nextMs - Date.now() : 0, follow.everyMs)
      found.push({ ...record, ...versionsOf(follow), headers: { [SCHEDULE_HEADER]: schedule } })
    }

    return found.sort((a, b) => Number(BigInt(b.sequence) - BigInt(a.sequence)))
  }

  /**
   * Checks the source, and follows it. The first poll begins at once. For the same name and source, the call changes
   * only the given options, and `replace` accepts that the source went back. Without `replace`, a new follow removes
   * no pins that an earlier one has left.
   *
   * @returns the revision of the change.
   * @throws {InvalidRequestError} when an option is malformed, or does not fit the kind of the source.
   * @throws {OnHoldError} when the cluster is on hold.
   * @throws {SourceError} when the source cannot be read now.
   * @throws {NotFoundError} when the name of the source has no record.
   * @throws {RefusedError} when the name is in use, or there are too many follows.
   */
  async add(given: NewFollow, options: AbortOptions = {}): Promise<Written> {
    const signal = AbortSignal.any([AbortSignal.timeout(CHECK_SOURCE_MS), ...(options.signal ? [options.signal] : [])])
    const { consensus } = this.#peer
    const { name, source, replace = false } = given
    checkFollow(given)
    // The write would fail too, but only after the source was read.
    checkNotOnHold(consensus)

    const newest = await findNewest(consensus, { owner: followOwner(given), name }, signal)
    const present = consensus.all(FOLLOWS).get(name)
    if (present === undefined && consensus.all(FOLLOWS).size >= FOLLOW_LIMITS.maxFollows) {
      throw new RefusedError(
        `the cluster has the maximum of ${FOLLOW_LIMITS.maxFollows} follows; end one with \`pinset unfollow\``,
      )
    }
    if (present !== undefined && present.source !== source && !replace) {
      throw new RefusedError(`${name} follows ${withoutQuery(present.source)}; choose another name, or add --replace`)
    }

    const merged = mergeOptions(given, present)
    const isSameSource = present?.source === source
    // A volunteer can change its quota while the source is down.
    const isKnownList = isSameSource && present.isPublicList && !replace
    const kind = isKnownList ? 'public-list' : await this.#checkSource(merged, replace ? undefined : newest, signal)
    checkOptions(given, kind)

    let isConfirmed = replace && isSameSource
    if (present === undefined) {
      const scope = { peer: this.#peer, follow: given, signal }
      await forgetPolls(scope)
      isConfirmed = replace || !(await hasPins(scope))
    }

    const follow = { ...merged, isPublicList: kind === 'public-list' }
    return await consensus.logChange(FOLLOW_EXTENSION, { kind: 'add', follow, isConfirmed }, options)
  }

  /**
   * Ends a follow. Its pins stay, also those that have left its list. `removePins` removes them, also in a later call.
   *
   * @returns the revision of the last change.
   * @throws {InvalidRequestError} when the name is malformed.
   * @throws {NotFoundError} when there is no such follow, and no pin to remove.
   */
  async remove(
    name: string,
    options: { readonly removePins?: boolean | undefined },
    call: FeatureCaller,
  ): Promise<Written> {
    checkName(name)

    const { signal } = call
    const consensus = this.#peer.despiteHold(call)
    const written = await consensus.logChange(FOLLOW_EXTENSION, { kind: 'remove', name }, { signal })

    // Clean up even if the follow is gone, so that a repeated call completes an interrupted removal.
    const scope = { peer: { consensus }, follow: { name }, signal }
    await forgetPolls(scope)
    const revision = options.removePins ? await removePins(scope) : undefined
    if (revision !== undefined) return { revision }

    if (written.outcome.kind === 'done') return written
    throw new NotFoundError(`there is no follow ${JSON.stringify(name)}; \`pinset follow\` lists the follows`)
  }

  #all(): StoredFollow[] {
    return [...this.#peer.consensus.all(FOLLOWS).values()]
  }

  /**
   * Reads the source once, and returns its kind.
   *
   * @param protectedVersion - a version that only its own source may replace.
   */
  async #checkSource(
    follow: FollowOptions,
    protectedVersion: ListedRequest | undefined,
    signal: AbortSignal,
  ): Promise<SourceKind> {
    const { name, source, token } = follow
    if (!followsName(follow)) {
      await openSource(source, { token, signal })
      return 'list'
    }

    const { path } = await resolveSource(this.#peer, follow, { signal })
    const kind = parseListPath(path) === undefined ? 'name' : 'public-list'
    if (kind === 'name') {
      const options = { origins: listGateways(follow), allowsPrivate: true, signal }
      await this.#peer.cluster.content.resolve(path, options)
    }

    if (protectedVersion !== undefined && protectedVersion.source !== withoutQuery(source)) {
      throw new RefusedError(
        `${name} has other versions, which ${path} would replace; choose another name, or add --replace`,
      )
    }
    return kind
  }

  /** A poll may have crashed the last leader. So a new leader waits, and a person has time for `pinset unfollow`. */
  #takeOverMs(name: string): number {
    const { everyMs } = this.#peer.consensus.all(FOLLOWS).get(name) ?? DEFAULTS
    return Math.min(Math.max(everyMs, MIN_TAKE_OVER_MS), MAX_TAKE_OVER_MS)
  }

  /** Polls the source once, and reports the result. Returns the pause before the next poll. */
  async #poll(job: Job, signal: AbortSignal): Promise<number> {
    const { name, meter } = job
    const { consensus, logger } = this.#peer
    // A new leader may not have applied the newest records yet.
    await consensus.waitForSync({ signal })
    const follow = consensus.all(FOLLOWS).get(name)
    if (follow === undefined) return Infinity

    const before = this.#jobs.findResult(follow)
    let { lastSuccessMs } = before
    const beginMs = performance.now()
    const slow = {
      ...before,
      problem: `the source is being read since ${new Date().toISOString()}; it is slow, or has much new content`,
    }
    using _ = setTimeout(() => this.#jobs.report(slow), RETRY_MS)

    const poll = new Poll(this.#peer, follow, meter, signal)
    const failures: string[] = []
    let pauseMs = follow.everyMs
    try {
      pauseMs = await pollSource(poll, job)
      lastSuccessMs = Date.now()
      logHidden(job, poll)
    } catch (error) {
      signal.throwIfAborted()
      failures.push(messageOf(error))
    }

    const text = [...failures, ...poll.problems].join('. Also, ')
    const problem = hideSecrets(text, follow.source, follow.token).slice(0, MAX_PROBLEM_CHARACTERS)
    if (problem !== NO_PROBLEM) {
      const isRepeated = problem === before.problem
      if (!isRepeated) logger.warn('A follow has a problem', { follow: name, problem })

      // A failed pin may be downloaded again at each poll. So a long poll with the same problem gets a long pause.
      const backoffMs = isRepeated ? BACKOFF_FACTOR * (performance.now() - beginMs) : 0
      pauseMs = Math.max(Math.min(pauseMs, RETRY_MS), backoffMs)
    }

    this.#jobs.report({ ...before, lastSuccessMs, problem, nextMs: Math.ceil(Date.now() + pauseMs) })
    return pauseMs
  }
}

/** This is no problem of the follow, because a private copy is safe and may be wanted. */
function logHidden(job: Job, { hidden, owner, peer }: Poll): void {
  if (hidden !== undefined && hidden.count !== job.hiddenPins) {
    peer.logger.warn(
      `Pins that a followed source calls public are private here; before you publish one, look at its files: \`pinset ls ${hidden.first.toString()}\``,
      { follow: job.name, owner, pins: hidden.count },
    )
  }
  job.hiddenPins = hidden?.count ?? 0
}

/** Returns the pause before the next poll. */
async function pollSource(poll: Poll, { overlap, volunteer }: Job): Promise<number> {
  const { follow } = poll
  const { groups, problem } = await overlap.update(poll)

  if (follow.isPublicList) {
    poll.unmeasured = problem
    await volunteer.run(poll, groups)
    return volunteer.pauseMs
  }

  if (followsName(follow)) await pollName(poll)
  else await pollList(poll)
  return follow.everyMs
}

/** An option that is not given keeps its present value, or gets its default. */
function mergeOptions(given: NewFollow, present: StoredFollow | undefined): FollowOptions {
  const before = present ?? DEFAULTS
  // A token must never go to another source.
  const ofSameSource = present?.source === given.source ? present : undefined

  return {
    name: given.name,
    source: given.source,
    token: given.token ?? ofSameSource?.token ?? '',
    origins: given.origins ?? ofSameSource?.origins ?? [],
    everyMs: given.everyMs ?? before.everyMs,
    keep: given.keep ?? before.keep,
    keepRemovedMs: given.keepRemovedMs ?? before.keepRemovedMs,
    maxBytes: given.maxBytes ?? before.maxBytes,
    maxPins: given.maxPins ?? before.maxPins,
  }
}

async function hasPins({ peer, follow, signal }: RowScope): Promise<boolean> {
  await using view = await peer.consensus.state({ signal })
  return (await view.usage(followOwner(follow))).pins > 0
}

async function forgetPolls(scope: RowScope): Promise<void> {
  await forgetRows(scope, (await readRows(scope, UNLISTED)).keys())
  await forgetRows(scope, (await readRows(scope, PROOFS)).keys())
}

/**
 * Removes the pins of a follow, its copy of a public list, and its quota.
 *
 * @returns the revision of the last removal. Undefined: there was no pin.
 */
async function removePins(scope: RowScope): Promise<number | undefined> {
  const { peer, follow, signal } = scope
  const owner = followOwner(follow)
  const list = versionsOf({ ...follow, isPublicList: true })

  await using view = await peer.consensus.state({ consistency: 'linearizable', signal })
  const ofPins = await unpin(scope, view.requests({ by: 'owner', owner }, { signal }))
  const ofList = await unpin(scope, view.requests({ by: 'name', ...list }, { signal }))

  await peer.consensus.logQuota(owner, { maxBytes: null, maxPins: null }, { signal })
  return ofList ?? ofPins
}

/** A cache, so that the request of a visitor does not parse all sources. */
const followedNames = new WeakMap<Follow, string | undefined>()

/**
 * The key or domain of a follow. Undefined unless it follows a whole name: a follow of `/ipns/NAME/docs` cannot serve
 * the rest of NAME.
 */
function findFollowedName(follow: Follow): string | undefined {
  if (!followedNames.has(follow)) {
    const { path, root = '' } = parseContentAddress(follow.source) ?? {}
    followedNames.set(follow, path === `/ipns/${root}` ? (parseKey(root) ?? hostToDomain(root)) : undefined)
  }
  return followedNames.get(follow)
}

/** @throws {InvalidRequestError} when a field is malformed, or above its limit. */
function checkFollow(follow: NewFollow): void {
  const { name, source, token = '', everyMs = MIN_MS, keepRemovedMs, origins = [] } = follow
  checkName(name)
  checkText('the source', source, REQUEST_LIMITS.maxSourceBytes)
  checkText('the token', token, FOLLOW_LIMITS.maxTokenBytes)

  if ([everyMs, keepRemovedMs || MIN_MS].some((ms) => ms < MIN_MS || ms > MAX_MS)) {
    refuse('a time must be from 1s to 3650d')
  }

  if (/^\w+:\/\/[^/]*@/u.test(source)) refuse('the URL must not contain a password; use --token-file')
  if (parseContentAddress(source)?.namespace === 'ipfs') refuse('a CID never changes; pin it with `pinset pin add`')
  if (!followsName(follow) && !source.includes('://')) {
    refuse(`${JSON.stringify(source)} is not a source; write /ipns/NAME, or a URL`)
  }

  if (followsName(follow) ? token !== '' : origins.length > 0) {
    refuse('a name takes no token, and only a name takes --origin')
  }
  if (origins.length > FOLLOW_LIMITS.maxOrigins || origins.some((each) => !parseGateway(each) || !URL.canParse(each))) {
    refuse(`give at most ${FOLLOW_LIMITS.maxOrigins} origins, each as https://HOST`)
  }
}

function checkName(name: string): void {
  checkText('the name', name, FOLLOW_LIMITS.maxNameBytes)
  if (/^\.*$|\//u.test(name)) refuse('a follow needs a name without a slash, such as --name site')
  if (name === LIST_NAME) refuse(`${LIST_NAME} is the name of this cluster's own list; choose another name`)
}

/** @throws {InvalidRequestError} when an option does not fit the kind of the source. */
function checkOptions(follow: NewFollow, kind: SourceKind): void {
  if (kind !== 'name' && follow.keep !== undefined) {
    refuse('this source is a list, so give --keep a time: 30d, or forever')
  }
  if (kind === 'name' && follow.keepRemovedMs !== undefined) {
    refuse('this source is no list, so give --keep a number of versions, or all')
  }
}

function refuse(why: string): never {
  throw new InvalidRequestError(why)
}
