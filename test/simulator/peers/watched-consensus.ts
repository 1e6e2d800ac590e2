/** Reports the writes of the leader's leader tasks, such as expiry and repinning. These writes use the signal of the leadership, and no others do. */
import { PinsetConsensus } from '@pinset/consensus'
import type { Consensus, PinManyOptions, PinUpdate, UnpinWriteOptions, WriteOptions } from '@pinset/interface'
import type { Term } from '@pinset/raft'
import type { CID } from 'multiformats/cid'

export interface LeaderTaskWrite {
  readonly kind: 'update-many' | 'unpin'
  readonly cid: CID
  readonly ifModifiedIndex: number | null
  /** The term in which the leader task runs. */
  readonly term: Term
}

export class WatchedConsensus extends PinsetConsensus {
  readonly #onLeaderTaskWrite: (write: LeaderTaskWrite) => void
  readonly #leaderships = new WeakMap<AbortSignal, Term>()

  constructor(
    components: ConstructorParameters<typeof PinsetConsensus>[0],
    init: ConstructorParameters<typeof PinsetConsensus>[1],
    onLeaderTaskWrite: (write: LeaderTaskWrite) => void,
  ) {
    super(components, init)
    this.#onLeaderTaskWrite = onLeaderTaskWrite
    this.whileLeading(async ({ term, signal }) => {
      this.#leaderships.set(signal, term)
    })
  }

  override logUpdates(
    updates: readonly PinUpdate[],
    options: PinManyOptions = {},
  ): ReturnType<Consensus['logUpdates']> {
    for (const { cid } of updates)
      this.#note('update-many', cid, { ...options, ifModifiedIndex: options.ifUnchangedSince })
    return super.logUpdates(updates, options)
  }

  override logUnpin(cid: CID, options: UnpinWriteOptions = {}): ReturnType<Consensus['logUnpin']> {
    this.#note('unpin', cid, options)
    return super.logUnpin(cid, options)
  }

  #note(kind: LeaderTaskWrite['kind'], cid: CID, { signal, ifModifiedIndex }: WriteOptions): void {
    const term = signal && this.#leaderships.get(signal)
    if (term !== undefined) this.#onLeaderTaskWrite({ kind, cid, ifModifiedIndex: ifModifiedIndex ?? null, term })
  }
}
