/**
 * Digests of the state, by which peers compare their states. Only the log decides where the checkpoints are, so busy
 * peers have common ones although they are never at the same index.
 */
import type { StateMeta } from '@pinset/interface'
import type { Index } from '@pinset/raft'

import type { DecodedEntry } from '../codec/entry-codec.ts'

/** Peers compare their states at multiples of this index. */
export const CHECKPOINT_ENTRIES = 1024
/** They also compare at the end of each period of this length, by the time in the log. */
export const CHECKPOINT_MS = 1000
/** This many checkpoints by index are kept, and as many by time. */
const MAX_KEPT = 16

/** Head of the hash chain and digest of the state, at one applied index. */
export interface Checkpoint {
  readonly index: Index
  /** 32 bytes. */
  readonly head: Uint8Array
  /** 32 bytes. */
  readonly digest: Uint8Array
}

/**
 * How many entries from `first` on may be applied in one step. No step crosses a checkpoint, so every peer knows its
 * digest there.
 */
export function entriesToCheckpoint(first: Index): number {
  return CHECKPOINT_ENTRIES - ((first - 1) % CHECKPOINT_ENTRIES)
}

/** Whether the state before this entry is a checkpoint. */
export function beginsPeriod({ content }: DecodedEntry<unknown>, committedTimeMs: number): boolean {
  if (content.kind === 'noop') return false
  const { timeMs } = content.kind === 'membership' ? content.cause : content
  return Math.floor(timeMs / CHECKPOINT_MS) !== Math.floor(committedTimeMs / CHECKPOINT_MS)
}

/** Digests of this peer's state at the last checkpoints. */
export class Checkpoints {
  #kept: Checkpoint[] = []

  add({ appliedIndex, head, digest }: StateMeta): void {
    if (appliedIndex <= (this.#kept.at(-1)?.index ?? 0)) return
    this.#kept.push({ index: appliedIndex, head, digest })

    const sameKind = this.#kept.filter(({ index }) => isMultiple(index) === isMultiple(appliedIndex))
    if (sameKind.length > MAX_KEPT) this.#kept = this.#kept.filter((each) => each !== sameKind[0])
  }

  /** In ascending order. The last one is of the present state. */
  list({ appliedIndex, head, digest }: StateMeta): readonly Checkpoint[] {
    const newest = this.#kept.at(-1)?.index === appliedIndex ? [] : [{ index: appliedIndex, head, digest }]
    return [...this.#kept, ...newest]
  }
}

function isMultiple(index: Index): boolean {
  return index % CHECKPOINT_ENTRIES === 0
}
