/**
 * Compares the disks and the responses of peers with what the cluster has acknowledged. The files come from the packs,
 * not from Pinset.
 */
import { join } from 'node:path'

import type { SpawnedPeer } from '../../support/processes/spawned-cluster.ts'
import { call, type Item, type Load, type PinStatus, serves } from './power-load.ts'
import { StoredFiles } from './stored-files.ts'

/** A compaction can move a block while the judge reads, so a finding has to repeat. */
const READS = 3

/** A promise is broken. Waiting does not help. */
export class Violation extends Error {}

export class Judge {
  readonly #peers: readonly SpawnedPeer[]
  readonly #load: Load
  readonly #signal: AbortSignal

  constructor(peers: readonly SpawnedPeer[], load: Load, signal: AbortSignal) {
    this.#peers = peers
    this.#load = load
    this.#signal = signal
  }

  /** One disk has each acknowledged folder completely. A peer that has reported its copy as pinned still has it. */
  checkDisks(): void {
    const { kept } = this.#load
    const absent = this.#peers.map((peer) => incompleteOn(peer, kept))
    const lost = kept.filter((item) => absent.every((items) => items.includes(item)))
    // A hand-over may have moved a folder to a disk that the judge had read already.
    const [gone] = this.#peers.reduce((items, peer) => incompleteOn(peer, items), lost)
    if (gone !== undefined) throw new Violation(`${nameOf(gone)} was acknowledged, but no disk has its files`)
    for (const [at, peer] of this.#peers.entries()) {
      const item = absent[at]?.find(({ holders }) => holders.has(peer))
      if (item !== undefined) throw new Violation(`${peer.name} had pinned ${nameOf(item)}, but has lost its files`)
    }
  }

  /**
   * A peer has the files of each pin that it reports as pinned, and serves nothing that it has confirmed as private.
   */
  async checkPeer(peer: SpawnedPeer): Promise<void> {
    const reported = async (items: readonly Item[]): Promise<Item[]> => {
      const statuses = await this.#list<PinStatus>(peer, '/pins?local=true')
      return items.filter(({ cid }) => statuses.get(cid)?.peer_map[peer.runFile.peerId]?.status === 'pinned')
    }
    const suspects = incompleteOn(peer, await reported(this.#load.kept))
    const [item] = suspects.length === 0 ? [] : incompleteOn(peer, await reported(suspects))
    if (item !== undefined) throw new Violation(`${peer.name} reports ${nameOf(item)} as pinned, but lacks its files`)

    for (const item of this.#load.kept.filter(({ privateOn }) => privateOn.has(peer))) {
      const domain = this.#load.domains.get(item)
      // Everybody gets an identity CID as a raw block, because it contains its own bytes.
      const format = item.cid.startsWith('bafkqa') ? '' : '?format=raw'
      if ((await serves(peer, `/ipfs/${item.cid}${format}`)) || (domain && (await serves(peer, '/file-0', domain)))) {
        throw new Violation(`${peer.name} has confirmed that ${nameOf(item)} is private, but serves it to everybody`)
      }
    }
  }

  /**
   * The pinset of this peer has all acknowledged writes.
   *
   * @throws {Error} without a quorum.
   */
  async checkPinset(peer: SpawnedPeer): Promise<void> {
    const pins = await this.#list<{ cid: string; visibility?: string }>(peer, '/allocations?consistency=linearizable')
    for (const item of this.#load.items) {
      const pin = pins.get(item.cid)
      if (item.pin === (pin === undefined ? 'kept' : 'removed')) {
        throw new Violation(`${nameOf(item)} was ${item.pin}, but the pinset of ${peer.name} differs`)
      }
      if (item.pin !== 'kept' || item.visibility !== 'private') continue
      if (pin?.visibility !== 'private') throw new Violation(`${nameOf(item)} is public again on ${peer.name}`)
      item.privateOn.add(peer)
    }
  }

  /** @throws {Error} until each pin has all its copies. */
  async checkCopies(peer: SpawnedPeer): Promise<void> {
    const statuses = await this.#list<PinStatus>(peer, '/pins')
    for (const item of this.#load.kept) {
      const status = statuses.get(item.cid)
      // The move of a busy item may still take effect, so its holders are not recorded.
      if (!status || !this.#load.recordHolders(item.isBusy ? { ...item, holders: new Set() } : item, status)) {
        throw new Error(`${nameOf(item)} lacks copies: ${JSON.stringify(status?.peer_map)}`)
      }
    }
  }

  /** Packs also contain deleted blocks. So the peers have to deliver the files too. */
  async checkDownloads(): Promise<void> {
    for (const item of this.#load.kept) {
      for (const peer of item.holders) {
        for (const [path, bytes] of item.files) {
          const response = await peer.fetch(`/ipfs/${item.cid}/${path}`)
          if (!Buffer.from(await response.arrayBuffer()).equals(bytes)) {
            throw new Violation(`${peer.name} does not deliver ${path} of ${nameOf(item)}`)
          }
        }
      }
    }
  }

  /** The lines of a response, by their CIDs. */
  async #list<Line extends { readonly cid: string }>(peer: SpawnedPeer, path: string): Promise<Map<string, Line>> {
    const lines = (await call(peer, 'GET', path, this.#signal)).split('\n').filter((line) => line !== '')
    return new Map(lines.map((line) => JSON.parse(line) as Line).map((line) => [line.cid, line]))
  }
}

function incompleteOn(peer: SpawnedPeer, items: readonly Item[]): Item[] {
  let incomplete = [...items]
  for (let reads = 0; reads < READS && incomplete.length > 0; reads += 1) {
    const stored = new StoredFiles([join(peer.directory, 'ipfs')])
    incomplete = incomplete.filter(({ cid, files }) => stored.missing(cid, files).length > 0)
  }
  return incomplete
}

function nameOf({ name, cid }: Item): string {
  return `${name} (${cid})`
}
