/** Writes the groups of one list to the log. */
import {
  ADMIN_OWNER,
  type AdoptionReport,
  type Committed,
  type Consensus,
  InvalidRequestError,
  type ListedChange,
  type ListedPin,
  type NameConditions,
  type NameUpdate,
  NO_REVISION,
  NOT_PINNED_INDEX,
  PIN_MANY_LIMITS,
  type PinListOptions,
  type PinLog,
  type PinManyOutcome,
  type PinManyProgress,
  type PinRecord,
  type PinRequest,
  type Refusal,
  type RefusalCode,
  RefusedError,
  type RefusedOutcome,
  SecretFilesError,
  type StoredRequest,
  UNNAMED,
} from '@pinset/interface'
import { cidKey, nameKey, requestIdOf } from '@pinset/model'

import { findNewest } from '../versions/read-name.ts'
import { type Adoption, NO_ADOPTION } from './adoption.ts'
import { compareListed } from './compare-listed.ts'
import { ListedNames } from './listed-names.ts'
import { Group, groupsOf, roundsOf } from './pin-groups.ts'
import type { Replacement } from './replacement.ts'

const OUTDATED_NAME: Refusal = { code: 'name-conflict', reason: 'an earlier line of the list has changed the name' }

/** In a peer, `logPins` leads to the visibility gate. */
export type ListConsensus = Pick<PinLog, 'logPins'> &
  Pick<Consensus, 'find' | 'logUnpins' | 'state' | 'status' | 'waitForRevision' | 'waitForSync'>

export interface ListWriterComponents {
  readonly consensus: ListConsensus
  /** Only with the option `adopt`. */
  readonly adoption: Pick<Adoption, 'adopt' | 'findShards' | 'report' | 'survey'> | undefined
  /** Only with the option `replace`. */
  readonly replacement: Replacement | undefined
}

/** The result of one group. */
export interface GroupResult<Request extends ListedPin> {
  readonly recorded: number
  readonly changed: number
  readonly revision: number
  readonly refused: PinManyProgress<Request>['refused']
  /** The requests that the pinset has now. */
  readonly accepted?: readonly Request[]
  /** Only with `dryRun`. */
  readonly changes?: readonly ListedChange[]
  readonly adoption?: AdoptionReport
  /** The error, if the rest of the list is useless. */
  readonly failure?: unknown
}

interface Change<Request extends ListedPin> {
  readonly request: Request
  readonly wanted: PinRequest
  readonly isNew: boolean
  /** The pin before this group. */
  readonly record: PinRecord | undefined
}

/** A request id has about 80 bytes, and comes with its CID. */
const MAX_REMOVED_IDS = 64

export class ListWriter<Request extends ListedPin> {
  readonly #components: ListWriterComponents
  readonly #options: PinListOptions
  readonly #startMs = Date.now()
  /** The revisions of this list's writes. They do not count against `unchangedSince`. */
  readonly #ownRevisions = new Set<number>()
  readonly #names: ListedNames
  /** Groups write to names with settings one after the other, because they would conflict. Never rejects. */
  #lastDecided: Promise<unknown> = Promise.resolve()
  #hasBegun = false
  /** A peer that is behind may still have pins that were removed before this list, and may lack others. */
  #caughtUp: Promise<unknown> | undefined

  constructor(components: ListWriterComponents, options: PinListOptions) {
    this.#components = components
    this.#options = options
    this.#names = new ListedNames(options)
  }

