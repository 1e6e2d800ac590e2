/**
 * The pins without a name that this cluster has taken over on the Kubo of this peer. Kubo cannot rename a pin without removing it first, so this peer
 * keeps a list on its disk.
 *
 * - An entry counts only for one cluster and one Kubo, and only while the pin has no name.
 * - A CID is added only while the pinset has it. Otherwise the tracker would remove the pin at once.
 * - If the list is lost, the pins stay on the Kubo.
 */
import { type AbortOptions, type Consensus, type IpfsConnector, IpfsError } from '@pinset/interface'
import type { KeyValueEnvironment, KeyValueStore } from '@pinset/storage'
import { CID } from 'multiformats/cid'
import { createHash } from 'node:crypto'

import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import { openOrReplace } from './work-table.ts'

export interface AdoptedPinsComponents {
  readonly consensus: Pick<Consensus, 'find' | 'status'>
  readonly ipfs: Pick<IpfsConnector, 'namedPins'>
  readonly watch: Pick<IpfsWatch, 'health'>
  readonly environment: KeyValueEnvironment
}

const NAME = 'adopted'
const PREFIX_BYTES = 12
const PAGE_PINS = 256
const NO_VALUE = new Uint8Array(0)

export class AdoptedPins {
  readonly #components: AdoptedPinsComponents
  /** Null until the first adoption. Most peers never need this database. */
  #store: Promise<KeyValueStore> | null = null
  #isOpen = false

  constructor(components: AdoptedPinsComponents) {
    this.#components = components
  }

  async open(): Promise<void> {
    this.#isOpen = true
    if ((await this.#components.environment.list(NAME)) !== null) await this.#openStore()
  }

  async close(): Promise<void> {
    const store = this.#store
    this.#store = null
    this.#isOpen = false
    await (await store?.catch(() => undefined))?.close()
  }

  /**
   * Adopts the unnamed pins that are in the pinset at `minRevision` or later, with the same mode. The list is on disk afterwards.
   *
   * @returns the CIDs of these pins, also of those that were adopted before.
   */
  async adopt(cids: readonly CID[], options: AbortOptions & { readonly minRevision: number }): Promise<readonly CID[]> {
    const { consensus, ipfs } = this.#components
    const prefix = await this.#prefix()
    const [{ records }, pins] = await Promise.all([consensus.find(cids, options), ipfs.namedPins(cids, options)])
    const adopted = cids.filter((_, at) => pins[at]?.name === '' && pins[at].mode === records[at]?.pin.mode)
    if (adopted.length === 0) return []
    const puts = adopted.map((cid) => ({ kind: 'put' as const, key: keyOf(prefix, cid), value: NO_VALUE }))
    await (await this.#openStore()).batch(puts, { sync: true })
    return adopted
  }

  /** For each CID, whether the Kubo has an adopted pin. Forgets the pins that were removed or got a name. */
  async has(cids: readonly CID[], options: AbortOptions): Promise<readonly boolean[]> {
    if (this.#store === null) return cids.map(() => false)
    const [store, prefix] = await Promise.all([this.#store, this.#prefix()])
    const entries = await store.getMany(cids.map((cid) => keyOf(prefix, cid)))
    const listed = cids.filter((_, at) => entries[at] !== undefined)
    const pins = listed.length === 0 ? [] : await this.#components.ipfs.namedPins(listed, options)
    const gone = new Set(listed.filter((_, at) => pins[at]?.name !== ''))
    await this.forget([...gone])
    return cids.map((cid, at) => entries[at] !== undefined && !gone.has(cid))
  }

  /** Call this after the pins were removed. A later pin of these CIDs belongs to the user who makes it. */
  async forget(cids: readonly CID[]): Promise<void> {
    if (this.#store === null || cids.length === 0) return
    const [store, prefix] = await Promise.all([this.#store, this.#prefix()])
    const deletes = cids.map((cid) => ({ kind: 'delete' as const, key: keyOf(prefix, cid) }))
    await store.batch(deletes, { sync: false })
  }

  /** All adopted pins of the Kubo, in pages. */
  async *pages({ signal }: AbortOptions): AsyncGenerator<readonly CID[]> {
    if (this.#store === null) return
    const [store, prefix] = await Promise.all([this.#store, this.#prefix()])
    const lt = Buffer.concat([prefix, Uint8Array.of(0xff)])
    for await (const chunk of store.range({ gt: prefix, lt, chunkEntries: PAGE_PINS, signal })) {
      const cids = chunk.map(({ key }) => CID.decode(key.subarray(PREFIX_BYTES)))
      const areAdopted = await this.has(cids, { signal })
      yield cids.filter((_, at) => areAdopted[at])
    }
  }

  async #openStore(): Promise<KeyValueStore> {
    if (!this.#isOpen) throw new Error('this peer is starting or stopping')
    this.#store ??= openOrReplace(this.#components.environment, NAME).catch((error: unknown) => {
      this.#store = null
      throw error
    })
    return await this.#store
  }

  async #prefix(): Promise<Uint8Array> {
    const { consensus, watch } = this.#components
    const { identity, error } = await watch.health()
    if (identity === null) throw new IpfsError(error)
    return createHash('sha256')
      .update(`${consensus.status().clusterId}/${identity.id}`)
      .digest()
      .subarray(0, PREFIX_BYTES)
  }
}

function keyOf(prefix: Uint8Array, { bytes }: CID): Uint8Array {
  return Buffer.concat([prefix, bytes])
}
