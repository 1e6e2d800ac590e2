/**
 * Reports updates and unpins. Those of leader tasks, such as expiry and repinning, use the signal of the leadership,
 * and no others do.
 */
import { PinsetConsensus } from '@pinset/consensus/internal'
import type { Consensus, PinManyOptions, PinAmendment, UnpinWriteOptions, WriteOptions } from '@pinset/interface'
import type { Term } from '@pinset/raft'
import type { CID } from 'multiformats/cid'

export interface WatchedWrite {
  readonly kind: 'update-many' | 'unpin'
  readonly cid: CID
  readonly ifModifiedIndex: number | null
  /** The term in which the leader task runs. Undefined: a user has asked. */
  readonly term: Term | undefined
}

export class WatchedConsensus extends PinsetConsensus {
  readonly #onWrite: (write: WatchedWrite) => void
  readonly #leaderships = new WeakMap<AbortSignal, Term>()

  constructor(
    components: ConstructorParameters<typeof PinsetConsensus>[0],
    init: ConstructorParameters<typeof PinsetConsensus>[1],
    onWrite: (write: WatchedWrite) => void,
  ) {
    super(components, init)
    this.#onWrite = onWrite
    this.whileLeading(async ({ term, signal }) => {
      this.#leaderships.set(signal, term)
    })
  }

  override logUpdates(
    updates: readonly PinAmendment[],
    options: PinManyOptions = {},
  ): ReturnType<Consensus['logUpdates']> {
    for (const { cid } of updates) {
      this.#note('update-many', cid, { ...options, ifModifiedIndex: options.ifUnchangedSince })
    }
    return super.logUpdates(updates, options)
  }

  override logUnpin(cid: CID, options: UnpinWriteOptions = {}): ReturnType<Consensus['logUnpin']> {
    this.#note('unpin', cid, options)
    return super.logUnpin(cid, options)
  }

  #note(kind: WatchedWrite['kind'], cid: CID, { signal, ifModifiedIndex }: WriteOptions): void {
    const term = signal && this.#leaderships.get(signal)
    this.#onWrite({ kind, cid, ifModifiedIndex: ifModifiedIndex ?? null, term })
  }
}
