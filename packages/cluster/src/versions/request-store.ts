/** Reads and rewrites single requests. */
import {
  type Committed,
  type Consensus,
  type IpfsContent,
  type Logger,
  NotFoundError,
  type PinOutcome,
  type PinRequest,
  type PinWriteOptions,
  RefusedError,
  type RequestWriteOptions,
  type StoredRequest,
} from '@pinset/interface'
import { cidOfRequestId, type FoundRequest, requestWithId } from '@pinset/model'

export interface VersionComponents {
  readonly consensus: Pick<
    Consensus,
    'defaultVisibility' | 'find' | 'logPin' | 'logUnpin' | 'state' | 'status' | 'time'
  >
  readonly ipfs: Pick<IpfsContent, 'open'>
  /** `Cluster.pin`, which checks the options before it writes. */
  readonly pin: (request: PinRequest, options: PinWriteOptions) => Promise<Committed<PinOutcome>>
  /** Whether a feature has made this version, content and options. The next version does not inherit from it. */
  readonly isGenerated: (version: StoredRequest) => boolean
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

/** A request after a write. */
interface Rewritten extends FoundRequest {
  readonly revision: number
}

/**
 * Replaces a request by `change(request)`, and starts again if somebody else was faster. It never brings a removed
 * request back.
 *
 * @returns undefined if the request is gone, or if `change` has returned undefined.
 * @throws {RefusedError}
 */
export async function rewriteRequest(
  components: Pick<VersionComponents, 'pin'> & { readonly consensus: Pick<Consensus, 'find'> },
  id: string,
  change: (request: StoredRequest) => PinRequest | undefined,
  options: RequestWriteOptions,
): Promise<Rewritten | undefined> {
  const { actor, signal } = options
  for (;;) {
    const found = await findRequest(components, id, options)
    const next = found && change(found.request)
    if (found === undefined || next === undefined) return undefined
    const { record } = found
    const { outcome, revision } = await components.pin(
      { ...next, pinUpdate: null },
      { actor, signal, ifModifiedIndex: record.modifiedIndex },
    )
    if (outcome.kind === 'refused') throw new RefusedError(`${next.cid.toString()} was not changed: ${outcome.reason}`)
    if (outcome.kind === 'pinned') {
      return { request: outcome.request, record: { ...record, pin: outcome.pin }, revision }
    }
  }
}

/**
 * Sets or removes the successor. This adds no data, so it skips the checks of `Cluster.pin`, and works on a disk that
 * is nearly full.
 */
export function setSuccessor(
  consensus: Pick<Consensus, 'find' | 'logPin'>,
  id: string,
  successor: string | undefined,
  options: RequestWriteOptions & { readonly onlyIf?: (request: StoredRequest) => boolean },
): Promise<Rewritten | undefined> {
  const change = (request: StoredRequest): PinRequest | undefined =>
    options.onlyIf?.(request) === false ? undefined : { ...request, successor }
  return rewriteRequest({ consensus, pin: (...write) => consensus.logPin(...write) }, id, change, options)
}
