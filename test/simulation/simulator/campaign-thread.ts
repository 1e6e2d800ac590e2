/** A thread of a campaign. It runs one seed after the other and sends each result. */
import { parentPort } from 'node:worker_threads'

import { Ordinals } from './ordinals.ts'
import type { WorldName } from './run.ts'
import { summaryOf, summaryOfError, type RunSummary } from './tally.ts'
import { loadWorld } from './worlds.ts'

/** The form in which a task is sent between threads. */
export interface Task {
  readonly world: WorldName
  readonly seed: number
  readonly events: number
  readonly lasting?: boolean
  readonly without: readonly string[]
  readonly skip: string
}

export async function carryOut({ world, seed, events, lasting = false, without, skip }: Task): Promise<RunSummary> {
  try {
    const { run } = await loadWorld(world)
    return summaryOf(
      await run(seed, { events, lasting, without: new Set(without), skip: Ordinals.tryParse(skip) ?? Ordinals.none }),
    )
  } catch (error) {
    return summaryOfError(world, seed, error)
  }
}

const port = parentPort
if (port !== null) {
  // Run one task at a time, in the order in which they arrive.
  let before = Promise.resolve()
  port.on('message', (task: Task) => {
    before = before.then(async () => port.postMessage(await carryOut(task)))
  })
}
