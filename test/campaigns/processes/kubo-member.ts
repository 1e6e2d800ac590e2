/** The Kubo of one peer in a content campaign: the faults of its disk, and the actions of its owner. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

import type { Random } from '../../simulation/simulator/random.ts'
import type { TestKubo } from '../../support/kubo/test-kubo.ts'
import type { SpawnedPeer } from '../../support/processes/spawned-cluster.ts'
import { type Round, shuffled } from './content-plan.ts'
import { listKuboFiles } from './stored-files.ts'

/** The peers that use a Kubo. */
export const kubos = new WeakMap<SpawnedPeer, KuboMember>()

export class KuboMember {
  readonly directory: string
  readonly #kubo: TestKubo
  readonly #ownerPins = new Set<string>()

  constructor(kubo: TestKubo) {
    this.#kubo = kubo
    this.directory = dirname(kubo.socket)
  }

  /** Kubo has no packs and no index. It loses block files instead, or its pins. */
  async damage({ fault, random }: Round): Promise<void> {
    const files = shuffled(random, listKuboFiles(this.directory))
    if (fault === 'rot') {
      for (const file of files.slice(0, 20)) writeFileSync(file, readFileSync(file).toReversed())
    } else if (fault === 'cut a pack' || fault === 'wipe the blocks of a running node') {
      for (const file of files.slice(0, fault === 'cut a pack' ? 20 : Infinity)) rmSync(file, { force: true })
    } else {
      await this.#kubo.stop('SIGKILL')
      const lost = [join(this.directory, 'datastore'), ...(fault === 'wipe the blocks' ? files : [])]
      for (const path of lost) rmSync(path, { recursive: true, force: true })
      this.#ownerPins.clear()
      await this.#kubo.resume()
    }
  }

  async killAndRestart(): Promise<void> {
    await this.#kubo.stop('SIGKILL')
    await this.#kubo.resume()
  }

  /** Kubo's own collection. It fails while Kubo is off, or a pin is damaged. */
  async collect(): Promise<void> {
    await this.#kubo.call('repo/gc?timeout=10s').catch(() => {})
  }

  /** The owner pins and unpins CIDs of the cluster that this Kubo stores, and collects garbage. */
  async actAsOwner(random: Random, cids: readonly string[]): Promise<void> {
    for (const cid of cids) {
      await this.#kubo.call(`pin/add?arg=${cid}&timeout=${random.chance(0.5) ? '2ms' : '10s'}`).catch(() => {})
      await this.#kubo.call(`pin/rm?arg=${cid}`).catch(() => {})
      this.#ownerPins.delete(cid)

      // A recursive pin would fill a small disk after the cluster has removed the folder.
      if (random.chance(0.5)) await this.#pin(cid, `pin/add?arg=${cid}&recursive=false`)
    }

    // There is no anchor if all pins have moved away while the peer was off. Their blocks may still be here.
    const [anchor] = await this.#kubo.findPins('pinset-')
    if (cids.length > 0 && anchor !== undefined) {
      // This pin gets the name of a pin of the cluster.
      const own = await this.#kubo.add(String(random.int(2 ** 30)), 'pin=false&cid-version=1')
      await this.#pin(own, `pin/update?arg=${anchor}&arg=${own}&unpin=false`)
    }
    await this.collect()
  }

  /** The pins of the owner that Kubo does not have any more. */
  async findLostPins(): Promise<string[]> {
    const lists = await Promise.all(['recursive', 'direct'].map((type) => this.#kubo.call(`pin/ls?type=${type}`)))
    return [...this.#ownerPins].filter((cid) => !lists.join().includes(cid))
  }

  /** The call may fail, because the cluster changes its pins meanwhile. */
  async #pin(cid: string, call: string): Promise<void> {
    await this.#kubo.call(`${call}&timeout=10s`).then(
      () => this.#ownerPins.add(cid),
      () => {},
    )
  }
}
