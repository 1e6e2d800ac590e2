/**
 * Lets the process of the node use the upload limit of its parent. For each turn, the node prints a line with the
 * number of bytes. The parent responds with one byte when the node may send them.
 */
import type { RateLimit } from '@pinset/resources'
import type { Interface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'

/** The side of the node. */
export class ParentLimit implements RateLimit {
  readonly turnBytes: number
  readonly #output = Promise.withResolvers<Writable>()
  readonly #pending: (() => void)[] = []

  constructor(turnBytes: number) {
    this.turnBytes = turnBytes
  }

  /** Call this after the node has printed its first line. Earlier turns wait. */
  connect(input: Readable, output: Writable): void {
    input.on('data', ({ length }: Buffer) => {
      for (const resolve of this.#pending.splice(0, length)) resolve()
    })
    this.#output.resolve(output)
  }

  async acquire(bytes: number): Promise<void> {
    const output = await this.#output.promise
    output.write(`${bytes}\n`)
    await new Promise<void>((resolve) => this.#pending.push(resolve))
  }
}

/** The side of the parent. It ignores other output, which a library or a flag of Node.js may cause. */
export function grantTurns(limit: RateLimit, lines: Interface, output: Writable): void {
  lines.on('line', (line) => {
    const bytes = Number(line)
    if (bytes > 0 && bytes <= limit.turnBytes) void limit.acquire(bytes).then(() => output.write('\n'))
  })
}
