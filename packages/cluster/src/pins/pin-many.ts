/** Records a list of pins. Neighbours become one operation. A few operations run at the same time. */
import {
  type Committed,
  type Consensus,
  InvalidRequestError,
  type ListedChange,
  type ListedPin,
  type Pin,
  PIN_MANY_LIMITS,
  type PinListOptions,
  type PinManyOutcome,
  type PinManyProgress,
  type PinRequest,
  RefusedError,
  type RefusedOutcome,
} from '@pinset/interface'
import { countText, pinOptionsKey } from '@pinset/model'
import { setImmediate as nextTurn } from 'node:timers/promises'

import { cidKey } from '../cid-key.ts'
import { Group, groupsOf } from './pin-groups.ts'

/** While one operation is applied, the next ones are written and sent. */
const MAX_OPERATIONS_UNDER_WAY = 4
/** A list that replaces the pinset needs about 100 bytes of memory for each pin. */
const MAX_REPLACED = 5_000_000

/** The clock of the leader that gave a pin its date may be ahead of this peer's clock. */
const CLOCK_TOLERANCE_MS = 10_000
/** The date 0 would mean that the request has none. */
const OLDEST_DATE_MS = 1

interface ListOptions extends PinListOptions {
  /** When this peer began to read the list, in Unix milliseconds. */
  readonly startMs: number
}

type Writer = Pick<Consensus, 'find' | 'logPins' | 'logUnpins' | 'state' | 'status'>

type Refused<Request extends ListedPin> = PinManyProgress<Request>['refused']

/** The result of one operation. */
interface Reply<Request extends ListedPin> {
  readonly recorded: number
  readonly changed: number
  readonly revision: number
  readonly refused: Refused<Request>
  /** Only with `dryRun`. */
  readonly changes?: readonly ListedChange[]
  /** The error, if the whole operation has failed. */
  readonly failure?: unknown
}

interface UnderWay<Request extends ListedPin> {
  readonly cids: ReadonlyMap<string, unknown>
  /** Never rejects. */
  readonly response: Promise<Reply<Request>>
}

/** See `Cluster.pinMany`. */
export async function* pinMany<Request extends ListedPin>(
  consensus: Writer,
  requests: AsyncIterable<Request>,
  given: PinListOptions = {},
): AsyncGenerator<PinManyProgress<Request>, void> {
  const { replace = false, signal } = given
  let options: ListOptions = { ...given, startMs: Date.now() }
  const underWay: UnderWay<Request>[] = []
  const failures: unknown[] = []
  const listed = new Set<string>()
  let [recorded, changed, revision, refusals] = [0, 0, 0, 0]
  const report = ({ refused, changes, ...response }: Reply<Request>): PinManyProgress<Request> => {
    recorded += response.recorded
    changed += response.changed
    revision = Math.max(revision, response.revision)
    refusals += refused.length
    if ('failure' in response) failures.push(response.failure)
    return { recorded, changed, revision, refused, ...(changes === undefined ? {} : { changes }) }
  }
  const oldest = async (): Promise<PinManyProgress<Request>> =>
    report(await (underWay.shift() as UnderWay<Request>).response)
  try {
    // A peer that is behind may still have pins that were removed before this call.
    ;({ revision } = await consensus.find([], { consistency: 'linearizable', signal }))
    if (replace) options = { ...options, unchangedSince: given.unchangedSince ?? revision }
    for await (const group of groupsOf(replace ? firstOfEach(requests, listed) : requests)) {
      // Operations that run at the same time may be applied in any order. But if a CID is in the list twice, the last request must win.
      while (
        underWay.length >= MAX_OPERATIONS_UNDER_WAY ||
        underWay.some(({ cids }) => haveCommonKey(cids, group.pins))
      ) {
        yield await oldest()
      }
      if (failures.length > 0) break
      signal?.throwIfAborted()
      underWay.push({ cids: group.pins, response: record(consensus, group, options) })
      await nextTurn()
    }
  } catch (error) {
    failures.push(error)
  }
  while (underWay.length > 0) {
    const progress = await oldest()
    // If the whole list has failed, the caller gets only the error.
    if (progress.recorded > 0 || progress.refused.length > 0) yield progress
  }
  if (failures.length > 0) throw failures[0]
  if (!replace) return
  if (refusals > 0)
    throw new InvalidRequestError(
      `nothing was unpinned, because ${countText(refusals, 'pin')} of the list could not be recorded; see the reasons, then repeat the request`,
    )
  for await (const response of unpinOthers(consensus, listed, options)) yield report(response)
}

