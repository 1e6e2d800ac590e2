/**
 * On the leader: keeps the public list equal to the public pins. It reads the whole pinset once, and then only the changed pins.
 *
 * A pin has a size only after a peer has hashed all its blocks. So the size shows that a pin is verified.
 */
import { pause } from '@pinset/dag'
import { type Consensus, LIST_NAME, LIST_ROOT_KEY, MAX_CIDS_ASKED, type PinRecord } from '@pinset/interface'
import { cidText, inBatches, isFollowOwner, visibilityOf } from '@pinset/model'
import { CID } from 'multiformats/cid'

import type { WritePace } from '../monitor/write-pace.ts'
import { checkSize, type ListChanges } from './list-dag.ts'
import { type ListVersion, ListVersions, type ListVersionsComponents } from './list-versions.ts'

/** After more changes, the whole pinset is read again. */
const MAX_CHANGED = 200_000
/** Each version that has not expired adds this to the pause before the next one. So a busy cluster makes one version a minute. */
const PAUSE_MS_PER_VERSION = 1_000
/** The list takes at most a twentieth of the time. */
const REST_FACTOR = 20
/** A new version is an upload, which slows down a stream of pins for some seconds. */
const STREAM_PAUSE_MS = 120_000

export interface ListBuilderComponents extends ListVersionsComponents {
  readonly consensus: Consensus
  readonly pace: Pick<WritePace, 'gatherMs' | 'putOffMs'>
}

export class ListBuilder implements Disposable {
  readonly #components: ListBuilderComponents
  readonly #ends: readonly (() => void)[]
  /** The CIDs that may have changed since `#version`. Undefined: all. */
  #changed: Set<string> | undefined
  #version: ListVersion | undefined
  #dueMs = 0

  constructor(components: ListBuilderComponents) {
    this.#components = components
    const { events } = components.consensus
    const note = (cid: CID): void => {
      if (this.#changed?.add(cidText(cid)).size === MAX_CHANGED) this.#changed = undefined
    }
    this.#ends = [
      events.on('size:apply', ({ cids }) => cids.forEach(note)),
      events.on('pin:apply', ({ changes }) => {
        for (const change of changes) {
          const after = change.kind === 'pin' ? change : undefined
          if (listedBytes(change.before) !== listedBytes(after)) note(change.kind === 'pin' ? change.pin.cid : change.cid)
        }
      }),
    ]
  }

  [Symbol.dispose](): void {
    for (const end of this.#ends) end()
  }

  /** Adds a version if one is due. Call this about once a second. */
  async update(signal: AbortSignal): Promise<void> {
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
    } catch (error) {
      this.#changed = undefined
      throw error
    }
    const restMs = Math.min(REST_FACTOR * (performance.now() - beginMs), STREAM_PAUSE_MS)
    this.#dueMs = beginMs + Math.max(restMs, (await versions.list()).length * PAUSE_MS_PER_VERSION)
  }

  async #readChanged(changed: ReadonlySet<string>, signal: AbortSignal): Promise<ListChanges> {
    const changes: ListChanges = new Map()
    for await (const names of inBatches(changed, MAX_CIDS_ASKED)) {
      const cids = names.map((name) => CID.parse(name))
      const { records } = await this.#components.consensus.find(cids, { signal })
      for (const [at, name] of names.entries()) changes.set(name, listedBytes(records[at]))
      await pause()
    }
    return changes
  }

  async #readAll(signal: AbortSignal): Promise<ListChanges> {
    const changes: ListChanges = new Map()
    await using view = await this.#components.consensus.state({ consistency: 'linearizable', signal })
    for await (const page of view.pages({ signal })) {
      for (const record of page) if (listedBytes(record) !== null) changes.set(cidText(record.pin.cid), listedBytes(record))
      checkSize({ pins: changes.size })
    }
    return changes
  }
}

/**
 * Null if the pin is not in the list. A mirror would fetch more than a direct pin has made public.
 * Two clusters that follow each other would keep the pins of their follows for ever.
 */
function listedBytes({ pin, requests = [] }: Partial<PinRecord> = {}): number | null {
  if (pin?.bytes === undefined || visibilityOf(pin) !== 'public' || pin.mode !== 'recursive') return null
  return requests.some(({ owner, metadata }) => !isFollowOwner(owner) && !(LIST_ROOT_KEY in metadata)) ? pin.bytes : null
}
