/**
 * The operations of a power-cut campaign, and what the cluster has promised in its responses. They use HTTP, because a
 * command costs more CPU time.
 */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'

import type { Random } from '../../simulation/simulator/random.ts'
import { inlineCidOf, type SpawnedPeer, until } from '../../support/processes/spawned-cluster.ts'
import type { Files } from './stored-files.ts'

export type Operation = 'add' | 'add and wait' | 'add again' | 'pin' | 'move' | 'remove' | 'hide' | 'hide a site'

const LOAD: readonly Operation[] = ['add', 'add', 'add and wait', 'add again', 'pin', 'move', 'remove', 'hide']
/** With more pins, the load only removes pins. So a long campaign does not get slower. */
const MAX_PINS = 16
const RETRY_MS = 50
const ON_ALL = 'replication=-1'

/** A pin that the cluster has acknowledged. */
export interface Item {
  readonly name: string
  readonly cid: string
  /** Empty for a CID that contains its content. */
  readonly files: Files
  /** `unknown`: a write got no response, so it may or may not take effect. */
  pin: 'kept' | 'removed' | 'unknown'
  visibility: 'public' | 'private' | 'unknown'
  /** A write runs, or got no response. Such an item gets no further write. */
  isBusy: boolean
  /** Peers that have to keep a copy, and have reported it as pinned. */
  readonly holders: Set<SpawnedPeer>
  /** Peers that have confirmed that the item is private. Another peer may not know it yet. */
  readonly privateOn: Set<SpawnedPeer>
}

export interface PinStatus {
  readonly cid: string
  readonly allocations: readonly string[]
  readonly peer_map: Record<string, { readonly peername: string; readonly status: string; readonly error: string }>
}

export class Load {
  readonly items: Item[] = []
  /** The items that were published under a domain. */
  readonly domains = new Map<Item, string>()
  acknowledged = 0
  readonly #peers: readonly SpawnedPeer[]
  #names = 0

  constructor(peers: readonly SpawnedPeer[]) {
    this.#peers = peers
  }

  get kept(): Item[] {
    return this.items.filter(({ pin }) => pin === 'kept')
  }

  /** Sends random operations to these peers, three at a time, until the signal is aborted. Operations may fail. */
  async run(peers: readonly SpawnedPeer[], random: Random, signal: AbortSignal, count = Infinity): Promise<void> {
    const work = async (own: Random): Promise<void> => {
      while (!signal.aborted && count >= 1) {
        count -= 1
        const operation = this.kept.filter(({ isBusy }) => !isBusy).length > MAX_PINS ? 'remove' : own.pick(LOAD)
        await this.perform(operation, own.pick(peers), own, signal).catch(() => delay(RETRY_MS))
      }
    }
    await Promise.all([random.fork(), random.fork(), random.fork()].map(work))
  }

  /**
   * Adds a folder instead if no item fits the operation.
   *
   * @throws {Error} without an acknowledgement.
   */
  async perform(operation: Operation, peer: SpawnedPeer, random: Random, signal: AbortSignal): Promise<void> {
    const post = (path: string): Promise<string> => call(peer, 'POST', path, signal)
    const [item] = random.shuffle(this.items.filter((each) => !each.isBusy && fits(operation, each)))
    if (operation === 'pin') {
      const name = this.#newName()
      await post(`/pins/${inlineCidOf(name)}?name=${name}&visibility=public`)
      this.items.push(newItem(name, inlineCidOf(name), new Map(), 'public'))
    } else if (operation === 'hide a site') {
      const site = await this.#add(peer, random, signal, 'public', ON_ALL)
      await this.#waitForCopies(site, peer, signal)
      this.domains.set(site, `${site.name}.example`)
      await post(`/domains/${site.name}.example?name=${site.name}`)
      await until('the site is served', () => serves(peer, '/file-0', this.domains.get(site)))
      await hide(site, peer, signal)
      site.isBusy = true // a new version of a published name would be public
    } else if (item === undefined) {
      const added = await this.#add(peer, random, signal, random.pick(['public', 'public', 'private']))
      if (operation === 'add and wait') await this.#waitForCopies(added, peer, signal)
      added.isBusy = false
    } else if (operation === 'add again') {
      Object.assign(item, { isBusy: true, pin: 'unknown', visibility: 'unknown' })
      await upload(item, `visibility=private&${this.#placement(random)}`, peer, signal)
      Object.assign(item, { isBusy: false, pin: 'kept', visibility: 'private' })
    } else if (operation === 'move') {
      item.isBusy = true
      item.holders.clear()
      await post(`/pins/${item.cid}?name=${item.name}&${this.#placement(random)}`)
      item.isBusy = false
    } else if (operation === 'remove') {
      Object.assign(item, { isBusy: true, pin: 'unknown' })
      item.holders.clear()
      await call(peer, 'DELETE', `/pins/${item.cid}`, signal)
      Object.assign(item, { isBusy: false, pin: 'removed' })
    } else {
      await hide(item, peer, signal)
    }
    this.acknowledged += 1
  }

