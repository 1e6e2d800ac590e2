/**
 * On the leader: keeps the public list equal to the public pins. It reads the whole pinset once, and then only the
 * changed pins.
 *
 * A pin has a size only after a peer has hashed all its blocks. So the size shows that a pin is verified.
 */
import type { ExtensionHost } from '@pinset/consensus'
import {
  type Consensus,
  LIST_NAME,
  LIST_ROOT_KEY,
  type Logger,
  MAX_CIDS_ASKED,
  messageOf,
  type PeerId,
  type PinRecord,
  type PinsetChange,
  type Startable,
} from '@pinset/interface'
import { cidText, inBatches, isFollowOwner, parseCid, visibilityOf } from '@pinset/model'
import { pause, Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import { readDenylist, watchDenylist } from '../deny/deny-table.ts'
import type { WritePace } from '../monitor/write-pace.ts'
import { checkSize, type ListChanges } from './list-dag.ts'
import { type ListVersion, ListVersions, type ListVersionsComponents } from './list-versions.ts'

/** After more changes, the whole pinset is read again. */
const MAX_CHANGED = 200_000
/**
 * Each version that has not expired adds this to the pause before the next one. So a busy cluster makes one version a
 * minute.
 */
const PAUSE_MS_PER_VERSION = 1_000
/** The pause is at least this many times as long as the last update, up to `MAX_REST_MS`. */
const REST_FACTOR = 10
const MAX_REST_MS = 120_000
/**
 * An extra pause during a stream of pins, because each new version slows the stream down. Followers poll half as often
 * by default.
 */
const STREAM_PAUSE_MS = 300_000
const RETRY_MS = 10_000
const ROUND_MS = 500

export interface ListBuilderComponents extends ListVersionsComponents {
  readonly consensus: Consensus & ExtensionHost
  readonly pace: Pick<WritePace, 'gatherMs' | 'putOffMs'>
  readonly logger: Logger
}

export class ListBuilder implements Startable {
  /** Why the list is not current. Empty: there is no problem. */
  problem = ''
  readonly #components: ListBuilderComponents
  readonly #worker: Worker
  /** The CIDs that may have changed since `#version`. Undefined: all. */
  #changed: Set<string> | undefined
  #version: ListVersion | undefined
  #dueMs = performance.now()

  constructor(components: ListBuilderComponents, self: PeerId) {
    this.#components = components
    const { consensus, logger } = components
    const forget = (): void => {
      this.#changed = undefined
    }
    const note = (cid: CID): void => {
      if (this.#changed?.add(cidText(cid)).size === MAX_CHANGED) forget()
    }
    /** The list is built again if somebody removes it, or hides it behind another version. */
    const onChange = (change: PinsetChange): void => {
      if (change.kind === 'unpin' && change.cid.equals(this.#version?.index)) {
        forget()
      } else if (change.kind === 'unpin') {
        note(change.cid)
      } else if (
        change.pin.name === LIST_NAME &&
        !(LIST_ROOT_KEY in change.pin.metadata) &&
        change.owners?.includes('')
      ) {
        forget()
      } else if (this.#listedBytes(change.before) !== this.#listedBytes(change)) {
        note(change.pin.cid)
      }
    }
    const subscribe = (): (() => void)[] => [
      consensus.events.on('size:apply', ({ cids }) => cids.forEach(note)),
      consensus.events.on('pin:apply', ({ changes }) => this.#changed && changes.forEach(onChange)),
      watchDenylist(consensus, forget),
      consensus.events.on('leader:change', forget),
    ]
    this.#worker = new Worker(
      { task: 'update the public list', logger, logLevel: 'warn', subscribe },
      async (signal) => {
        const isPublished = [...consensus.publications().values()].some(({ isList }) => isList)
        if (isPublished && consensus.leader() === self) await this.#update(signal)
        else forget()
        return ROUND_MS
      },
    )
  }

  async start(): Promise<void> {
    await this.#worker.start()
  }

  async stop(): Promise<void> {
    await this.#worker.stop()
  }

  /** Adds a version if one is due. */
  async #update(signal: AbortSignal): Promise<void> {
    const { pace } = this.#components
    const beginMs = performance.now()
    const isStream = pace.gatherMs() > 0 || pace.putOffMs() > 0
    if (this.#changed?.size === 0) this.#dueMs = Math.max(this.#dueMs, beginMs)
    if (this.#changed?.size === 0 || beginMs < this.#dueMs + (isStream ? STREAM_PAUSE_MS : 0)) return
    const versions = new ListVersions(this.#components, LIST_NAME, signal)
    const base = this.#version && (await versions.isStored(this.#version)) ? this.#version : undefined
    const changed = base && this.#changed
    this.#changed = new Set()
    try {
      const changes = await (changed ? this.#readChanged(changed, signal) : this.#readAll(signal))
      this.#version = await versions.add({ base: changed && base, changes })
      this.problem = ''
    } catch (error) {
      this.problem = `the list is not current: ${messageOf(error)}`
      this.#changed = undefined
      throw error
    } finally {
      const restMs = Math.min(REST_FACTOR * (performance.now() - beginMs), MAX_REST_MS)
      const minRestMs = this.problem === '' ? (await versions.list()).length * PAUSE_MS_PER_VERSION : RETRY_MS
      this.#dueMs = performance.now() + Math.max(restMs, minRestMs)
    }
  }

  async #readChanged(changed: ReadonlySet<string>, signal: AbortSignal): Promise<ListChanges> {
    const changes: ListChanges = new Map()
    for await (const names of inBatches(changed, MAX_CIDS_ASKED)) {
      const cids = names.map((name) => parseCid(name))
      const { records } = await this.#components.consensus.find(cids, { signal })
      for (const [at, name] of names.entries()) changes.set(name, this.#listedBytes(records[at]))
      await pause()
    }
    return changes
  }

  async #readAll(signal: AbortSignal): Promise<ListChanges> {
    const changes: ListChanges = new Map()
    await using view = await this.#components.consensus.state({ consistency: 'linearizable', signal })
    for await (const page of view.pages({ signal })) {
      for (const record of page) {
        const bytes = this.#listedBytes(record)
        if (bytes !== null) changes.set(cidText(record.pin.cid), bytes)
      }
      checkSize({ pins: changes.size })
    }
    return changes
  }

  /**
   * Null if the pin is not in the list. Direct pins are left out, because a mirror would ask for the blocks below them.
   * So are the pins of followed lists, because two clusters that follow each other would keep them for ever.
   */
  #listedBytes({ pin, requests = [] }: Partial<PinRecord> = {}): number | null {
    if (pin?.bytes === undefined || visibilityOf(pin) !== 'public' || pin.mode !== 'recursive') return null
    if (readDenylist(this.#components.consensus).denies(pin.cid)) return null
    return requests.some(({ owner, metadata }) => !isFollowOwner(owner) && !(LIST_ROOT_KEY in metadata))
      ? pin.bytes
      : null
  }
}
