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

interface RunOptions {
  readonly peers: number
  /** The real time that background work may take. */
  readonly timeoutMs: number
}

export interface AnyStep {
  readonly kind: string
}

export interface Taken<Given = AnyStep> {
  readonly step: Given
  outcome: 'accepted' | 'refused' | 'failed'
  /** A pin was sharded after this step. */
  hasShards?: boolean
  /** The share of a pool that the wanted copies needed before this step. */
  readonly fullShare?: number
}

export interface Run<Given = AnyStep> {
  /** Without the steps that had nothing to act on. */
  readonly taken: readonly Taken<Given>[]
  /** The broken promise. Details follow after a colon. */
  readonly failure?: string
  /** The pins of both clusters at the failure. */
  readonly pins?: readonly string[]
  /** The disks of a pool at the failure. */
  readonly disks?: readonly string[]
}

export async function runSteps(steps: readonly Step[], { peers, timeoutMs }: RunOptions): Promise<Run<Step>> {
  const disks = DISK_BYTES.slice(0, peers).map((bytes) => ({ 'ipfs.storageMax': `${bytes}B` }))
  await using world = new World(await RealCluster.start(disks), timeoutMs)
  const taken: Taken<Step>[] = []

  try {
    for (const step of steps) await takeStep(world, step, taken)
    await checkReads(world, READS)
    await checkFollower(world)
    return { taken }
  } catch (error) {
    const pins = [...world.home.listed, ...(world.friend?.listed ?? [])].map(({ pin }) => describe(pin))
    return { taken, pins, failure: describeError(error) }
  }
}

async function takeStep(world: World, step: Step, taken: Taken<Step>[]): Promise<void> {
  const { home, model } = world
  const choices = { ...DEFAULTS, ...step }
  const plan = ACTIONS[step.kind](world, choices)
  if (plan === undefined) return

  const before = describeReads(model)
  const entry: Taken<Step> = { step, outcome: 'failed' }
  taken.push(entry)

  entry.outcome = await carryOut(step.kind, plan)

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

async function carryOut(kind: Kind, plan: Plan): Promise<Taken['outcome']> {
  const forbidden = findReason(plan.mustRefuse)
  const reason = forbidden ?? findReason(plan.mayRefuse)
  const response = await plan.send()

  if (response && !isSuccess(response)) {
    const isExplained = response.status !== 500 || kind.endsWith('ByProxy')
    assert(isExplained && reason, `${kind} must succeed: ${describeResponse(response)}`)
    return 'refused'
  }

  assert(forbidden === undefined, `${kind} must be refused, because ${forbidden}`)
  await plan.onSuccess?.(response)
  return 'accepted'
}

export function describeError(error: unknown): string {
  return error instanceof AssertionError ? error.message : inspect(error)
}

function findReason(reasons: Reasons = {}): string | undefined {
  return Object.keys(reasons).find((reason) => reasons[reason])
}