/** Puts the CIDs of the list into `listed`. */
async function* firstOfEach<Request extends ListedPin>(
  requests: AsyncIterable<Request>,
  listed: Set<string>,
): AsyncGenerator<Request, void> {
  for await (const request of requests) {
    const key = cidKey(request.cid)
    if (listed.has(key)) continue
    if (listed.size >= MAX_REPLACED)
      throw new InvalidRequestError(`the list has more than ${MAX_REPLACED} pins; import it without --replace`)
    listed.add(key)
    yield request
  }
}

/** Unpins what is not in the list, and was not changed after the revision `unchangedSince`. */
async function* unpinOthers(
  consensus: Writer,
  listed: ReadonlySet<string>,
  { actor, dryRun, signal, unchangedSince: ifUnchangedSince = 0 }: PinListOptions,
): AsyncGenerator<Reply<never>, void> {
  if (listed.size === 0) throw new InvalidRequestError('the list has no pins, so nothing was unpinned')
  const unpin = async (pins: readonly Pin[]): Promise<Reply<never>> => {
    if (dryRun === true) return preview(pins.length, [['-', pins]])
    const cids = pins.map(({ cid }) => cid)
    const { refused, revision } = accepted(await consensus.logUnpins(cids, { actor, signal, ifUnchangedSince }))
    const count = pins.length - refused.length
    return { recorded: count, changed: count, revision, refused: [] }
  }
  await using view = await consensus.state({ signal })
  let others: Pin[] = []
  for await (const { pin, modifiedIndex } of view.pins({ signal })) {
    if (modifiedIndex > ifUnchangedSince || listed.has(cidKey(pin.cid))) continue
    others.push(pin)
    if (others.length < PIN_MANY_LIMITS.maxPins) continue
    yield await unpin(others)
    others = []
  }
  if (others.length > 0) yield await unpin(others)
}

/** The response of a dry run. */
function preview(
  recorded: number,
  pins: readonly (readonly [ListedChange['change'], readonly PinRequest[]])[],
): Reply<never> {
  const changes = pins.flatMap(([change, each]) => each.map(({ cid, name }) => ({ change, cid, name })))
  return { recorded, changed: changes.length, revision: 0, refused: [], changes }
}

function haveCommonKey(a: ReadonlyMap<string, unknown>, b: ReadonlyMap<string, unknown>): boolean {
  for (const key of a.keys()) if (b.has(key)) return true
  return false
}

async function record<Request extends ListedPin>(
  consensus: Writer,
  group: Group<Request>,
  options: ListOptions,
): Promise<Reply<Request>> {
  const { pins, taken, refused } = group
  const nothing = { recorded: 0, changed: 0, revision: 0, refused }
  if (taken.length === 0) return nothing
  try {
    const { added, changed, revision: compared } = await compare(consensus, [...pins.values()], options)
    if (options.dryRun === true) {
      const changes = preview(taken.length, [
        ['+', added],
        ['~', changed],
      ])
      return { ...changes, refused }
    }
    const { unchangedSince } = options
    const written =
      unchangedSince === undefined
        ? [await write(consensus, [...added, ...changed], undefined, options)]
        : [await write(consensus, added, 0, options), await write(consensus, changed, unchangedSince, options)]
    const reasons = new Map(
      written.flatMap((operation) => operation.refused.map(({ cid, reason }) => [cidKey(cid), reason])),
    )
    const refusedNow = taken.flatMap((request) => {
      const reason = reasons.size === 0 ? undefined : reasons.get(cidKey(request.cid))
      return reason === undefined ? [] : [{ request, reason }]
    })
    return {
      recorded: taken.length - refusedNow.length,
      changed: added.length + changed.length - reasons.size,
      revision: Math.max(compared, ...written.map(({ revision }) => revision)),
      refused: [...refused, ...refusedNow],
    }
  } catch (error) {
    // A removed peer refuses everything, so the rest of the list would be useless.
    const isRefused = error instanceof RefusedError && consensus.status().relation === 'member'
    if (!isRefused && !(error instanceof InvalidRequestError)) return { ...nothing, failure: error }
    const reason = error.message
    if (taken.length === 1)
      return { ...nothing, refused: [...refused, ...taken.map((request) => ({ request, reason }))] }
    // Find the pins that are wrong, and record the others.
    const middle = Math.ceil(taken.length / 2)
    const halves = [taken.slice(0, middle), taken.slice(middle)]
    const responses: Reply<Request>[] = [{ ...nothing, refused }]
    for (const half of halves) responses.push(await record(consensus, Group.of(half), options))
    return responses.reduce(together)
  }
}

