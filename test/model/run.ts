/** Runs a list of steps on new clusters. */
import { AssertionError } from 'node:assert'
import assert from 'node:assert/strict'
import { inspect } from 'node:util'

import type { Action, Plan, Reasons } from './actions/action.ts'
import * as names from './actions/names.ts'
import * as operation from './actions/operation.ts'
import * as removals from './actions/removals.ts'
import { repeat } from './actions/repetition.ts'
import * as sharing from './actions/sharing.ts'
import * as versions from './actions/versions.ts'
import { checkPins, checkReads, checkStore, describeReads, READS } from './checks.ts'
import { DISK_BYTES } from './contents.ts'
import { checkFollower } from './follower-checks.ts'
import { describe } from './model.ts'
import { describeResponse, isSuccess, RealCluster } from './real-cluster.ts'
import { DEFAULTS, type Kind, type Step } from './steps.ts'
import { World } from './world.ts'

const ACTIONS: Readonly<Record<Kind, Action>> = { ...versions, ...names, ...removals, ...sharing, ...operation, repeat }
const STEPS_PER_TURN = 3
const NO_ROOM_AT_LEADER = /in all, and the peers can take|all peers are full|it has room for/u

export interface RunOptions {
  readonly peers: number
  /** The real time that background work may take. */
  readonly timeoutMs: number
}

export interface Taken {
  readonly step: Step
  outcome: 'accepted' | 'refused' | 'failed'
  /** A pin was sharded after this step. */
  hasShards?: boolean
}

export interface Run {
  /** Without the steps that had nothing to act on. */
  readonly taken: readonly Taken[]
  /** The broken promise. Details follow after a colon. */
  readonly failure?: string
  /** The pins of both clusters at the failure. */
  readonly pins?: readonly string[]
}

export async function runSteps(steps: readonly Step[], { peers, timeoutMs }: RunOptions): Promise<Run> {
  const disks = DISK_BYTES.slice(0, peers).map((bytes) => ({ 'ipfs.storageMax': `${bytes}B` }))
  await using world = new World(await RealCluster.start(disks), timeoutMs)
  const taken: Taken[] = []

  try {
    for (const step of steps) await takeStep(world, step, taken)
    await checkReads(world, READS)
    await checkFollower(world)
    return { taken }
  } catch (error) {
    const pins = [...world.home.listed, ...(world.friend?.listed ?? [])].map(({ pin }) => describe(pin))
    return { taken, pins, failure: error instanceof AssertionError ? error.message : inspect(error) }
  }
}

async function takeStep(world: World, step: Step, taken: Taken[]): Promise<void> {
  const { home, model } = world
  const choices = { ...DEFAULTS, ...step }
  const plan = ACTIONS[step.kind](world, choices)
  if (plan === undefined) return

  const before = describeReads(model)
  const entry: Taken = { step, outcome: 'failed' }
  taken.push(entry)

  entry.outcome = await carryOut(world, step.kind, plan)

  // Another peer may get the checks, and then the next step.
  home.turnTo(choices.peer)
  await checkPins(world)
  await checkStore(world)
  entry.hasShards = model.pins.some(({ isSharded }) => isSharded)

  // Reads cost most of the time. So they follow each change, and otherwise take turns.
  const turn = taken.length / STEPS_PER_TURN
  const after = describeReads(model)
  await checkReads(
    world,
    READS.filter((_, at) => after[at] !== before[at] || at === turn % READS.length),
  )
}

async function carryOut(world: World, kind: Kind, plan: Plan): Promise<Taken['outcome']> {
  const forbidden = findReason(plan.mustRefuse)
  const reason = forbidden ?? findReason(plan.mayRefuse)
  let response = await plan.send()

  // After a removal or a jump of the clock, the leader knows the room only some seconds later.
  await world.eventually(async (attempt) => {
    if (attempt > 0) response = await plan.send()
    if (!response || isSuccess(response) || reason !== undefined) return

    const refusal = describeResponse(response)
    const lacksRoom = NO_ROOM_AT_LEADER.test(refusal) || (response.status === 507 && world.home.peers.length > 1)
    assert(!lacksRoom, `${kind} must find room: ${refusal}`)
  })

  if (response && !isSuccess(response)) {
    const isExplained = response.status !== 500 || kind.endsWith('ByProxy')
    assert(isExplained && reason, `${kind} must succeed: ${describeResponse(response)}`)
    return 'refused'
  }

  assert(forbidden === undefined, `${kind} must be refused, because ${forbidden}`)
  await plan.onSuccess?.(response)
  return 'accepted'
}

function findReason(reasons: Reasons = {}): string | undefined {
  return Object.keys(reasons).find((reason) => reasons[reason])
}
