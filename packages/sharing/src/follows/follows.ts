/** Keeps the follows. The leader polls each source in a job of its own. */
import { checkText } from '@pinset/cluster'
import { type Follow, followOwner, followsName, type FollowStatus, LIST_NAME, type NewFollow } from '@pinset/endpoints'
import {
  type AbortOptions,
  InvalidRequestError,
  messageOf,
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

import { hostToDomain } from '../domains/host-name.ts'
import type { KnownRecord, PeerParts } from '../feature.ts'
import { jobResults, LeaderJobs, MAX_PROBLEM_CHARACTERS } from '../leader-jobs.ts'
import { parseListPath } from '../public-list/list-paths.ts'
import { FOLLOW_EXTENSION, FOLLOW_LIMITS, FOLLOWS, PROOFS, type StoredFollow, UNLISTED } from './follow-table.ts'
import { listGateways, resolveSource, withoutQuery } from './name-source.ts'
import { pollList } from './poll-list.ts'
import { findNewest, pollName } from './poll-name.ts'
import { forgetRows, Poll, readRows, type RowScope } from './poll.ts'
import { findProof, versionsOf } from './proofs.ts'
import { QuotaMeter } from './quota-meter.ts'
import { unpin } from './removals.ts'
import { SCHEDULE_HEADER, scheduleText } from './schedule.ts'
import { Volunteer } from './volunteer.ts'

const DEFAULTS = { everyMs: 600_000, keep: 1, keepRemovedMs: 30 * 86_400_000, maxBytes: 100e9, maxPins: 100_000 }
const MIN_MS = 1_000
const MAX_MS = 3650 * 86_400_000
/** After a failure, a follow with a longer interval polls again after this time. */
const RETRY_MS = 600_000
const REST_FACTOR = 10
const CHECK_SOURCE_MS = 60_000
const MIN_TAKE_OVER_MS = 5_000
const MAX_TAKE_OVER_MS = 30_000

const RESULTS = declareCall('follows.results', z.null(), jobResults)

/** What the polls of a follow share, until the follow or the leader changes. */
interface Job {
  readonly name: string
  readonly meter: QuotaMeter
  readonly volunteer: Volunteer
}

export class Follows implements Startable {
  readonly #components: PeerParts
  readonly #jobs: LeaderJobs

  constructor(components: PeerParts) {
    this.#components = components
    this.#jobs = new LeaderJobs(components, {
      self: components.peerId,
      table: FOLLOWS,
      results: RESULTS,
      createRound: (name) => {
        const job = { name, meter: new QuotaMeter(), volunteer: new Volunteer(components, name) }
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

  /** Sorted by name. Reads only memory; the results of the polls are up to two seconds behind the leader. */
  list(): readonly FollowStatus[] {
    const follows = this.#all().sort((a, b) => (a.name < b.name ? -1 : 1))
    return follows.map((follow) => {
      const { token: _token, revision: _revision, seen: _seen, ...shown } = follow
      const { lastSuccessMs, problem } = this.#jobs.findResult(follow)
      return { ...shown, source: withoutQuery(follow.source), lastSuccessMs, problem }
    })
  }

  /** The name that has the versions of this key or domain. */
  findName(root: string): OwnedName | undefined {
    const follow = this.#all().find((each) => findFollowedName(each) === root)
    return follow && versionsOf(follow)
  }

  /**
   * The records of the served versions for a key, the newest first. Each has a schedule that is no newer than the
   * record, so the next volunteer misses no poll.
   */
  async findRecords(ipnsName: string): Promise<readonly KnownRecord[]> {
    const found = []
    for (const follow of this.#all()) {
      const accepted = follow.seen.records.find(({ name }) => name === ipnsName)
      if (accepted === undefined) continue

      const { nextMs } = this.#jobs.findResult(follow)
      const record = (await findProof(this.#components, follow))?.records.find(({ name }) => name === ipnsName)
      if (record === undefined) continue

      const schedule = scheduleText(record.sequence === accepted.sequence ? nextMs - Date.now() : 0, follow.everyMs)
      found.push({ ...record, ...versionsOf(follow), headers: { [SCHEDULE_HEADER]: schedule } })
    }
    return found.sort((a, b) => Number(BigInt(b.sequence) - BigInt(a.sequence)))
  }

  /**
   * Checks the source, and follows it. The first poll begins at once. For the same name and source, the call changes
   * only the given options, and `replace` accepts that the source went back. Without `replace`, a new follow removes
   * no pins that an earlier one has left.
   *
   * @throws {SourceError} when the source cannot be read now.
   * @throws {NotFoundError} when the name of the source has no record.
   * @throws {RefusedError} when the name is in use, or there are too many follows.
   */
  async add(given: NewFollow, options: AbortOptions = {}): Promise<Written> {
    const signal = AbortSignal.any([AbortSignal.timeout(CHECK_SOURCE_MS), ...(options.signal ? [options.signal] : [])])
    const { consensus } = this.#components
    const { name, source, replace = false } = given
    checkFollow(given)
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

    const before = present ?? DEFAULTS
    const { everyMs = before.everyMs, keep = before.keep, keepRemovedMs = before.keepRemovedMs } = given
    const { maxBytes = before.maxBytes, maxPins = before.maxPins } = given
    // A token must never go to another source.
    const same = present?.source === source ? present : undefined
    const { token = same?.token ?? '', origins = same?.origins ?? [] } = given

    // A volunteer can change the budget while the source is down.
    let isPublicList = same?.isPublicList === true && !replace
    if (!followsName(given)) {
      await openSource(source, { token, signal })
    } else if (!isPublicList) {
      const { path } = await resolveSource(this.#components, { source, origins }, { signal })
      isPublicList = parseListPath(path) !== undefined
      if (!isPublicList) {
        const gateways = { origins: listGateways({ source, origins }), allowsPrivate: true }
        await this.#components.cluster.content.resolve(path, { ...gateways, signal })
      }

      const isForeign = newest !== undefined && newest.source !== withoutQuery(source)
      if (isForeign && !replace) {
        throw new RefusedError(
          `${name} has other versions, which ${path} would replace; choose another name, or add --replace`,
        )
      }
    }
    checkOptions(given, isPublicList)

    let isConfirmed = replace && same !== undefined
    if (present === undefined) {
      const scope = { peer: this.#components, follow: given, signal }
      await forgetPolls(scope)
      isConfirmed = replace || !(await hasPins(scope))
    }

    const follow = { name, source, token, origins, isPublicList, everyMs, keep, keepRemovedMs, maxBytes, maxPins }
    return await consensus.logChange(FOLLOW_EXTENSION, { kind: 'add', follow, isConfirmed }, options)
  }

  /**
   * Ends a follow. Its pins stay, also those that have left its list. `removePins` removes them, also in a later call.
   *
   * @throws {NotFoundError} when there is no such follow, and no pin to remove.
   */
  async remove(name: string, options: AbortOptions & { readonly removePins?: boolean | undefined }): Promise<Written> {
    checkName(name)
    const { consensus } = this.#components
    const written = await consensus.logChange(FOLLOW_EXTENSION, { kind: 'remove', name }, options)

    // Also without a follow, so that a repeated call finishes this.
    const scope = { peer: this.#components, follow: { name }, signal: options.signal }
    await forgetPolls(scope)
    const revision = options.removePins ? await removePins(scope) : undefined
    if (revision !== undefined) return { revision }

    if (written.outcome.kind === 'done') return written
    throw new NotFoundError(`there is no follow ${JSON.stringify(name)}; \`pinset follow\` lists the follows`)
  }

  #all(): StoredFollow[] {
    return [...this.#components.consensus.all(FOLLOWS).values()]
  }

  /**
   * A poll may have stopped the last leader, which could not report this. So a new leader leaves time for `unfollow`.
   */
  #takeOverMs(name: string): number {
    const { everyMs } = this.#components.consensus.all(FOLLOWS).get(name) ?? DEFAULTS
    return Math.min(Math.max(everyMs, MIN_TAKE_OVER_MS), MAX_TAKE_OVER_MS)
  }

  /** @returns the pause before the next poll. */
  async #poll({ name, meter, volunteer }: Job, signal: AbortSignal): Promise<number> {
    const { consensus, logger } = this.#components
    // A new leader may not have applied the newest records yet.
    await consensus.find([], { consistency: 'linearizable', signal })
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

    const poll = new Poll(this.#components, follow, meter, signal)
    const failures: string[] = []
    let pauseMs = follow.everyMs
    try {
      pauseMs = await this.#read(poll, volunteer)
      lastSuccessMs = Date.now()
    } catch (error) {
      signal.throwIfAborted()
      failures.push(messageOf(error))
    }

    const text = [...failures, ...poll.problems].join('. Also, ')
    const problem = hideSecrets(text, follow.source, follow.token).slice(0, MAX_PROBLEM_CHARACTERS)
    if (problem !== '' && problem !== before.problem) logger.warn('A follow has a problem', { follow: name, problem })
    // A failed pin may be downloaded again at each poll. So a long poll with the same problem gets a long pause.
    const restMs = problem === before.problem ? REST_FACTOR * (performance.now() - beginMs) : 0
    if (problem !== '') pauseMs = Math.max(Math.min(pauseMs, RETRY_MS), restMs)
    this.#jobs.report({ ...before, lastSuccessMs, problem, nextMs: Math.ceil(Date.now() + pauseMs) })
    return pauseMs
  }

  /** @returns the pause before the next poll. */
  async #read(poll: Poll, volunteer: Volunteer): Promise<number> {
    const { follow } = poll
    if (!follow.isPublicList) {
      await (followsName(follow) ? pollName(poll) : pollList(poll))
      return follow.everyMs
    }

    await volunteer.run(poll)
    return volunteer.pauseMs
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

/** Visitors must not make a peer parse all sources for each request. */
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
function checkOptions(follow: NewFollow, isPublicList: boolean): void {
  const isList = isPublicList || !followsName(follow)
  if (isList && follow.keep !== undefined) refuse('this source is a list, so give --keep a time: 30d, or forever')
  if (!isList && follow.keepRemovedMs !== undefined) {
    refuse('this source is no list, so give --keep a number of versions, or all')
  }
}

function refuse(why: string): never {
  throw new InvalidRequestError(why)
}