function together<Request extends ListedPin>(a: Reply<Request>, b: Reply<Request>): Reply<Request> {
  return {
    ...a,
    ...b,
    recorded: a.recorded + b.recorded,
    changed: a.changed + b.changed,
    revision: Math.max(a.revision, b.revision),
    refused: [...a.refused, ...b.refused],
  }
}

/**
 * Leaves out requests that would change nothing, so that a repeated list writes nothing. With `unchangedSince`, the log checks the others. If somebody has
 * removed a pin meanwhile, it is pinned again.
 */
async function compare(
  consensus: Writer,
  pins: readonly ListedPin[],
  { signal, startMs }: ListOptions,
): Promise<{
  readonly added: readonly PinRequest[]
  readonly changed: readonly PinRequest[]
  readonly revision: number
}> {
  const cids = pins.map(({ cid }) => cid)
  const { records, revision } = await consensus.find(cids, { signal })
  const { replication } = consensus.status()
  const added = pins
    .filter((_, at) => records[at] === undefined)
    .map((pin) => withPossibleDate(pin, undefined, startMs))
  const changed = pins.flatMap((pin, at) => {
    const record = records[at]
    if (record === undefined) return []
    if (pin.onlyIfAbsent === true && record.pin.mode === 'recursive' && record.pin.expireAtMs === null) return []
    const present = record.requests.findLast(({ owner, name }) => owner === (pin.owner ?? '') && name === pin.name)
    const keepsVisibility = pin.visibility === undefined || pin.staysPrivate === true
    const given = keepsVisibility && record.pin.visibility ? { ...pin, visibility: record.pin.visibility } : pin
    const wanted = withPossibleDate(given, present, startMs)
    const isSame =
      present !== undefined &&
      (wanted.createdMs ?? present.createdMs) === present.createdMs &&
      pinOptionsKey(wanted, replication) === pinOptionsKey(present, replication)
    return isSame && pin.pinUpdate === null ? [] : [wanted]
  })
  return { added, changed, revision }
}

/** A pin with a date in the future would stay the newest version, whatever is added later. All such pins of a list get the same date. */
function withPossibleDate(pin: PinRequest, present: PinRequest | undefined, startMs: number): PinRequest {
  const { createdMs } = pin
  if (createdMs === undefined) return pin
  const isFuture = createdMs > startMs + CLOCK_TOLERANCE_MS
  if (!isFuture && createdMs >= OLDEST_DATE_MS) return pin
  return { ...pin, createdMs: present?.createdMs ?? (isFuture ? startMs : OLDEST_DATE_MS) }
}

async function write(
  consensus: Writer,
  pins: readonly PinRequest[],
  ifUnchangedSince: number | undefined,
  { actor, signal }: PinListOptions,
): Promise<Written> {
  if (pins.length === 0) return { refused: [], revision: 0 }
  return accepted(await consensus.logPins(pins, { actor, signal, ifUnchangedSince }))
}

interface Written {
  readonly refused: PinManyOutcome['refused']
  readonly revision: number
}

function accepted({ outcome, revision }: Committed<PinManyOutcome | RefusedOutcome>): Written {
  if (outcome.kind === 'refused') throw new RefusedError(outcome.reason)
  return { refused: outcome.refused, revision }
}