  /** Writes the changes of a group, or only lists them with `dryRun`. Never rejects: an error becomes `failure`. */
  async record(group: Group<Request>): Promise<GroupResult<Request>> {
    const { adoption } = this.#components
    const { dryRun, signal, unchangedSince } = this.#options
    const triesAtOnce = !this.#hasBegun && dryRun !== true && unchangedSince === undefined && isPlain(group)
    this.#hasBegun = true
    if (adoption === undefined) return await (triesAtOnce ? this.#recordAsNew(group) : this.#record(group))

    let result: GroupResult<Request> = { recorded: 0, changed: 0, revision: NO_REVISION, refused: group.refused }
    try {
      const surveyed = await adoption.survey(group.taken, { signal })
      const withHolders = group.taken.map((request, at) => ({ ...request, holders: surveyed[at]?.holders }))
      const written = await this.#record(Group.of(withHolders))
      result = { ...written, refused: [...group.refused, ...written.refused] }
      if ('failure' in result) return result

      const refused = new Set(written.refused.map(({ request }) => request))
      const accepted = surveyed.filter((_, at) => !refused.has(withHolders[at] as (typeof withHolders)[number]))
      const eachCid = [...new Map(accepted.map((each) => [cidKey(each.request.cid), each])).values()]
      return { ...result, adoption: await adoption[dryRun ? 'report' : 'adopt'](eachCid, result.revision, { signal }) }
    } catch (failure) {
      return { ...result, failure }
    }
  }

  /**
   * Takes over the shards of recorded content. They become requests whose successor is the whole content. They get this
   * successor only after their adoption, because a peer adopts no pin that has left the pinset.
   */
  async *adoptShards(whole: Request): AsyncGenerator<GroupResult<Request>, void> {
    const { adoption, consensus } = this.#components
    const { dryRun, signal } = this.#options
    const nothing = { recorded: 0, changed: 0, revision: NO_REVISION, refused: [] }
    const shards = await adoption?.findShards(whole, { signal })
    if (shards === undefined) return yield { ...nothing, adoption: { ...NO_ADOPTION, absent: 1 } }

    const { records } = await consensus.find([whole.cid], { consistency: 'linearizable', signal })
    const request = records[0]?.requests.find(
      ({ owner, name }) => owner === (whole.owner ?? ADMIN_OWNER) && name === whole.name,
    )
    const successor = request && requestIdOf(request)

    for await (const group of groupsOf(shards)) {
      const adopted = await this.record(group)
      if ('failure' in adopted) throw adopted.failure
      yield { ...nothing, refused: adopted.refused, adoption: adopted.adoption ?? NO_ADOPTION }
      if (dryRun === true) continue

      const marked = await this.#record(Group.of(adopted.accepted?.map((shard) => ({ ...shard, successor })) ?? []))
      if ('failure' in marked) throw marked.failure
      yield { ...nothing, refused: marked.refused, revision: marked.revision }
    }
  }

  /** Removes the requests that are not in the list. */
  async *removeOthers(replacement: Replacement): AsyncGenerator<GroupResult<never>, void> {
    const { onlyOwner: owner, signal } = this.#options
    await using view = await this.#components.consensus.state({ signal })

    let whole: (readonly StoredRequest[])[] = []
    let parts: (readonly StoredRequest[])[] = []
    for await (const record of view.pins({ signal, ...(owner !== undefined && { select: { by: 'owner', owner } }) })) {
      // A list skips lines that have expired by the clock of this peer. That clock may be wrong, so only expiry removes
      // such requests.
      const unlisted = replacement
        .unlisted(record, this.#ownRevisions.has(record.modifiedIndex))
        .filter(({ expireAtMs }) => expireAtMs === null || expireAtMs > Date.now())
      if (unlisted.length > 0) {
        const batch = unlisted.length === record.requests.length ? whole : parts
        batch.push(unlisted)
      }
      if (whole.length < PIN_MANY_LIMITS.maxPins && parts.length < MAX_REMOVED_IDS) continue

      yield await this.#remove(whole, parts, view.revision)
      whole = []
      parts = []
    }
    if (whole.length + parts.length > 0) yield await this.#remove(whole, parts, view.revision)
  }

  /** Saves the round trips of catching up. The log refuses each CID that has a pin, and its line is compared again. */
  async #recordAsNew(group: Group<Request>): Promise<GroupResult<Request>> {
    const { taken } = group
    const { changes = [], revision = NO_REVISION } = (await this.#compare(group).catch(() => undefined)) ?? {}
    const fresh = changes.flat().filter(({ record }) => record === undefined)
    if (fresh.length < taken.length) return await this.#record(group)

    const compared = { recorded: taken.length, changed: 0, revision, accepted: taken, refused: [] }
    const first = await this.#write(changes, compared, 0)
    if ('failure' in first) return { ...first, refused: group.refused }

    const rest = await this.#record(Group.of(first.refused.map(({ request }) => request)))
    return {
      ...rest,
      recorded: first.recorded + rest.recorded,
      changed: first.changed + rest.changed,
      revision: Math.max(first.revision, rest.revision),
      accepted: [...(first.accepted ?? []), ...(rest.accepted ?? [])],
      refused: [...group.refused, ...rest.refused],
    }
  }

  async #record(group: Group<Request>): Promise<GroupResult<Request>> {
    const { taken, refused } = group
    const nothing = { recorded: 0, changed: 0, revision: NO_REVISION, refused }
    if (taken.length === 0) return nothing

    try {
      this.#caughtUp ??= this.#components.consensus.waitForSync(this.#options)
      await this.#caughtUp

      const { changes, revision } = await this.#compare(group)
      const result = { ...nothing, recorded: taken.length, accepted: taken, revision }
      if (this.#options.dryRun !== true) return await this.#write(changes, result)

      await using view = await this.#components.consensus.state({ signal: this.#options.signal })
      const { accepted: all, refused: clashes } = await this.#names.decide(view, changes.flat())
      const sorted = [...all.filter(({ isNew }) => isNew), ...all.filter(({ isNew }) => !isNew)]
      const listed = sorted.map(({ isNew, wanted }) => toListedChange(isNew ? '+' : '~', wanted))
      return {
        ...result,
        recorded: taken.length - clashes.length,
        changed: all.length,
        changes: listed,
        refused: [...refused, ...clashes],
      }
    } catch (failure) {
      return { ...nothing, failure }
    }
  }

  /** @returns the changes of each CID. */
  async #compare(group: Group<Request>): Promise<{ readonly changes: Change<Request>[][]; readonly revision: number }> {
    const { consensus, replacement } = this.#components
    const { onlyOwner, signal } = this.#options
    const lists = [...group.byCid.values()]
    const cids = lists.map(([first]) => (first as Request).cid)
    const { records, revision } = await consensus.find(cids, { signal })
    const dated = await this.#dateNewest(group)
    const context = {
      startMs: this.#startMs,
      defaults: consensus.status().replication,
      onlyOwner,
      keepsOrigins: replacement === undefined,
    }

    const changes = lists.map((requests, at) => {
      const record = records[at]
      const own: Change<Request>[] = []
      for (const request of requests) {
        const { matches, wanted } = compareListed(dated.get(request) ?? request, record, context)
        replacement?.keep(matches)
        if (wanted === null) continue
        own.push({ request, wanted, record, isNew: !matches.some(({ createdMs }) => createdMs === wanted.createdMs) })
      }

      if (record !== undefined && own.length > 0) replacement?.willChange(record)
      // Otherwise a private line would make a new CID private, and the public lines could not publish it.
      return record === undefined ? own.sort(publicFirst) : own
    })
    return { changes, revision }
  }

  /** Gives a new date to each line with `isNewest` whose name has other content now. So it matches no old version. */
  async #dateNewest({ taken }: Group<Request>): Promise<ReadonlyMap<Request, ListedPin>> {
    const { signal } = this.#options
    const dated = new Map<Request, ListedPin>()
    const lines = taken.filter(({ isNewest, name }) => isNewest === true && name !== UNNAMED)
    if (lines.length === 0) return dated

    await using view = await this.#components.consensus.state({ signal })
    for (const line of lines) {
      const found = await findNewest(view, { owner: line.owner ?? ADMIN_OWNER, name: line.name }, { signal })
      if (found === undefined || found.request.cid.equals(line.cid)) continue

      dated.set(line, { ...line, createdMs: Math.max(this.#startMs, found.request.createdMs + 1) })
    }
    return dated
  }

  /**
   * With `unchangedSince`, the log refuses pins that somebody else has changed. If somebody has removed a pin
   * meanwhile, it is pinned again.
   */
  async #write(
    changes: Change<Request>[][],
    compared: GroupResult<Request>,
    unchangedSince = this.#options.unchangedSince,
  ): Promise<GroupResult<Request>> {
    const refused = [...compared.refused]
    let { recorded, changed, revision } = compared

    /** The revisions at which earlier rounds have written their CIDs. */
    const written = new Map<string, number>()
    const conditionOf = ({ wanted, record }: Change<Request>): number | undefined => {
      if (unchangedSince === undefined) return undefined
      const earlier = written.get(cidKey(wanted.cid))
      if (earlier !== undefined) return earlier
      if (record === undefined) return NOT_PINNED_INDEX
      return this.#ownRevisions.has(record.modifiedIndex) ? compared.revision : unchangedSince
    }

    try {
      for (const round of roundsOf(changes)) {
        for (const [condition, part] of Map.groupBy(round, conditionOf)) {
          for await (const result of this.#logLines(part, condition)) {
            revision = Math.max(revision, result.revision)
            for (const { request, wanted } of result.changes) {
              const refusal = result.refusalOf(wanted)
              if (refusal === undefined) {
                changed += 1
                if (condition !== undefined) written.set(cidKey(wanted.cid), result.revision)
              } else {
                recorded -= 1
                refused.push({ request, ...refusal })
              }
            }
          }
        }
      }
    } catch (failure) {
      return { recorded: changed, changed, revision, refused, failure }
    }

    const wrong = new Set(refused.map(({ request }) => request))
    const accepted = compared.accepted?.filter((request) => !wrong.has(request)) ?? []
    return { recorded, changed, revision, refused, accepted }
  }

  /**
   * First writes without reading the names. The log refuses the few lines whose names have settings; these lines then
   * go through `#logDecided`.
   */
  async *#logLines(
    changes: readonly Change<Request>[],
    ifUnchangedSince: number | undefined,
  ): AsyncGenerator<WrittenLines<Request>, void> {
    const { plain = [], left = [] } = Object.groupBy(changes, ({ request }) =>
      request.nameSettings ? 'left' : 'plain',
    )
    const settle = (result: WrittenLines<Request>): WrittenLines<Request> => {
      const hasConflict = ({ wanted }: Change<Request>): boolean => result.refusalOf(wanted)?.code === 'name-conflict'
      left.push(...result.changes.filter(hasConflict))
      return { ...result, changes: result.changes.filter((change) => !hasConflict(change)) }
    }

    for await (const result of this.#logPins(plain, { ifUnchangedSince })) yield settle(result)
    while (left.length > 0) {
      const lines = left.splice(0)
      const results = this.#lastDecided.then(() => Array.fromAsync(this.#logDecided(lines, ifUnchangedSince)))
      this.#lastDecided = results.catch(() => {})
      yield* (await results).map(settle)
    }
  }

  /** Reads the names, and writes the lines that they allow. */
  async *#logDecided(
    changes: readonly Change<Request>[],
    ifUnchangedSince: number | undefined,
  ): AsyncGenerator<WrittenLines<Request>, void> {
    await using view = await this.#components.consensus.state({ signal: this.#options.signal })
    const decided = await this.#names.decide(view, changes)
    for (const change of decided.refused) {
      yield { changes: [change], revision: NO_REVISION, refusalOf: () => ({ reason: change.reason }) }
    }

    const conditions = { ifUnchangedSince, ifNameUnchangedSince: view.revision, names: decided.names }
    for await (const result of this.#logPins(decided.accepted, conditions)) {
      const requests = result.changes.map(({ wanted }) => wanted)
      this.#names.remember(
        decided,
        requests.filter((request) => result.refusalOf(request) === undefined),
      )
      yield result
    }
  }

