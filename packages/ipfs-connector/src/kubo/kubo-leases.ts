/**
 * The leases on a Kubo. They are pins, so they outlast this process, and somebody has to remove the abandoned ones.
 *
 * A lease that this connector does not use may belong to another peer on the same Kubo, or its roots may still wait for
 * their pins. So it stays for a while, and until the pins are reconciled.
 */
import type { Lease, Logger } from '@pinset/interface'
import { Conditions } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import type { KuboPins } from './kubo-pins.ts'

export class KuboLeases {
  readonly #pins: KuboPins
  readonly #logger: Logger
  readonly #abandonedMs: number
  /** The wrappers of the leases that are in use. */
  readonly #inUse = new Set<string>()
  /** The timers of the abandoned leases, by wrapper. */
  readonly #abandoned = new Map<string, NodeJS.Timeout>()
  readonly #conditions = new Conditions()
  #isReconciled = false

  constructor({ pins, logger }: { readonly pins: KuboPins; readonly logger: Logger }, abandonedMs: number) {
    this.#pins = pins
    this.#logger = logger
    this.#abandonedMs = abandonedMs
  }

  stop(): void {
    for (const timer of this.#abandoned.values()) clearTimeout(timer)
  }

  /** Returns the lease of a wrapper. Call this when the wrapper has its pin. */
  add(wrapper: CID, roots: readonly CID[]): Lease {
    const key = wrapper.toString()
    this.#inUse.add(key)
    clearTimeout(this.#abandoned.get(key))
    this.#abandoned.delete(key)

    const abandon = (): void => {
      this.#inUse.delete(key)
      this.found(wrapper)
    }
    const release = (): Promise<void> => this.#pins.remove(wrapper).then(() => void this.#inUse.delete(key), abandon)
    return { roots, release, abandon }
  }

  /** Removes a lease later, unless it is in use. If the removal fails, the next listing finds the lease again. */
  found(wrapper: CID): void {
    const key = wrapper.toString()
    if (this.#inUse.has(key) || this.#abandoned.has(key)) return

    const remove = async (): Promise<void> => {
      await this.#conditions.until(() => this.#isReconciled)
      if (this.#abandoned.delete(key)) await this.#pins.remove(wrapper)
    }
    const onError = (err: unknown): void => this.#logger.debug('Cannot remove the lease of an upload', { err })
    this.#abandoned.set(key, setTimeout(() => void remove().catch(onError), this.#abandonedMs).unref())
  }

  /** See `IpfsCopies.reconciled`. */
  allowRemovals(): void {
    this.#isReconciled = true
    this.#conditions.check()
  }

  /** Call this when the Kubo may have lost pins. */
  postponeRemovals(): void {
    this.#isReconciled = false
  }
}
