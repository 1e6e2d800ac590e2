/** Runs a list of steps on a new pool. */
import assert from 'node:assert/strict'

import { describeError, type Run, type Taken } from '../run.ts'
import { ACTIONS, type Reason, REASONS, type Request } from './actions.ts'
import { checkCopies, findSafeVersions } from './checks.ts'
import { countCopies, describe } from './model.ts'
import { Pool } from './pool.ts'
import { DEFAULTS, type Kind, type Layout, type Step } from './steps.ts'

/** In real time. A busy machine must not cause a failure. */
const MAX_REQUEST_MS = 120_000

export async function runPoolSteps(steps: readonly Step[], layout: Layout, timeoutMs: number): Promise<Run<Step>> {
  await using pool = new Pool(layout, timeoutMs)
  const taken: Taken<Step>[] = []

  try {
    await pool.join(layout.megabytes)
    for (const step of steps) await takeStep(pool, step, taken)
    return { taken }
  } catch (error) {
    return { taken, ...describePool(pool), failure: describeError(error) }
  }
}

async function takeStep(pool: Pool, step: Step, taken: Taken<Step>[]): Promise<void> {
  const { model } = pool
  const choices = { ...DEFAULTS, ...step }
  const requests = await ACTIONS[step.kind](pool, choices)
  if (requests.length === 0) return

  const entry: Taken<Step> = { step, outcome: 'failed', fullShare: model.wantedBytes / pool.limitBytes }
  taken.push(entry)

  const safe = findSafeVersions(pool)
  const refusals = await Promise.all(requests.map((request) => sendAndRepeat(step.kind, request)))
  const accepted = requests.filter((_, at) => refusals[at] === undefined)
  entry.outcome = accepted.length > 0 ? 'accepted' : 'refused'

  await checkCopies(pool, choices.peer)
  for (const { check } of accepted) await check?.()
  entry.hasShards = model.versions.some((version) => pool.lineOf(version).sharded)

  const deleted = safe.find((version) => !model.removed.includes(version))
  if (accepted.length === 0 && deleted !== undefined) {
    assert.fail(`a refused request has deleted removed content: ${describe(deleted)}, after ${refusals[0] ?? ''}`)
  }
}

/** A refused upload leaves blocks behind. They must not make its repetition look smaller. */
async function sendAndRepeat(kind: Kind, request: Request): ReturnType<Request['send']> {
  const refusal = await send(kind, request)
  return refusal !== undefined && request.isUpload ? await send(kind, request) : refusal
}

/** Every request ends, and is refused only for a reason. */
async function send(kind: Kind, request: Request): ReturnType<Request['send']> {
  const late = Promise.withResolvers<void>()
  using _ = setTimeout(() => late.resolve(), MAX_REQUEST_MS)
  const refusal = await Promise.race([request.send(), late.promise.then(() => assert.fail(`${kind} does not end`))])

  if (refusal === undefined) return

  const reasons = Object.entries(request.mayRefuse ?? {}).flatMap(([reason, applies]) =>
    applies ? (reason as Reason) : [],
  )
  assert(reasons.length > 0, `${kind} must succeed: ${refusal}`)
  assert(
    reasons.some((reason) => REASONS[reason].test(refusal)),
    `${kind} fails for a wrong reason: ${refusal}`,
  )
  return refusal
}

function describePool({ model, disks, lines }: Pool): Pick<Run, 'disks' | 'pins'> {
  for (const disk of disks) disk.read()

  return {
    pins: model.versions.toReversed().map((version) => {
      const form = lines.get(version.cid)?.sharded ? ' in shards' : ''
      return `${describe(version)} has ${countCopies(version, disks)}${form}`
    }),
    disks: disks.map(
      ({ name, usedBytes, limitBytes, isWritable }) =>
        `${name} ${(usedBytes / 1e6).toFixed(2)} of ${limitBytes / 1e6} MB${isWritable ? '' : ' (read-only)'}`,
    ),
  }
}