  /** If the operation is refused as a whole, this finds the wrong requests, and records the others. */
  async *#logPins(
    changes: readonly Change<Request>[],
    conditions: NameConditions & { readonly ifUnchangedSince: number | undefined },
  ): AsyncGenerator<WrittenLines<Request>, void> {
    if (changes.length === 0) return

    const { consensus } = this.#components
    const { actor, signal } = this.#options
    try {
      const requests = changes.map(({ wanted }) => wanted)
      const names = conditions.names && namesOf(requests, conditions.names)
      yield {
        changes,
        ...this.#readOutcome(await consensus.logPins(requests, { ...conditions, names, actor, signal })),
      }
    } catch (error) {
      // A removed peer refuses everything, so the rest of the list would be useless.
      const isRefused = error instanceof RefusedError && consensus.status().relation === 'member'
      if (!isRefused && !(error instanceof InvalidRequestError || error instanceof SecretFilesError)) throw error
      if (changes.length === 1) {
        return yield { changes, revision: NO_REVISION, refusalOf: () => ({ reason: error.message }) }
      }

      const middle = Math.ceil(changes.length / 2)
      const first = changes.slice(0, middle)
      yield* this.#logPins(first, conditions)

      // The first half has changed its names. Their other versions would be cut into shards only to get a conflict.
      const changedNames = new Set(conditions.names && first.map(({ wanted }) => nameKey(wanted)))
      const { outdated, current = [] } = Object.groupBy(changes.slice(middle), ({ wanted }) =>
        changedNames.has(nameKey(wanted)) ? 'outdated' : 'current',
      )
      if (outdated !== undefined) yield { changes: outdated, revision: NO_REVISION, refusalOf: () => OUTDATED_NAME }
      yield* this.#logPins(current, conditions)
    }
  }

  /**
   * @param whole - all requests of some pins.
   * @param parts - some requests of other pins.
   * @param viewRevision - pins that have changed after it stay as they are.
   */
  async #remove(
    whole: readonly (readonly StoredRequest[])[],
    parts: readonly (readonly StoredRequest[])[],
    viewRevision: number,
  ): Promise<GroupResult<never>> {
    const { consensus } = this.#components
    const { actor, dryRun, signal } = this.#options
    if (dryRun === true) {
      const changes = [...whole, ...parts].flat().map((request) => toListedChange('-', request))
      return { recorded: changes.length, changed: changes.length, revision: NO_REVISION, refused: [], changes }
    }

    let count = 0
    let revision = viewRevision
    const unpin = async (removed: Parameters<Consensus['logUnpins']>[0], since: number): Promise<Written> => {
      const written = this.#readOutcome(await consensus.logUnpins(removed, { actor, signal, ifUnchangedSince: since }))
      revision = written.revision
      return written
    }

    const changedMeanwhile = new Set<string>()
    for (const round of roundsOf(parts)) {
      const left = round.filter(({ cid }) => !changedMeanwhile.has(cidKey(cid)))
      if (left.length === 0) break

      const { refusalOf } = await unpin(left.map(requestIdOf), revision)
      for (const request of left) {
        if (refusalOf(request) === undefined) count += 1
        else changedMeanwhile.add(cidKey(request.cid))
      }
    }

    if (whole.length > 0) {
      const cids = whole.map(([first]) => (first as StoredRequest).cid)
      const { refusalOf } = await unpin(cids, viewRevision)
      count += whole.flat().filter((request) => refusalOf(request) === undefined).length
    }
    return { recorded: count, changed: count, revision, refused: [] }
  }

  #readOutcome({ outcome, revision }: Committed<PinManyOutcome | RefusedOutcome>): Written {
    if (outcome.kind === 'refused') throw new RefusedError(outcome.reason)
    if (this.#options.unchangedSince !== undefined) this.#ownRevisions.add(revision)

    const refusals = new Map(outcome.refused.map(({ cid, ...refusal }) => [cidKey(cid), refusal]))
    return { revision, refusalOf: ({ cid }) => (refusals.size === 0 ? undefined : refusals.get(cidKey(cid))) }
  }
}

