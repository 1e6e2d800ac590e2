/**
 * The rules for a CID that its owner pins again. They hold for every API.
 *
 * - A request without replication factors keeps the copies that the owner has.
 * - The CID that was pinned last under a name is the newest version of this name.
 */
import {
  type Committed,
  type Consensus,
  type IndexedRequest,
  NoLeaderError,
  type PinOutcome,
  type PinRecord,
  type PinRequest,
  type PinWriteOptions,
  type ReadOptions,
  type StoredRequest,
} from '@pinset/interface'
import { newestRequest, ownedBy, requestIdOf } from '@pinset/model'

type Log = Pick<Consensus, 'find' | 'logPin' | 'logUnpin' | 'state'>

/** What the pinset has for a request. */
interface Present {
  readonly record?: PinRecord | undefined
  /** The newest request with the same CID, owner and name. */
  readonly same?: StoredRequest | undefined
  /** The newest version of the name. It is read only if the request would replace `same`. */
  readonly newest?: { readonly request: IndexedRequest; readonly revision: number }
}

/**
 * Like `Consensus.logPin`. The first attempt trusts the pinset of this peer, and has a condition in case this peer is
 * behind.
 *
 * @param isUnknown - the CID is probably new. Then nothing is read before the first attempt.
 */
export async function logPinAgain(
  log: Log,
  request: PinRequest,
  options: PinWriteOptions,
  isUnknown: boolean,
): Promise<Committed<PinOutcome>> {
  const { signal } = options
  if (hasFactors(request) && !mayReplace(request, options)) return await log.logPin(request, options)
  // A write can have only one condition, and an idempotency key would store a conflict as its result. So read the
  // newest state first.
  if ((options.idempotencyKey ?? options.ifModifiedIndex ?? options.ifNameUnchangedSince) !== undefined) {
    return await readAndWrite(log, request, options, { consistency: 'linearizable', signal })
  }
  const known: Present = isUnknown ? {} : await read(log, request, options, { signal })
  const ifModifiedIndex = known.record?.modifiedIndex ?? 0
  const first = await (known.record === undefined
    ? log.logPin(request, { ...options, ifModifiedIndex })
    : write(log, request, known, { ...options, ifModifiedIndex, ifNameUnchangedSince: known.newest?.revision }))
  if (first.outcome.kind !== 'conflict') return first
  return await readAndWrite(log, request, options, { minRevision: first.revision, signal })
}

/**
 * A request without replication factors gets those of `same`, or else those of all requests of its owner for this CID.
 */
export function withPresentCopies<Request extends PinRequest>(request: Request, { record, same }: Present): Request {
  const present = hasFactors(request) ? undefined : (same ?? ownedBy(record, request.owner ?? '')?.pin)
  if (present === undefined) return request
  const { replicationFactorMin, replicationFactorMax } = present
  const { userAllocations } = request.userAllocations.length > 0 ? request : present
  return { ...request, replicationFactorMin, replicationFactorMax, userAllocations }
}

/** Throws the error of a read that comes before a write. */
export function explainNoLeader(cause: unknown): never {
  if (!(cause instanceof NoLeaderError)) throw cause
  const why = cause.message.replace('no leader confirmed the read', 'the write found no leader')
  throw new NoLeaderError(`${why}; nothing has changed, so you can repeat it`, { cause })
}

function hasFactors({ replicationFactorMin, replicationFactorMax }: PinRequest): boolean {
  return replicationFactorMin !== 0 || replicationFactorMax !== 0
}

/** Whether the request would replace a version with its CID, and keep the date of this version. */
function mayReplace({ name, createdMs }: PinRequest, { isNew = false }: PinWriteOptions): boolean {
  return name !== '' && !createdMs && !isNew
}

async function readAndWrite(
  log: Log,
  request: PinRequest,
  options: PinWriteOptions,
  reading: ReadOptions,
): Promise<Committed<PinOutcome>> {
  return await write(log, request, await read(log, request, options, reading), options)
}

async function read(log: Log, request: PinRequest, options: PinWriteOptions, reading: ReadOptions): Promise<Present> {
  const { cid, owner = '', name } = request
  const { signal } = reading
  const [record] = (await log.find([cid], reading).catch(explainNoLeader)).records
  const same = newestRequest(record, (each) => each.owner === owner && each.name === name)
  if (same === undefined || !mayReplace(request, options)) return { record, same }
  await using view = await log.state({ signal })
  for await (const newest of view.requests({ by: 'name', owner, name }, { signal })) {
    return { record, same, newest: { request: newest, revision: view.revision } }
  }
  return { record, same }
}

async function write(
  log: Log,
  given: PinRequest,
  present: Present,
  options: PinWriteOptions,
): Promise<Committed<PinOutcome>> {
  const request = withPresentCopies(given, present)
  const writing = options.idempotencyKey === undefined ? options : { original: given, ...options }
  const { same, newest } = present
  // The log refuses to make a recursive request direct.
  const isRefused = given.mode === 'direct' && same?.mode === 'recursive'
  if (same === undefined || newest === undefined || newest.request.cid.equals(given.cid) || isRefused) {
    return await log.logPin(request, writing)
  }
  // The date of a request never changes, so an old version becomes the newest one as a new request.
  const { visibility = same.visibility } = request
  const createdMs = newest.request.createdMs + 1
  const renewed = { ...request, visibility, createdMs, version: 0, successor: undefined, isPartial: same.isPartial }
  const written = await log.logPin(renewed, { ...writing, isNew: true })
  // A version with a number stays. Others move, because clients of IPFS Cluster may pin all CIDs of a name every day.
  if (written.outcome.kind === 'pinned' && same.version === 0) {
    const removal = { requestId: requestIdOf(same), ifRequestExists: requestIdOf(written.outcome.request) }
    // The pin is committed. After a failure, the name only has one more old version.
    await log.logUnpin(given.cid, { ...removal, actor: options.actor, signal: options.signal }).catch(() => {})
  }
  return written
}
