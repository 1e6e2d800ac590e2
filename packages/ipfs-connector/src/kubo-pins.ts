/**
 * The pins of the IPFS node. Other people and programs may have pins there, too.
 *
 * - The name of each pin of this cluster begins with `pinset-` and the id of the cluster. Only these pins and adopted pins are ever removed.
 * - A CID that is pinned recursively is never pinned again, because Kubo removes the old pin before it checks that it has all blocks.
 * - The node always finishes a removal, even if its caller stops waiting. So pinning waits for this, and then checks whether the CID is pinned.
 */
import {
  type AbortOptions,
  CHECK_THE_CID,
  type CompleteCopy,
  type IpfsConnector,
  IpfsError,
  type IpfsPin,
  type IpfsPinOptions,
  type IpfsPinState,
  type IpfsUnpinOptions,
  messageOf,
  type NamedIpfsPin,
  type PinMode,
} from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { Readable } from 'node:stream'
import { raceSignal } from 'race-signal'

import type { RpcCall, RpcClient } from './rpc-client.ts'

interface Lookup {
  readonly arg: string
  pin?: NamedIpfsPin
}

/** Connects to origins, and finds the size of content. */
export type FetchingNode = Pick<IpfsConnector, 'connect' | 'stat'>

/** A copy in the responses of the built-in node. Null: it is not complete. */
export type CopyJson = { readonly Bytes: number; readonly CheckedMs: number } | null

/** An item of `pinset/copies`. */
export interface StoredJson {
  readonly Pin: { readonly Recursive: boolean; readonly Name: string } | null
  readonly Copy: CopyJson
}

export interface KuboPinsInit {
  /** Whether the node has the `pinset/*` commands. */
  readonly isBuiltIn: () => boolean
  /** The id of the cluster. Null while this peer does not belong to a cluster. */
  readonly clusterId: () => string | null
  readonly responseTimeoutMs: number
  readonly stallMs: number
}

const CIDS_PER_CALL = 32
/** `pin/update` sends nothing before it has ended. */
const UPDATE_MS = 10_000
const MAX_PIN_NAME_BYTES = 255
const CLUSTER_ID_DIGITS = 8
/** The oldest Kubo that returns the names of single pins. */
const OLDEST_KUBO_MINOR = 38
export const NOT_FOUND = `Maybe no IPFS node that can be reached has it. ${CHECK_THE_CID}`
/** The name of the temporary pin that protects an upload. */
export const ADDED = 'added'

export class KuboPins {
  readonly #rpc: RpcClient
  readonly #clusterId: () => string | null
  readonly #isBuiltIn: () => boolean
  readonly #responseTimeoutMs: number
  readonly #stallMs: number
  /** Removals that the node has not finished, by CID. */
  readonly #removals = new Map<string, Promise<unknown>>()

  constructor(rpc: RpcClient, { clusterId, isBuiltIn, responseTimeoutMs, stallMs }: KuboPinsInit) {
    this.#isBuiltIn = isBuiltIn
    this.#rpc = rpc
    this.#clusterId = clusterId
    this.#responseTimeoutMs = responseTimeoutMs
    this.#stallMs = stallMs
  }

