/** Reports the writes of the leader's leader tasks, such as expiry and repinning. These writes use the signal of the leadership, and no others do. */
import { PinsetConsensus } from '@pinset/consensus'
import type { Committed, PinOutcome, PinRequest, UnpinOutcome, WriteOptions } from '@pinset/interface'
import type { Term } from '@pinset/raft'
import type { CID } from 'multiformats/cid'

export interface LeaderTaskWrite {
  readonly kind: 'pin' | 'unpin'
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

  override logPin(request: PinRequest, options: WriteOptions = {}): Promise<Committed<PinOutcome>> {
    this.#note('pin', request.cid, options)
    return super.logPin(request, options)
  }

  override logUnpin(cid: CID, options: WriteOptions = {}): Promise<Committed<UnpinOutcome>> {
    this.#note('unpin', cid, options)
    return super.logUnpin(cid, options)
  }

  #note(kind: LeaderTaskWrite['kind'], cid: CID, { signal, ifModifiedIndex }: WriteOptions): void {
    const term = signal && this.#leaderships.get(signal)
    if (term !== undefined) this.#onLeaderTaskWrite({ kind, cid, ifModifiedIndex: ifModifiedIndex ?? null, term })
  }
}
