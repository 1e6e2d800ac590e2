/** Stops a node whose disk has failed (P10), or has lost entries that the node had confirmed (P18). */
import { endHandover } from './roles.ts'
import { drop, type Core } from './state.ts'
import { askSuccessor } from './transfer.ts'
import type { Message } from './types.ts'

/**
 * Nothing more is written, sent or applied. Only a leader sends one last message: it asks the voter with the most
 * entries to take over.
 */
export function halt(core: Core, reason: string): void {
  const { role } = core
  let lastMessage: Message | null = null
  let reads: readonly number[] = []
  if (role.role === 'leader') {
    lastMessage = askSuccessor(core, role)
    reads = role.reads.drain()
    if (role.transfer !== null) core.outbox.transferred({ context: role.transfer.context, leader: null })
  }
  endHandover(core, null)

  core.role = { role: 'halted', reason }
  core.outbox.discard()
  core.persistence.discard()
  core.receipt = null

  // This comes after `discard`, which would drop the last message too.
  for (const context of reads) drop(core, context, 'halted', 'this node has halted before a quorum confirmed the read')
  if (lastMessage !== null) core.outbox.send(lastMessage)
}
