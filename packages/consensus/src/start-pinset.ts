import { type RunningNode, startNode, type StartOptions } from '@pinset/replica'

import { createPinsetMachine } from './machine/machine.ts'
import { PinsetConsensus, type PinsetConsensusComponents } from './pinset-consensus.ts'

/** The options of `startPinset`. */
export type StartPinsetOptions = StartOptions & Pick<PinsetConsensusComponents, 'admit' | 'allocate'>

/**
 * Starts one node of a replicated pinset, without IPFS and without HTTP. Promises and errors are those of
 * `startReplica`.
 *
 * @example
 *   const node = await startPinset({ directory, listen: ['/ip4/0.0.0.0/tcp/9096'], secret, mode: { kind: 'found' } })
 *   await node.replica.logPin({ ...DEFAULT_PIN_OPTIONS, cid })
 *   await node.stop()
 */
export async function startPinset(options: StartPinsetOptions): Promise<RunningNode<PinsetConsensus>> {
  const { admit, allocate } = options
  return await startNode(options, {
    machine: createPinsetMachine(),
    create: (components, init) => new PinsetConsensus({ ...components, admit, allocate }, init),
  })
}