  /** Pins a CID, but does not check its blocks. @returns true if the node had the pin already. */
  async pin(cid: CID, options: IpfsPinOptions, node: FetchingNode): Promise<boolean> {
    const { mode, name = '', oldVersion = null } = options
    const ownName = this.ownName(name)
    await this.removed([cid], options)
    const [present] = await this.lookUp([cid], options)
    if (present !== undefined && (present.mode === mode || present.mode === 'recursive')) return true
    const isUpdate = mode === 'recursive' && present === undefined && oldVersion !== null
    if (isUpdate) connectToOrigins(node, options)
    if (!isUpdate || !(await this.#update(oldVersion, cid, options)))
      await this.fetch('pin/add', cid, { ...options, name: present?.name ?? ownName }, node)
    return false
  }

  /** Fetches and pins content, and reports the progress. @returns the copy, if the node tells it. */
  async fetch(
    command: 'pin/add' | 'pinset/fetch',
    cid: CID,
    options: IpfsPinOptions & { readonly name: string },
    node: FetchingNode,
  ): Promise<CompleteCopy | undefined> {
    const { mode, name, onProgress, onSearch } = options
    const unreachable = connectToOrigins(node, options)
    const lines = this.#rpc.values<{
      readonly Pins?: readonly string[]
      readonly Progress?: number
      readonly Bytes?: number
      /** Only the built-in node sends these two fields. */
      readonly Searched?: string
      readonly Copy?: CopyJson
    }>(command, {
      query: { arg: cid.toString(), recursive: mode === 'recursive', name, progress: true },
      idleTimeoutMs: this.#responseTimeoutMs,
      signal: options.signal,
    })
    let blocks = 0
    let totalBytes: number | undefined
    let isAsked = false
    let sinceMs = performance.now()
    for await (const { Pins, Progress = 0, Bytes = 0, Searched, Copy = null } of lines) {
      if (Pins !== undefined) return copyFromJson(Copy)
      if (Searched !== undefined) onSearch?.(Searched)
      if (Progress !== blocks) {
        // Ask for the size when the second block arrives. Pins that are complete at once do not need it.
        if (blocks > 0 && !isAsked) {
          isAsked = true
          node.stat(cid, options).then(
            ({ dagBytes }) => (totalBytes = dagBytes),
            () => {}, // the content is neither a file nor a directory
          )
        }
        blocks = Progress
        sinceMs = performance.now()
        onProgress?.({ blocks, bytes: Bytes, ...(totalBytes === undefined ? {} : { totalBytes }) })
      } else if (performance.now() - sinceMs > this.#stallMs) {
        throw new IpfsError(
          [
            `No block of ${cid.toString()} came for ${this.#stallMs / 1000} s.`,
            Searched === undefined ? NOT_FOUND : `${Searched}. ${CHECK_THE_CID}`,
            ...unreachable,
          ].join(' '),
        )
      }
    }
    throw new IpfsError(`The IPFS node did not say whether it pinned ${cid.toString()}.`)
  }

  /**
   * Pins a new version of pinned content. This skips everything that both versions have, however large it is. The new pin gets the name of the old one,
   * so the old one must be a pin of this cluster.
   *
   * @returns false if `pin/add` has to do it. It reads all blocks, but reports its progress.
   */
  async #update(oldVersion: CID, cid: CID, options: AbortOptions): Promise<boolean> {
    const [old] = await this.statuses([oldVersion], options)
    if (old?.kind !== 'pinned' || old.mode !== 'recursive' || !old.isOwn) return false
    const query = { arg: [oldVersion.toString(), cid.toString()], unpin: false }
    try {
      await this.#rpc.value('pin/update', { query, idleTimeoutMs: UPDATE_MS, signal: options.signal })
      return true
    } catch {
      options.signal?.throwIfAborted()
      return false
    }
  }