/** The result of one operation. */
interface Written {
  readonly revision: number
  /** Undefined: the request was not refused. */
  readonly refusalOf: (request: PinRequest) => { readonly code?: RefusalCode; readonly reason: string } | undefined
}

function publicFirst(a: Change<ListedPin>, b: Change<ListedPin>): number {
  const publishesAll = ({ visibility, mode }: PinRequest): boolean => visibility === 'public' && mode === 'recursive'
  return Number(publishesAll(b.wanted)) - Number(publishesAll(a.wanted))
}

interface WrittenLines<Request extends ListedPin> extends Written {
  readonly changes: readonly Change<Request>[]
}

/** Only the names of these requests, because a command has a limited size. */
function namesOf(requests: readonly PinRequest[], names: readonly NameUpdate[]): readonly NameUpdate[] {
  const keys = new Set(requests.map(nameKey))
  return names.filter((name) => keys.has(nameKey(name)))
}

function toListedChange(change: ListedChange['change'], { cid, name, owner }: PinRequest): ListedChange {
  return { change, cid, name, ...(owner ? { owner } : {}) }
}

/** Whether each line has a CID of its own, and needs no other pin or name. */
function isPlain({ taken, byCid }: Group<ListedPin>): boolean {
  return byCid.size === taken.length && taken.every((line) => !line.isNewest && !line.nameSettings && !line.successor)
}
