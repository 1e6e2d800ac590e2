/** Sends single requests for new pins to a system, and remembers the acknowledged pins, so that it can check them. */
import { until } from '../../test/end-to-end/harness.ts'
import type { LoadProcess, Measured, Run, Work } from './load-process.ts'
import type { PinSystem } from './pin-systems.ts'
import { cidOfNumber, type Content } from './pins.ts'

/** More than any system answers. A load ends early if it uses up its requests, and its figures are still right. */
const MOST_PER_SECOND = 20_000
const MAX_SECONDS = 600

/** A load lasts for a time, or until a number of requests have their response. */
export type Load = { readonly callers: number; readonly via?: 'leader' | 'follower' } & (
  | { readonly seconds: number; readonly mostPerSecond?: number }
  | { readonly requests: number }
)

export class PinLoad {
  readonly #system: PinSystem
  readonly #generator: LoadProcess
  readonly #acknowledged: Readonly<Record<Content, string[]>> = { identity: [], absent: [] }

  constructor(system: PinSystem, generator: LoadProcess) {
    this.#system = system
    this.#generator = generator
  }

  /** @throws if a request fails. */
  async write(content: Content, load: Load): Promise<Measured> {
    const cids = this.#acknowledged[content]
    const first = cids.length
    const measured = await this.#run({ kind: this.#system.api === 'etcd' ? 'etcd put' : 'pin', content }, first, load)
    // The requests are sent in order, and all have succeeded.
    for (let n = 0; n < measured.responded; n += 1) cids.push(cidOfNumber(first + n, content).toString())
    return measured
  }

  /**
   * Reads the first `KNOWN` identity CIDs again and again.
   *
   * @throws if a request fails.
   */
  read(load: Load): Promise<Measured> {
    return this.#run({ kind: this.#system.api === 'etcd' ? 'etcd read' : 'read', content: 'identity' }, 0, load)
  }

  /** Resolves when all three IPFS nodes have pinned all identity CIDs. */
  async untilPinned(): Promise<void> {
    for (const machine of await this.#system.machines()) {
      await until('all identity CIDs are pinned', () => machine.hasPinned(this.#acknowledged.identity), {
        timeoutMs: MAX_SECONDS * 1000,
        pauseMs: 50,
      })
    }
  }

  /**
   * @returns the number of acknowledged pins.
   * @throws if a machine does not list all of them.
   */
  async check(): Promise<number> {
    const cids = Object.values(this.#acknowledged).flat()
    for (const machine of await this.#system.machines()) {
      await until('a machine lists all acknowledged pins', async () => {
        const listed = await machine.listed()
        const missing = cids.filter((cid) => !listed.has(cid))
        if (missing.length > 0) throw new Error(`${missing.length} pins are missing, such as ${missing[0]}`)
        return true
      })
    }
    return cids.length
  }

  async #run(work: Omit<Work, 'port'>, first: number, load: Load): Promise<Measured> {
    const machines = await this.#system.machines()
    const port = machines[load.via === 'follower' ? 1 : 0]?.port ?? 0
    const size: Pick<Run, 'seconds' | 'requests'> =
      'seconds' in load
        ? { seconds: load.seconds, requests: load.seconds * (load.mostPerSecond ?? MOST_PER_SECOND) }
        : { seconds: MAX_SECONDS, requests: load.requests }
    const measured = await this.#generator.measure(
      { work: { ...work, port }, callers: load.callers, first, ...size },
      machines.flatMap(({ pids }) => pids),
    )
    if (measured.errors > 0) throw new Error(`${measured.errors} requests have failed: ${measured.firstError}`)
    return measured
  }
}
