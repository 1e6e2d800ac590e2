/** Collects the effects until the host takes them. */
import type { AppendEntries, Message, Ready } from './types.ts'

type Mutable<T> = { -readonly [K in keyof T]: T[K] extends readonly (infer E)[] ? E[] : T[K] }
type Gathered = Omit<Ready, 'persist' | 'apply' | 'soft' | 'membership'>

export class Outbox {
  #gathered: Mutable<Gathered> = empty()
  #count = 0

  get isEmpty(): boolean {
    return this.#count === 0
  }

  send(message: Message): void {
    this.#count += 1
    this.#gathered.send.push(message)
  }

  /** Sends a message that only reports a commit. */
  notify(message: AppendEntries): void {
    this.send(message)
    this.#gathered.notices.push(message)
  }

  sendAfter(seq: number, message: Message): void {
    this.#count += 1
    this.#gathered.sendAfter.push({ seq, message })
  }

  accepted(item: Ready['accepted'][number]): void {
    this.#count += 1
    this.#gathered.accepted.push(item)
  }

  dropped(item: Ready['dropped'][number]): void {
    this.#count += 1
    this.#gathered.dropped.push(item)
  }

  read(item: Ready['reads'][number]): void {
    this.#count += 1
    this.#gathered.reads.push(item)
  }

  transferred(item: Ready['transferred'][number]): void {
    this.#count += 1
    this.#gathered.transferred.push(item)
  }

  load(item: Ready['loads'][number]): void {
    this.#count += 1
    this.#gathered.loads.push(item)
  }

  snapshotNeeded(item: Ready['snapshotsNeeded'][number]): void {
    this.#count += 1
    this.#gathered.snapshotsNeeded.push(item)
  }

  receive(item: NonNullable<Ready['receive']>): void {
    this.#count += 1
    this.#gathered.receive = item
  }

  restore(item: NonNullable<Ready['restore']>): void {
    this.#count += 1
    this.#gathered.restore = item
  }

  /** Do not send responses to the leader of an earlier term. */
  discardAcknowledgements(): void {
    const { sendAfter } = this.#gathered
    this.#gathered.sendAfter = sendAfter.filter(({ message }) => message.kind !== 'appendEntriesResponse')
  }

  /** Keeps only the responses to the host. The waiting messages and the requests to the host are dropped. */
  discard(): void {
    const { accepted, dropped, reads, transferred } = this.#gathered
    this.#gathered = { ...empty(), accepted, dropped, reads, transferred }
  }

  take(): Gathered {
    const gathered = this.#gathered
    this.#gathered = empty()
    this.#count = 0
    return gathered
  }
}

function empty(): Mutable<Gathered> {
  return {
    send: [],
    notices: [],
    sendAfter: [],
    accepted: [],
    dropped: [],
    reads: [],
    transferred: [],
    loads: [],
    snapshotsNeeded: [],
    receive: null,
    restore: null,
  }
}
