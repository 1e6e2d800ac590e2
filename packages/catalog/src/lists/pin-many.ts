/** Records a list of requests. Neighbours become one operation. A few operations run at the same time. */
import { InvalidRequestError, type ListedPin, type PinListOptions, type PinManyProgress } from '@pinset/interface'
import { countText } from '@pinset/model'
import { pause } from '@pinset/resources'

import { NO_ADOPTION, sumOfReports } from './adoption.ts'
import { type GroupResult, type ListConsensus, ListWriter, type ListWriterComponents } from './list-writer.ts'
import { groupsOf } from './pin-groups.ts'
import { Replacement } from './replacement.ts'

/** While one operation is applied, the next ones are written and sent. */
const MAX_OPERATIONS_UNDER_WAY = 4

interface UnderWay<Request extends ListedPin> {
  readonly cids: ReadonlyMap<string, unknown>
  /** Never rejects. */
  readonly result: Promise<GroupResult<Request>>
}

/**
 * See `Cluster.pinMany`.
 *
 * @param adoption - takes over the pins of the IPFS nodes.
 */
export async function* pinMany<Request extends ListedPin>(
  consensus: ListConsensus,
  requests: AsyncIterable<Request>,
  options: PinListOptions = {},
  adoption?: ListWriterComponents['adoption'],
): AsyncGenerator<PinManyProgress<Request>, void> {
  const { replace = false, onlyOwner, signal } = options
  let revision = await (replace ? consensus.waitForSync({ signal }) : consensus.waitForRevision(0, { signal }))
  const unchangedSince = options.unchangedSince ?? (replace ? revision : undefined)
  const replacement = replace ? new Replacement(unchangedSince ?? revision, onlyOwner) : undefined
  const writer = new ListWriter<Request>({ consensus, adoption, replacement }, { ...options, unchangedSince })

  const underWay: UnderWay<Request>[] = []
  const sharded: Request[] = []
  const failures: unknown[] = []
  let recorded = 0
  let changed = 0
  let refusals = 0
  let adopted = NO_ADOPTION

  const report = ({ refused, changes, accepted = [], ...result }: GroupResult<Request>): PinManyProgress<Request> => {
    recorded += result.recorded
    changed += result.changed
    // The next call must not overwrite what has changed during a dry run.
    if (options.dryRun !== true) revision = Math.max(revision, result.revision)
    refusals += refused.length
    if (result.adoption !== undefined) adopted = sumOfReports(adopted, result.adoption)
    if ('failure' in result) failures.push(result.failure)
    if (adoption !== undefined) sharded.push(...accepted.filter(({ shardIndex }) => shardIndex !== undefined))

    const pins = options.cids === true && accepted.map(({ cid, mode }) => ({ cid, mode }))
    const optional = { ...(changes && { changes }), ...(pins && { pins }), ...(adoption && { adoption: adopted }) }
    return { recorded, changed, revision, refused, ...optional }
  }

  /** Reports the oldest operations while the condition holds. */
  async function* waitWhile(condition: () => boolean): AsyncGenerator<PinManyProgress<Request>, void> {
    while (condition()) {
      const progress = report(await (underWay.shift() as UnderWay<Request>).result)
      // If the whole list has failed, the caller gets only the error.
      if (progress.recorded + progress.refused.length > 0) yield progress
    }
  }

  try {
    for await (const group of groupsOf(replacement?.read(requests) ?? requests)) {
      // Operations that run at the same time may be applied in any order. But the requests for one CID must keep their
      // order, and a successor must exist.
      const hasSuccessors = group.taken[0]?.successor !== undefined
      const isBefore = ({ cids }: UnderWay<Request>): boolean => hasSuccessors || haveCommonKey(cids, group.byCid)
      yield* waitWhile(() => underWay.length >= MAX_OPERATIONS_UNDER_WAY || underWay.some(isBefore))
      if (failures.length > 0) break

      signal?.throwIfAborted()
      underWay.push({ cids: group.byCid, result: writer.record(group) })
      await pause()
    }
  } catch (error) {
    failures.push(error)
  }

  yield* waitWhile(() => underWay.length > 0)
  if (failures.length > 0) throw failures[0]

  for (const whole of sharded) {
    for await (const result of writer.adoptShards(whole)) yield report(result)
  }

  if (replacement === undefined) return
  if (refusals > 0) {
    throw new InvalidRequestError(
      `nothing was unpinned, because ${countText(refusals, 'pin')} of the list could not be recorded; see the reasons, then repeat the request`,
    )
  }
  if (replacement.isEmpty) throw new InvalidRequestError('the list has no pins, so nothing was unpinned')
  for await (const result of writer.removeOthers(replacement)) yield report(result)
}

function haveCommonKey(a: ReadonlyMap<string, unknown>, b: ReadonlyMap<string, unknown>): boolean {
  for (const key of a.keys()) {
    if (b.has(key)) return true
  }
  return false
}
