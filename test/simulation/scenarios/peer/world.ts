/**
 * The time and the connections of a scenario with whole peers. Time passes only during commands, and commands control
 * each connection.
 *
 * - One event runs at a time, in the order of their times. All promises settle before the next event.
 * - Events of a paused peer wait until the peer continues, and keep their order.
 */

interface Event {
  dueMs: number
  readonly order: number
  readonly owner: Owner | null
  readonly run: () => void
}

/** A peer whose events can be paused. */
export interface Owner {
  readonly pausedUntilMs: number
}

export interface Parcel {
  readonly text: string
  readonly arrive: () => void
  readonly lost: () => void
}

/** One direction between two peers. */
interface Connection {
  state: 'up' | 'cut' | 'held'
  readonly held: Parcel[]
}

/** The time that a message needs. */
const DELAY_MS = 1

export class World {
  nowMs = 0
  readonly #notes: string[] = []
  readonly #connections = new Map<string, Connection>()
  readonly #watched = new Set<string>()
  readonly #queue = new Set<Event>()
  #order = 0

  /** Adds a line to the output of the current command. */
  note(line: string): void {
    this.#notes.push(line)
  }

  /** Returns the new lines. Equal lines that follow each other become one line. */
  takeNotes(): readonly string[] {
    const lines: { readonly text: string; times: number }[] = []
    for (const text of this.#notes.splice(0)) {
      const last = lines.at(-1)
      if (last?.text === text) last.times += 1
      else lines.push({ text, times: 1 })
    }
    return lines.map(({ text, times }) => (times === 1 ? text : `${text} (${times} times)`))
  }

  at(delayMs: number, owner: Owner | null, run: () => void): () => void {
    const event: Event = { dueMs: this.nowMs + Math.max(0, delayMs), order: this.#order++, owner, run }
    this.#queue.add(event)
    return () => this.#queue.delete(event)
  }

  /** Lets time pass. Ends early and returns true when the condition is true. */
  async run(forMs: number, until: () => boolean = () => false): Promise<boolean> {
    const endMs = this.nowMs + forMs
    for (;;) {
      await new Promise((resolve) => setImmediate(resolve))
      if (until()) return true
      const next = this.#next()
      if (next === null || next.dueMs > endMs) {
        this.nowMs = endMs
        return false
      }
      this.nowMs = Math.max(this.nowMs, next.dueMs)
      const resumeMs = next.owner?.pausedUntilMs ?? 0
      if (resumeMs > this.nowMs) {
        next.dueMs = resumeMs
      } else {
        this.#queue.delete(next)
        next.run()
      }
    }
  }

  /** Finishes all work that needs no time. */
  async settle(): Promise<void> {
    for (let turn = 0; turn < 20; turn += 1) await new Promise((resolve) => setImmediate(resolve))
  }

  send(from: string, to: string, owner: Owner, parcel: Parcel): void {
    if (this.#watched.has(`${from}>${to}`)) this.note(`${from}>${to} ${parcel.text}`)
    const connection = this.#connection(from, to)
    if (connection.state === 'held') connection.held.push(parcel)
    else if (connection.state === 'cut') this.at(DELAY_MS, null, parcel.lost)
    else this.#carry(from, to, owner, parcel)
  }

  setConnection(from: string, to: string, state: Connection['state']): void {
    const connection = this.#connection(from, to)
    connection.state = state
    if (state !== 'held') this.let(from, to, Infinity, state === 'up')
  }

  /**
   * Delivers or loses waiting messages.
   *
   * @returns their number.
   */
  let(from: string, to: string, count: number, arrive: boolean): number {
    const parcels = this.#connection(from, to).held.splice(0, Math.min(count, this.#connection(from, to).held.length))
    for (const parcel of parcels) this.at(0, null, arrive ? parcel.arrive : parcel.lost)
    return parcels.length
  }

  watch(from: string, to: string, isWatched: boolean): void {
    if (isWatched) this.#watched.add(`${from}>${to}`)
    else this.#watched.delete(`${from}>${to}`)
  }

  describeConnections(): string {
    const lines: string[] = []
    for (const [name, { state, held }] of [...this.#connections].sort(([a], [b]) => (a < b ? -1 : 1))) {
      if (state !== 'up') lines.push(`${name} ${state}`, ...held.map(({ text }) => `  ${text}`))
    }
    return lines.length === 0 ? 'all connections are up' : lines.join('\n')
  }

  #carry(from: string, to: string, owner: Owner, parcel: Parcel): void {
    this.at(DELAY_MS, owner, () => {
      if (this.#connection(from, to).state === 'cut') parcel.lost()
      else parcel.arrive()
    })
  }

  #connection(from: string, to: string): Connection {
    const name = `${from}>${to}`
    let connection = this.#connections.get(name)
    if (connection === undefined) {
      connection = { state: 'up', held: [] }
      this.#connections.set(name, connection)
    }
    return connection
  }

  #next(): Event | null {
    let first: Event | null = null
    for (const event of this.#queue) {
      if (first === null || before(event, first)) first = event
    }
    return first
  }
}

function before(a: Event, b: Event): boolean {
  return a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.order < b.order)
}