  async unpin(cid: CID, options: IpfsUnpinOptions = {}): Promise<'unpinned' | 'kept'> {
    if (this.#isBuiltIn()) return await this.unpinMany([cid], options).then(() => 'unpinned')
    const [present] = await this.lookUp([cid], options)
    if (present === undefined) return 'unpinned'
    if (!this.#ownership()(present.name) && !(options.isAdopted === true && present.name === '')) return 'kept'
    options.signal?.throwIfAborted()
    const key = cid.toString()
    const removal = this.#removals.get(key) ?? this.#remove(key).finally(() => this.#removals.delete(key))
    this.#removals.set(key, removal)
    await raceSignal(removal, options.signal)
    return 'unpinned'
  }

  /** Removes those of the pins that this cluster made. Only for the built-in node. */
  async unpinMany(cids: readonly CID[], options: AbortOptions): Promise<void> {
    const clusterId = this.#clusterId()
    if (clusterId === null) return
    await this.removed(cids, options)
    const keys = cids.map(String)
    const items = keys.map((Cid) => ({ Cid, Owner: prefixOf(clusterId) }))
    const removal: Promise<unknown> = this.batch('pinset/unpin', items, {}).finally(() =>
      keys.forEach((key) => this.#removals.get(key) === removal && this.#removals.delete(key)),
    )
    for (const key of keys) this.#removals.set(key, removal)
    await raceSignal(removal, options.signal)
  }

  /** Resolves when no removal of these pins is running. Rejects only if the signal is aborted. */
  async removed(cids: readonly (CID | string)[], { signal }: AbortOptions = {}): Promise<void> {
    signal?.throwIfAborted()
    if (this.#removals.size === 0) return
    await raceSignal(Promise.allSettled(cids.flatMap((cid) => this.#removals.get(cid.toString()) ?? [])), signal)
  }

  /** Calls a command of the built-in node that responds with one value for each item. */
  async batch<Value>(command: string, items: readonly unknown[], { signal }: AbortOptions): Promise<readonly Value[]> {
    if (items.length === 0) return []
    return await this.#rpc.value(command, { body: jsonBody(items), idleTimeoutMs: this.#responseTimeoutMs, signal })
  }

  async #remove(arg: string): Promise<void> {
    try {
      await this.#rpc.value('pin/rm', { query: { arg }, idleTimeoutMs: this.#responseTimeoutMs })
    } catch (err) {
      if (!/not pinned/.test(messageOf(err))) throw err
    }
  }

  async statuses(cids: readonly CID[], options: AbortOptions = {}): Promise<readonly IpfsPinState[]> {
    const isOwn = this.#ownership()
    return (await this.lookUp(cids, options)).map((pin) =>
      pin === undefined ? { kind: 'unpinned' } : { kind: 'pinned', mode: pin.mode, isOwn: isOwn(pin.name) },
    )
  }

  async *pins(options: AbortOptions = {}): AsyncGenerator<IpfsPin> {
    const isOwn = this.#ownership()
    for (const mode of ['recursive', 'direct'] as const) {
      for await (const { Cid, Name = '' } of this.#pinList(mode, options))
        yield { cid: CID.parse(Cid), mode, isOwn: isOwn(Name), isUpload: isOwn(Name) && Name.endsWith(`/${ADDED}`) }
    }
  }

  async lookUp(cids: readonly CID[], options: AbortOptions): Promise<readonly (NamedIpfsPin | undefined)[]> {
    if (this.#isBuiltIn()) {
      const stored = await this.batch<StoredJson>('pinset/copies', cids.map(String), options)
      return stored.map(({ Pin }) =>
        Pin ? { mode: Pin.Recursive ? 'recursive' : 'direct', name: Pin.Name } : undefined,
      )
    }
    const responses = cids.map((cid): Lookup => ({ arg: cid.toString() }))
    const parts = Array.from({ length: Math.ceil(cids.length / CIDS_PER_CALL) }, (_, part) =>
      responses.slice(part * CIDS_PER_CALL, (part + 1) * CIDS_PER_CALL),
    )
    for (const mode of ['recursive', 'direct'] as const)
      await Promise.all(parts.map((part) => this.#lookUpPart(mode, part, options)))
    return responses.map(({ pin }) => pin)
  }

  /** The node lists the pins in the order of the request. At the first CID that is not pinned, it stops with an error. */
  async #lookUpPart(mode: PinMode, responses: readonly Lookup[], options: AbortOptions): Promise<void> {
    let open = responses.filter(({ pin }) => pin === undefined)
    while (open.length > 0) {
      const args = open.map(({ arg }) => arg)
      let count = 0
      try {
        for await (const { Name = '' } of this.#pinList(mode, options, args)) {
          const response = open[count]
          if (response !== undefined) response.pin = { mode, name: Name }
          count += 1
        }
        // A proxy may have dropped the error after some pins. Then the next request begins with the CID that has caused it.
        if (count === 0) throw this.#rpc.incomplete('pin/ls')
      } catch (err) {
        if (!/is not pinned/.test(messageOf(err))) throw err
        count += 1
      }
      open = open.slice(count)
    }
  }

  #pinList(
    type: PinMode,
    { signal }: AbortOptions,
    arg: readonly string[] = [],
  ): AsyncGenerator<{ readonly Cid: string; readonly Name?: string }> {
    const query = { arg, type, names: true, stream: true }
    return this.#rpc.values('pin/ls', { query, idleTimeoutMs: this.#responseTimeoutMs, signal })
  }

  /** Returns a function that tells from the name of a pin whether this cluster made it. */
  #ownership(): (name: string) => boolean {
    const clusterId = this.#clusterId()
    if (clusterId === null) return () => false
    const prefix = prefixOf(clusterId)
    return (name) => name === prefix || name.startsWith(`${prefix}/`)
  }

  ownName(name: string): string {
    const clusterId = this.#clusterId()
    if (clusterId === null) throw new IpfsError('This peer does not belong to a cluster yet; try again when it does.')
    const text = Buffer.from(name === '' ? prefixOf(clusterId) : `${prefixOf(clusterId)}/${name}`)
    // If the limit cuts a character in two, its first half is left out.
    return new TextDecoder().decode(text.subarray(0, MAX_PIN_NAME_BYTES), { stream: true })
  }
}

export function jsonBody(items: readonly unknown[]): NonNullable<RpcCall['body']> {
  return { contentType: 'application/json', bytes: Readable.from(Buffer.from(JSON.stringify(items))) }
}

/** @param agent - the program that responds, such as `kubo/0.43.0/`. Before version 0.14, Kubo was called go-ipfs. */
export function hidesPinNames(agent: string): boolean {
  const [, minor] = /^(?:kubo|go-ipfs)\/0\.(\d+)\./.exec(agent) ?? []
  return Number(minor) < OLDEST_KUBO_MINOR
}

export function tooOldText(agent: string): string {
  return `${agent} does not tell the names of its pins, so Pinset cannot remove any pin from it; update it to 0.${OLDEST_KUBO_MINOR} or newer`
}

export function copyFromJson(copy: CopyJson): CompleteCopy | undefined {
  return copy === null ? undefined : { bytes: copy.Bytes, checkedMs: copy.CheckedMs }
}

/** @returns a list that receives the errors of the connections later. */
function connectToOrigins(node: FetchingNode, options: IpfsPinOptions): readonly string[] {
  const errors: string[] = []
  for (const origin of options.origins ?? [])
    node.connect(origin, options).catch((err: unknown) => errors.push(messageOf(err)))
  return errors
}

function prefixOf(clusterId: string): string {
  return `pinset-${clusterId.slice(0, CLUSTER_ID_DIGITS)}`
}
