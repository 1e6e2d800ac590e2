/** Lets the members of a plan protect content until its pin. */
import { IncompleteDagError, type PeerId, type StoredContent } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import type { Plan, PlannedUnit } from '../calls.ts'
import type { PoolContext } from '../context.ts'
import type { UploadOptions } from '../members/pool-members.ts'

/** Repeats `place` whenever a further member has failed. Its next plan leaves this member out. */
export async function avoidFailures<Result>(
  { members }: Pick<PoolContext, 'members'>,
  { uploadId }: UploadOptions,
  place: () => Promise<Result>,
): Promise<Result> {
  const failed = members.plans.failedMembers(uploadId)
  for (;;) {
    const failures = failed.size
    try {
      return await place()
    } catch (err) {
      if (failed.size === failures) throw err
    }
  }
}

export async function followWholePlan(
  context: Pick<PoolContext, 'content' | 'members'>,
  unit: PlannedUnit,
  plan: Plan,
  options: UploadOptions,
): Promise<StoredContent> {
  const stored = await keepWhole(context, unit.cid, orderHolders(context, unit, plan), options)
  return plan.peers[0] === undefined ? stored : { ...stored, holders: plan.peers[0], isPlanned: true }
}

/** The first holder gathers what it lacks. */
export async function keepWhole(
  { members }: Pick<PoolContext, 'members'>,
  root: CID,
  holders: readonly PeerId[],
  options: UploadOptions,
): Promise<StoredContent> {
  const [holder = members.self] = holders
  await members.protect(holder, [root], [], options)

  const [whole] = await members.locate([root], options)
  if (whole === undefined) throw new IncompleteDagError('the peer that has the content no longer responds; try again')
  return { bytes: whole.bytes, holders, holder }
}

/** The members that could protect the unit until its pin. The first one has to gather the fewest bytes. */
export function orderHolders(
  { content, members }: Pick<PoolContext, 'content' | 'members'>,
  { related, parts }: PlannedUnit,
  plan: Plan,
  at = 0,
): readonly PeerId[] {
  const planned = plan.peers[at] ?? []
  const reachable = new Set([members.self, ...content.listReachable()])
  const storedOn = (peerId: PeerId): number => parts.find((each) => each.peerId === peerId)?.storedBytes ?? 0
  const gathering = planned.filter((peerId) => reachable.has(peerId)).sort((a, b) => storedOn(b) - storedOn(a))

  const ordered = new Set([...planned.filter((peerId) => related.includes(peerId)), ...related, ...gathering])
  return [...ordered].filter((peerId) => plan.writers.includes(peerId))
}
