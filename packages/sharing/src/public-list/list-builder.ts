/**
 * On the leader: keeps the public list equal to the public pins. It reads the whole pinset once, and then only the
 * changed pins. A deny rule may be a hash, so after a change of the rules it reads all pins again, but writes only the
 * difference.
 *
 * A pin has a size only after a peer has hashed all its blocks. So the size shows that a pin is verified.
 *
 * The list has the shards of a pin instead of its root, so that small volunteers can take parts.
 */
import { LIST_NAME } from '@pinset/endpoints'
import {
  type Denylist,
  MAX_CIDS_ASKED,
  messageOf,
  type Pin,
  type PinChange,
  type PinRecord,
  type Startable,
} from '@pinset/interface'
import {
  cidText,
  inBatches,
  isReservedOwner,
  listPublicRoots,
  parseCid,
  rootsOfShard,
  shardsOf,
  visibilityOf,
} from '@pinset/model'
import { readDenylist } from '@pinset/privacy'
import { pause, Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import type { PeerParts } from '../feature.ts'
import { untilUsed } from '../until-used.ts'
import { checkSize, type ListChanges } from './list-dag.ts'
import { type ListVersion, ListVersions } from './list-versions.ts'

/** After more changes, the whole pinset is read again. */
const MAX_CHANGED = 200_000
/**
 * Each version that has not expired adds this to the pause before the next one. So a busy cluster makes one version a
 * minute.
 */
const PAUSE_MS_PER_VERSION = 1_000
/** The pause is at least this many times as long as the last update, up to `MAX_BACKOFF_MS`. */
const BACKOFF_FACTOR = 10
const MAX_BACKOFF_MS = 120_000
/**
 * An extra pause during a stream of pins, because each new version slows the stream down. Volunteers poll half as often
 * by default.
 */
const STREAM_PAUSE_MS = 300_000
const RETRY_MS = 10_000
const ROUND_MS = 500

type ListBuilderComponents = Pick<PeerParts, 'cluster' | 'consensus' | 'logger' | 'peerId' | 'tracker'>

export class ListBuilder implements Startable {
  /** Why the last update has failed, if it has. */
  problem: string | undefined
  readonly #peer: ListBuilderComponents
  readonly #worker: Worker
  readonly #versions: ListVersions
  /** The CIDs that may have changed since `#version`. */
  #changed: Set<string> | 'all' = 'all'
  #version: ListVersion | undefined
  /** The rules of `#version`. */
  #denylist: Denylist | undefined
  #dueMs = performance.now()

  /** @param isPublished - the builder works only while this is true. */
  constructor(peer: ListBuilderComponents, isPublished: () => boolean) {
    this.#peer = peer
    this.#versions = new ListVersions(peer, LIST_NAME)

    const { consensus, logger, peerId } = peer
    const subscribe = (): (() => void)[] => [
      consensus.followChanges({ onChanges: (changes) => this.#noteChanges(changes), onReset: () => this.#noteAll() }),
      consensus.events.on('leader:change', () => this.#noteAll()),
    ]

    const task = 'update the public list'
    this.#worker = new Worker({ task, logger, logLevel: 'warn', subscribe }, async (signal) => {
      if (isPublished() && consensus.leader() === peerId) await this.#update(signal)
      else this.#noteAll()

      if (this.#changed === 'all') await untilUsed(consensus, isPublished, signal)
      return ROUND_MS
    })
  }

  async start(): Promise<void> {
    await this.#worker.start()
  }

  async stop(): Promise<void> {
    await this.#worker.stop()
  }

  /** Whether this is the index of the last list that this peer has built from the pinset. */
  hasBuilt(index: CID): boolean {
    return index.equals(this.#version?.index)
  }

  #noteChanges(changes: readonly PinChange[]): void {
    if (this.#changed === 'all') return

    for (const change of changes) {
      if (this.#endsList(change)) this.#noteAll()
      for (const cid of listChanged(change)) this.#note(cid)
    }
  }

  /** Whether somebody has removed the list. Then it is built again. */
  #endsList(change: PinChange): boolean {
    return change.record === undefined && this.hasBuilt(change.cid)
  }

  #note(cid: CID): void {
    if (this.#changed === 'all') return

    this.#changed.add(cidText(cid))
    if (this.#changed.size === MAX_CHANGED) this.#noteAll()
  }

  #noteAll(): void {
    this.#changed = 'all'
  }

  /** Adds a version if one is due. */
  async #update(signal: AbortSignal): Promise<void> {
    const { consensus, tracker } = this.#peer
    const beginMs = performance.now()
    const batchDelayMs = tracker.pace.batchDelayMs() > 0 ? STREAM_PAUSE_MS : 0
    const hasChanges = this.#changed === 'all' || this.#changed.size > 0 || this.#denylist !== readDenylist(consensus)
    if (!hasChanges) {
      this.#dueMs = Math.max(this.#dueMs, beginMs)
      return
    }
    if (beginMs < this.#dueMs + batchDelayMs) return

    const versions = this.#versions
    const stored = await versions.newest(signal)
    try {
      this.#version = await this.#addVersion(stored, signal)
      this.problem = undefined
    } catch (error) {
      this.problem = `the list is not current: ${messageOf(error)}`
      this.#noteAll()
      throw error
    } finally {
      const backoffMs = Math.min(BACKOFF_FACTOR * (performance.now() - beginMs), MAX_BACKOFF_MS)
      const hasFailed = this.problem !== undefined
      const minPauseMs = hasFailed ? RETRY_MS : (await versions.list(signal)).length * PAUSE_MS_PER_VERSION
      this.#dueMs = performance.now() + Math.max(backoffMs, minPauseMs)
    }
  }

  /** Builds on the stored list if this peer has built it, and knows what has changed since then. */
  async #addVersion(stored: ListVersion | undefined, signal: AbortSignal): Promise<ListVersion> {
    const changed = stored && this.hasBuilt(stored.index) ? this.#changed : 'all'
    const oldDenylist = this.#denylist
    const denylist = readDenylist(this.#peer.consensus)
    this.#changed = new Set()
    this.#denylist = denylist

    if (changed === 'all') {
      const changes = await this.#readAll(denylist, signal)
      return await this.#versions.add({ base: undefined, changes }, signal)
    }

    if (oldDenylist && oldDenylist !== denylist) {
      for await (const cid of this.#findAffected(oldDenylist, denylist, signal)) changed.add(cidText(cid))
    }
    const changes = await this.#readChanged(changed, denylist, signal)
    return await this.#versions.add({ base: stored, changes }, signal)
  }

  /** The public pins that only one of these lists denies, and their shards. */
  async *#findAffected(before: Denylist, after: Denylist, signal: AbortSignal): AsyncGenerator<CID> {
    const isAffected = (cid: CID): boolean => before.denies(cid) !== after.denies(cid)
    await using view = await this.#peer.consensus.state({ signal })
    for await (const page of view.pages({ signal })) {
      const pins = page.flatMap((record) => (publicBytes(record) === null ? [] : record.pin))
      yield* pins.flatMap((pin) => (isAffected(pin.cid) ? withShards(pin) : (shardsOf(pin)?.filter(isAffected) ?? [])))
    }
  }

  async #readChanged(changed: ReadonlySet<string>, denylist: Denylist, signal: AbortSignal): Promise<ListChanges> {
    const changes: ListChanges = new Map()
    for await (const names of inBatches(changed, MAX_CIDS_ASKED)) {
      const cids = names.map((name) => parseCid(name))
      const { records } = await this.#peer.consensus.find(cids, { signal })
      const roots = await this.#findOfferedRoots(records, signal)
      for (const [at, name] of names.entries()) changes.set(name, listedBytes(records[at], roots, denylist))
      await pause()
    }
    return changes
  }

  async #readAll(denylist: Denylist, signal: AbortSignal): Promise<ListChanges> {
    const changes: ListChanges = new Map()
    await using view = await this.#peer.consensus.state({ consistency: 'linearizable', signal })
    for await (const page of view.pages({ signal })) {
      const roots = await this.#findOfferedRoots(page, signal)
      for (const record of page) {
        const bytes = listedBytes(record, roots, denylist)
        if (bytes !== null) changes.set(cidText(record.pin.cid), bytes)
      }
      checkSize({ pins: changes.size })
    }
    return changes
  }

  /** The roots of these shards that are for volunteers, by the text of their CIDs. */
  async #findOfferedRoots(
    shards: readonly (PinRecord | undefined)[],
    signal: AbortSignal,
  ): Promise<ReadonlySet<string>> {
    const cids = new Map(
      shards.flatMap((shard) => (shard ? rootsOfShard(shard) : [])).map((cid) => [cidText(cid), cid]),
    )
    const { records } = await this.#peer.consensus.find([...cids.values()], { signal })
    return new Set([...cids.keys()].filter((_, at) => publicBytes(records[at]) !== null))
  }
}

/** The CIDs whose entries this change may affect. */
function listChanged({ cid, record, before, isReport }: PinChange): readonly CID[] {
  if (record === undefined) return [cid, ...(shardsOf(before?.pin) ?? [])]
  if (isReport === true && rootsOfShard(record).length > 0) return [cid]

  const bytes = publicBytes(record)
  const hasNewShards = bytes !== null && shardsOf(before?.pin)?.length !== shardsOf(record.pin)?.length
  return hasNewShards || publicBytes(before) !== bytes ? withShards(record.pin) : []
}

function withShards(pin: Pin): readonly CID[] {
  return [pin.cid, ...(shardsOf(pin) ?? [])]
}

/** Returns the size with which the pin is listed, or null if it is not in the list. */
function listedBytes(
  record: PinRecord | undefined,
  offeredRoots: ReadonlySet<string>,
  denylist: Denylist,
): number | null {
  if (record?.pin.bytes === undefined || record.pin.placement.kind === 'shards') return null

  const isOfferedItself = publicBytes(record) !== null && !denylist.denies(record.pin.cid)
  const isOffered = (root: CID): boolean => offeredRoots.has(cidText(root))
  return isOfferedItself || listPublicRoots(record, denylist).some(isOffered) ? record.pin.bytes : null
}

/**
 * Returns the size of a pin that is offered to volunteers, or else null. Direct pins are left out, because a volunteer
 * would ask for the blocks below them. The pins of follows are left out, because two clusters that follow each other
 * would keep them for ever.
 */
function publicBytes({ pin, requests = [] }: Partial<PinRecord> = {}): number | null {
  if (pin?.bytes === undefined || visibilityOf(pin) !== 'public' || pin.mode !== 'recursive') return null
  return requests.some(({ owner }) => !isReservedOwner(owner)) ? pin.bytes : null
}
