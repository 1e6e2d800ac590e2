/** Sends single requests for new pins to a system, and remembers the acknowledged pins, so that it can check them. */
import { setTimeout as delay } from 'node:timers/promises'

import { carHeader, carSection } from '../../packages/dag/src/index.ts'
import { until } from '../../test/support/processes/spawned-cluster.ts'
import type { LoadProcess, Measured, Run, Work } from './load-process.ts'
import type { PinSystem } from './pin-systems.ts'
import { bytesOfNumber, cidOfNumber, type Content } from './pins.ts'

/** More than any system answers. A load ends early if it uses up its requests, and its figures are still right. */
const MOST_PER_SECOND = 20_000
const MAX_SECONDS = 600
const BLOCKS_PER_CAR = 2000

/** A load lasts for a time, or until a number of requests have their response. */
export type Load = { readonly callers: number; readonly via?: 'leader' | 'follower' } & Pick<Work, 'isPublic'> &
  ({ readonly seconds: number; readonly mostPerSecond?: number } | { readonly requests: number })

export class PinLoad {
  readonly #system: PinSystem
  readonly #generator: LoadProcess
  readonly #acknowledged: Readonly<Record<Content, string[]>> = { identity: [], absent: [], real: [] }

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

  /** Gives the leader's machine the blocks for so many real pins. */
  async store(pins: number): Promise<void> {
    const [leader] = await this.#system.machines()
    for (let first = 0; first < pins; first += BLOCKS_PER_CAR) {
      const numbers = Array.from({ length: Math.min(BLOCKS_PER_CAR, pins - first) }, (_, at) => first + at)
      const sections = numbers.flatMap((n) => carSection({ cid: cidOfNumber(n, 'real'), bytes: bytesOfNumber(n) }))
      await leader?.store?.(Buffer.concat([carHeader([cidOfNumber(first, 'real')]), ...sections]))
    }
  }

  /**
   * Sends real pins to the leader at a fixed rate. A slow response delays no later request.
   *
   * @param onResponse - gets the time of the request, as in `performance.now()`.
   * @throws if a request fails.
   */
  async stream(
    { pins, perSecond }: { readonly pins: number; readonly perSecond: number },
    onResponse?: (cid: string, number: number, sentMs: number) => Promise<void>,
  ): Promise<void> {
    const [leader] = await this.#system.machines()
    const first = this.#acknowledged.real.length

    const send = async (number: number): Promise<void> => {
      await delay((1000 * number) / perSecond)
      const cid = cidOfNumber(first + number, 'real').toString()
      const sentMs = performance.now()
      const response = await fetch(`http://127.0.0.1:${leader?.port}/pins/${cid}`, { method: 'POST' })
      const text = await response.text()
      if (!response.ok) throw new Error(`a pin has failed: ${text}`)

      this.#acknowledged.real.push(cid)
      await onResponse?.(cid, number, sentMs)
    }
    await Promise.all(Array.from({ length: pins }, (_, number) => send(number)))
  }

  /**
   * Reads the first `KNOWN` identity CIDs again and again.
   *
   * @throws if a request fails.
   */
  read(load: Load): Promise<Measured> {
    return this.#run({ kind: this.#system.api === 'etcd' ? 'etcd read' : 'read', content: 'identity' }, 0, load)
  }

  /** Resolves when all three IPFS nodes have pinned all identity CIDs and real pins. */
  async untilPinned(): Promise<void> {
    const cids = this.#acknowledged.identity.concat(this.#acknowledged.real)
    for (const machine of await this.#system.machines()) {
      await until('all content is pinned', () => machine.hasPinned(cids), {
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
      { work: { ...work, port, isPublic: load.isPublic }, callers: load.callers, first, ...size },
      machines.flatMap(({ pids }) => pids),
    )
    if (measured.errors > 0) throw new Error(`${measured.errors} requests have failed: ${measured.firstError}`)
    return measured
  }
}
