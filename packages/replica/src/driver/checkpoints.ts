/** Digests of the state at fixed indexes, by which peers compare their states. */
import type { StateMeta } from '@pinset/interface'
import type { Index } from '@pinset/raft'

/** Peers compare their states at multiples of this index. */
export const CHECKPOINT_ENTRIES = 1024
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

/** Digests of this peer's state at the last checkpoints. */
export class Checkpoints {
  #kept: Checkpoint[] = []

  add({ appliedIndex, head, digest }: StateMeta): void {
    this.#kept.push({ index: appliedIndex, head, digest })
    if (this.#kept.length > MAX_KEPT) this.#kept.shift()
  }

  /** In ascending order. The last one is of the present state. */
  list({ appliedIndex, head, digest }: StateMeta): readonly Checkpoint[] {
    const newest = this.#kept.at(-1)?.index === appliedIndex ? [] : [{ index: appliedIndex, head, digest }]
    return [...this.#kept, ...newest]
  }
}
