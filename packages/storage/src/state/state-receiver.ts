/**
 * A state that is being received from another peer, in a database of its own.
 *
 * `finish` writes the metadata at the end. Without metadata, a start never uses the database.
 */
import { type IndexKey, type Row, type StateMeta, type StateReceiver, StoppedError } from '@pinset/interface'
import { invariant } from '@pinset/raft'

import type { KeyValueStore } from '../key-value.ts'
import type { FinishedState } from '../log/log-batch.ts'
import { indexToOperations, metaToPut, rowToPut } from './state-records.ts'

type Phase =
  | { readonly kind: 'filling' }
  | { readonly kind: 'finishing' }
  | { readonly kind: 'finished'; readonly meta: StateMeta }
  /** The log is about to switch to this state, so it must not be deleted. */
  | { readonly kind: 'claimed'; readonly meta: StateMeta }
  | { readonly kind: 'adopted' }
  | { readonly kind: 'aborted' }

export class ReceivedState implements StateReceiver {
  readonly stateNumber: number
  readonly #store: KeyValueStore
  readonly #remove: () => Promise<void>
  #phase: Phase = { kind: 'filling' }
  #aborting: Promise<void> | null = null

  constructor(stateNumber: number, store: KeyValueStore, remove: () => Promise<void>) {
    this.stateNumber = stateNumber
    this.#store = store
    this.#remove = remove
  }

  /** Null until the state is complete. */
  get finished(): FinishedState | null {
    if (this.#phase.kind !== 'finished') return null

    const { meta } = this.#phase
    const { appliedIndex, appliedTerm } = meta
    const claim = (): void => {
      this.#phase = { kind: 'claimed', meta }
    }
    return { stateNumber: this.stateNumber, appliedIndex, appliedTerm, claim }
  }

  /** Whether the log has begun to switch to this state. */
  get isClaimed(): boolean {
    return this.#phase.kind === 'claimed'
  }

  async write(rows: readonly Row[], index: readonly IndexKey[] = []): Promise<void> {
    this.#mustFill()
    const operations = [...rows.map(rowToPut), ...indexToOperations({ puts: index, deletes: [] })]
    await this.#store.batch(operations, { sync: false })
  }

  async finish(meta: StateMeta): Promise<void> {
    this.#mustFill()
    const put = metaToPut(meta)
    this.#phase = { kind: 'finishing' }
    await this.#store.batch([put], { sync: true })

    // `abort` may have been called meanwhile.
    if (this.#phase.kind === 'finishing') this.#phase = { kind: 'finished', meta }
  }

  abort(): Promise<void> {
    if (this.#phase.kind === 'claimed' || this.#phase.kind === 'adopted') return Promise.resolve()

    this.#phase = { kind: 'aborted' }
    this.#aborting ??= this.#store.close().then(this.#remove)
    return this.#aborting
  }

  /** The log has switched to this state: return its open database. */
  adopt(): { readonly store: KeyValueStore; readonly meta: StateMeta } {
    invariant(
      this.#phase.kind === 'claimed',
      () => `the log can only switch to a complete state, not to one that is ${this.#phase.kind}`,
    )

    const { meta } = this.#phase
    this.#phase = { kind: 'adopted' }
    return { store: this.#store, meta }
  }

  /** The next start deletes the database. */
  async close(): Promise<void> {
    await (this.#aborting ?? this.#store.close())
  }

  #mustFill(): void {
    if (this.#phase.kind === 'aborted') throw new StoppedError('the transfer of this state was cancelled')
    invariant(this.#phase.kind === 'filling', () => `rows cannot be added to a state that is ${this.#phase.kind}`)
  }
}