  /**
   * Records the holders.
   *
   * @returns true if all allocated peers report the pin as pinned.
   */
  recordHolders(item: Item, { allocations, peer_map: statuses }: PinStatus): boolean {
    const allocated = Object.entries(statuses).filter(([id]) => allocations.length === 0 || allocations.includes(id))
    const names = allocated.flatMap(([, { peername, status }]) => (status === 'pinned' ? peername : []))
    for (const peer of this.#peers) {
      if (names.includes(peer.name)) item.holders.add(peer)
    }
    return names.length === (allocations.length || this.#peers.length)
  }

  /** @returns a busy item. */
  async #add(
    peer: SpawnedPeer,
    random: Random,
    signal: AbortSignal,
    visibility: Item['visibility'],
    placement = this.#placement(random),
  ): Promise<Item> {
    const name = this.#newName()
    const sizes = [random.int(900_000), random.int(9000), random.int(9000)]
    const bytesOf = (at: number, size: number): Buffer =>
      createHash('shake256', { outputLength: size + 16 })
        .update(`${name} ${at}`)
        .digest()
    const files = new Map(sizes.map((size, at) => [`file-${at}`, bytesOf(at, size)]))
    const cid = await upload({ name, files }, `visibility=${visibility}&${placement}`, peer, signal)
    const item = { ...newItem(name, cid, files, visibility), isBusy: true }
    this.items.push(item)
    return item
  }

  async #waitForCopies(item: Item, peer: SpawnedPeer, signal: AbortSignal): Promise<void> {
    const isDone = async (): Promise<boolean> =>
      signal.aborted || this.recordHolders(item, JSON.parse(await call(peer, 'GET', `/pins/${item.cid}`, signal)))
    // The status of a peer without power would never come.
    if (this.#peers.every(({ isReady }) => isReady)) await until(`${item.name} is pinned`, isDone, { pauseMs: 30 })
  }

  /** One copy on any peer that runs, or a copy on each peer. */
  #placement(random: Random): string {
    const { peerId } = random.pick(this.#peers.filter(({ isReady }) => isReady)).runFile
    return random.chance(0.5) ? `replication=1&user-allocations=${peerId}` : ON_ALL
  }

  #newName(): string {
    this.#names += 1
    return `item-${this.#names}`
  }
}

function newItem(name: string, cid: string, files: Files, visibility: Item['visibility']): Item {
  return { name, cid, files, pin: 'kept', visibility, isBusy: false, holders: new Set(), privateOn: new Set() }
}

function fits(operation: Operation, { pin, visibility, files }: Item): boolean {
  if (operation === 'add again') return pin === 'removed' && files.size > 0
  if (operation === 'hide') return pin === 'kept' && visibility === 'public'
  return pin === 'kept' && (operation === 'move' || operation === 'remove')
}

async function hide(item: Item, peer: SpawnedPeer, signal: AbortSignal): Promise<void> {
  Object.assign(item, { isBusy: true, visibility: 'unknown' })
  await call(peer, 'POST', `/pins/${item.cid}/visibility?visibility=private`, signal)
  Object.assign(item, { isBusy: false, visibility: 'private' })
  item.privateOn.add(peer)
}

/** @returns the CID of the folder. */
async function upload(
  { name, files }: Pick<Item, 'name' | 'files'>,
  options: string,
  peer: SpawnedPeer,
  signal: AbortSignal,
): Promise<string> {
  const body = new FormData()
  for (const [path, bytes] of files) body.append('file', new Blob([new Uint8Array(bytes)]), path)
  const query = `name=${name}&wrap-with-directory=true&stream-channels=false&${options}`
  const added = JSON.parse(await call(peer, 'POST', `/add?${query}`, signal, body)) as { readonly cid: string }[]
  return added.at(-1)?.cid ?? ''
}

/** @throws {Error} unless the peer responds with success. */
export async function call(
  peer: SpawnedPeer,
  method: string,
  path: string,
  signal: AbortSignal,
  body?: FormData,
): Promise<string> {
  signal.throwIfAborted()
  const limit = AbortSignal.any([signal, AbortSignal.timeout(30_000)])
  const response = await peer.fetch(path, { method, signal: limit, ...(body && { body }) })
  const text = await response.text()
  if (!response.ok) throw new Error(`${method} ${path} on ${peer.name}: ${text}`)
  return text
}

/** Asks the public gateway. Unlike `fetch`, `get` can set the header `Host`. */
export async function serves(peer: SpawnedPeer, path: string, host = '127.0.0.1'): Promise<boolean> {
  const request = get(`${peer.runFile.gateway}${path}`, { headers: { host }, agent: false })
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  return response.resume().statusCode === 200
}
