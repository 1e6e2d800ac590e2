/** Reads and rewrites single requests. */
import {
  type AbortOptions,
  type Committed,
  type Consensus,
  type DagReader,
  type GateOptions,
  type Logger,
  NotFoundError,
  type PinOutcome,
  type PinRequest,
  RefusedError,
  type RequestWriteOptions,
  type StoredRequest,
  type Written,
} from '@pinset/interface'
import { cidOfRequestId, type FoundRequest, requestWithId, retryOnConflict } from '@pinset/model'
import type { CID } from 'multiformats/cid'

interface RecordOptions extends GateOptions {
  /** The request exists with this expiry, which may have passed: a cluster on hold removes nothing. */
  readonly keepsExpiry?: boolean
}

export interface VersionComponents {
  readonly consensus: Pick<Consensus, 'find' | 'hasSettings' | 'logRename' | 'logSuccessor' | 'logUnpin' | 'state'>
  readonly content: { openStored(root: CID, options: AbortOptions): Promise<DagReader> }
  /** Checks the options of a request, and writes it to the log. */
  readonly record: (request: PinRequest, options: RecordOptions) => Promise<Committed<PinOutcome>>
  /** By `nameKey`: the last retention that runs or waits on this peer. */
  readonly retentions: Map<string, Promise<void>>
  readonly logger: Logger
}

/** By default, this also finds a request that another peer has just added. */
export async function findRequest(
  { consensus }: { readonly consensus: Pick<Consensus, 'find'> },
  id: string,
  { onlyOwner, signal }: RequestWriteOptions,
  consistency: 'local' | 'linearizable' = 'linearizable',
): Promise<FoundRequest | undefined> {
  const cid = cidOfRequestId(id)
  if (cid === null) return undefined
  const { records } = await consensus.find([cid], { consistency, signal })
  return requestWithId(records[0], id, onlyOwner)
}

export function noRequest(id: string): NotFoundError {
  return new NotFoundError(`there is no request ${id.slice(0, 300)}; it was removed, or belongs to another user`)
}

/** @throws {RefusedError} when `next` keeps less than the whole content. */
export function checkSuccessor(old: StoredRequest, next: PinRequest): void {
  const stays = `${old.cid.toString()} stays, because`
  if (next.mode === 'direct' && old.mode === 'recursive') {
    throw new RefusedError(
      `${stays} the cluster keeps only the first block of its successor; pin ${next.cid.toString()} recursively first`,
    )
  }
  if (next.isPartial) {
    throw new RefusedError(`${stays} its successor lacks some files; add the folder again when all files are readable`)
  }
}

interface SuccessorOptions extends RequestWriteOptions, Pick<PinRequest, 'causedByKeep'> {
  readonly onlyIf?: (request: StoredRequest) => boolean
}

/**
 * Sets or removes the successor. This adds no data, so it skips the checks of `record`, and works on a disk that is
 * nearly full. It never brings a removed request back.
 *
 * @returns undefined if the request is gone, or if `onlyIf` has returned false.
 * @throws {RefusedError} when the log refuses the change.
 */
export async function setSuccessor(
  consensus: Pick<Consensus, 'find' | 'logSuccessor'>,
  id: string,
  successor: string | undefined,
  options: SuccessorOptions,
): Promise<Written | undefined> {
  const { actor, causedByKeep, signal } = options
  return await retryOnConflict(async () => {
    const found = await findRequest({ consensus }, id, options)
    if (found === undefined || options.onlyIf?.(found.request) === false) return undefined

    const { cid } = found.request
    const writing = { actor, signal, ifModifiedIndex: found.record.modifiedIndex }
    const { outcome, revision } = await consensus.logSuccessor(id, { successor, causedByKeep }, writing)
    if (outcome.kind === 'refused') throw new RefusedError(`${cid.toString()} was not changed: ${outcome.reason}`)
    return outcome.kind === 'pinned' ? { revision } : 'conflict'
  })
}
