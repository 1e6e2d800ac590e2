/**
 * The pins that the page shows.
 *
 * A short list is complete, and begins with the newest pin. A long list comes in pages while the person scrolls, in the order of the CIDs. Pins that
 * are added meanwhile come first. Only the visible pins are asked for their status.
 */
import type { PinsetClient } from '@pinset/client'
import { cidFromText } from '@pinset/endpoints'
import { type ClusterEvent, type GlobalPinInfo, NotFoundError, type Pin } from '@pinset/interface'
import { computed, type ReadonlySignal, signal } from '@preact/signals'

import { ipfsAddressIn } from './address.ts'
import { reasonOf } from './text.ts'
import { together } from './together.ts'

export type Cid = Pin['cid']

/** What the list shows of a pin. */
export type ListedPin = Pick<Pin, 'cid' | 'name' | 'allocations' | 'timestampMs' | 'visibility' | 'bytes'>

export type Filter =
  | { readonly kind: 'everything' }
  | { readonly kind: 'incomplete'; readonly onlyWithoutCopy?: boolean }
  /** Pins with this text in their name, or with this CID. */
  | { readonly kind: 'text'; readonly text: string }

const EVERYTHING: Filter = { kind: 'everything' }
/** So people with fewer pins than this see the newest first. */
const PAGE = 2000
const MAX_INCOMPLETE = 500
/** Changes are shown together after this time, because a list of pins can arrive within a moment. */
const CHANGES_MS = 100
const STATUS_MS = 150
const SIZES_MS = 2_000

export class PinList {
  readonly #client: PinsetClient
  readonly #pins = signal<readonly ListedPin[]>([])
  readonly #state = signal<'loading' | 'more' | 'complete'>('loading')
  readonly #error = signal('')
  readonly #statuses = signal<ReadonlyMap<string, GlobalPinInfo>>(new Map())
  readonly #filter = signal(EVERYTHING)
  readonly #isEmpty = signal(false)
  readonly #hidden = signal<ReadonlySet<string>>(new Set())
  readonly #listed = computed(() => this.#pins.value.filter(({ cid }) => !this.#hidden.value.has(cid.toString())))
  #visible: readonly ListedPin[] = []
  #loading = new AbortController()
  #isSorted = false
  /** Changes by CID. Null: the pin was removed. */
  readonly #changes = new Map<string, Pin | null>()
  #changesTimer: ReturnType<typeof setTimeout> | undefined
  /** Reads the statuses of the visible pins. */
  readonly #askSoon = together(STATUS_MS, (signal) => this.#ask(signal))
  readonly #askForSizes = together(SIZES_MS, async () => this.#askSoon())

  constructor(client: PinsetClient) {
    this.#client = client
  }

  get pins(): ReadonlySignal<readonly ListedPin[]> {
    return this.#listed
  }

  /** `more`: there are more pins than these. */
  get state(): ReadonlySignal<'loading' | 'more' | 'complete'> {
    return this.#state
  }

  get error(): ReadonlySignal<string> {
    return this.#error
  }

  /** The visible pins by CID. */
  get statuses(): ReadonlySignal<ReadonlyMap<string, GlobalPinInfo>> {
    return this.#statuses
  }

  /** True if nothing is pinned at all. */
  get isEmpty(): ReadonlySignal<boolean> {
    return this.#isEmpty
  }

  get filter(): ReadonlySignal<Filter> {
    return this.#filter
  }

  find(filter: Filter): void {
    this.#filter.value = filter
    void this.load()
  }

  /** Reads the beginning of the list. */
  async load(): Promise<void> {
    this.#loading.abort()
    this.#loading = new AbortController()
    await this.#read([])
  }

  /** Reads the next page, unless this is happening already. */
  async loadMore(): Promise<void> {
    if (this.#state.value === 'more') await this.#read(this.#pins.value)
  }

  handle(event: ClusterEvent): void {
    if (event.kind === 'begin') void this.load()
    if (event.kind === 'pin') this.#change(event.pin.cid, event.pin)
    if (event.kind === 'unpin') this.#change(event.cid, null)
    if (event.kind === 'status') this.#update(event)
    if (event.kind === 'missed') this.#askSoon()
  }

  /** Leaves this pin out of the list, until `unhide` or until the pin changes. */
  hide(cid: Cid): void {
    this.#hidden.value = new Set([...this.#hidden.value, cid.toString()])
  }

  unhide(cid: Cid): void {
    this.#hidden.value = new Set([...this.#hidden.value].filter((key) => key !== cid.toString()))
  }

  isHidden(cid: Cid): boolean {
    return this.#hidden.value.has(cid.toString())
  }

  /** The list learns this also from an event, but perhaps later. */
  removed(cid: Cid): void {
    this.#change(cid, null)
  }

  /** Tells which pins the person sees. */
  show(pins: readonly ListedPin[]): void {
    this.#visible = pins
    if (pins.some(({ cid }) => !this.#statuses.value.has(cid.toString()))) this.#askSoon()
  }

  /** Asks for the statuses of the visible pins again. */
  refresh(): void {
    this.#askSoon()
  }

  async #read(before: readonly ListedPin[]): Promise<void> {
    const { signal } = this.#loading
    this.#state.value = 'loading'
    try {
      const page: ListedPin[] = []
      for await (const pin of this.#page(before.at(-1)?.cid, signal)) page.push(pin)
      signal.throwIfAborted()
      const isComplete = page.length < PAGE
      if (before.length === 0) this.#isSorted = isComplete
      const known = new Set(before.map(({ cid }) => cid.toString()))
      const all = [...before, ...page.filter(({ cid }) => !known.has(cid.toString()))]
      this.#pins.value = this.#isSorted ? all.sort((a, b) => b.timestampMs - a.timestampMs) : all
      this.#state.value = isComplete ? 'complete' : 'more'
      this.#error.value = ''
      this.#applyChanges()
    } catch (error) {
      if (signal.aborted) return
      this.#error.value = reasonOf(error)
      this.#state.value = 'complete'
    }
  }

  async *#page(after: Cid | undefined, signal: AbortSignal): AsyncGenerator<ListedPin> {
    const filter = this.#filter.value
    if (filter.kind === 'incomplete') {
      if (after === undefined) yield* this.#incomplete(filter.onlyWithoutCopy === true, signal)
      return
    }
    const address = filter.kind === 'text' ? ipfsAddressIn(filter.text) : null
    if (address !== null) {
      if (!address.startsWith('/')) yield* this.#one(cidFromText(address), signal)
      return
    }
    yield* this.#client.pins({
      limit: PAGE,
      signal,
      ...(after === undefined ? {} : { after }),
      ...(filter.kind === 'text' ? { search: filter.text } : {}),
    })
  }

  /** The first of these pins. The API has no pages of them. */
  async *#incomplete(onlyWithoutCopy: boolean, signal: AbortSignal): AsyncGenerator<ListedPin> {
    let count = 0
    for await (const info of this.#client.statusAll({ filter: ['error', 'pinning', 'queued'], signal })) {
      if (onlyWithoutCopy && info.peers.some(({ status }) => status === 'pinned')) continue
      yield { ...info, timestampMs: info.createdMs }
      count += 1
      if (count === MAX_INCOMPLETE) return
    }
  }

  async *#one(cid: Cid, signal: AbortSignal): AsyncGenerator<ListedPin> {
    try {
      yield (await this.#client.get(cid, { signal })).pin
    } catch (error) {
      if (!(error instanceof NotFoundError)) throw error
    }
  }

  #change(cid: Cid, pin: Pin | null): void {
    this.#changes.set(cid.toString(), pin)
    if (this.#changesTimer !== undefined) return
    this.#changesTimer = setTimeout(() => {
      this.#changesTimer = undefined
      if (this.#state.value !== 'loading') this.#applyChanges()
    }, CHANGES_MS)
  }

  /** Changes that come while the list is being read are applied afterwards, because the list may be older. */
  #applyChanges(): void {
    const changes = new Map(this.#changes)
    this.#changes.clear()
    this.#hidden.value = new Set([...this.#hidden.value].filter((key) => !changes.has(key)))
    const kept = this.#pins.value.flatMap((pin) => {
      const changed = changes.get(pin.cid.toString())
      changes.delete(pin.cid.toString())
      return changed === null ? [] : [changed ?? pin]
    })
    const added = [...changes.values()].flatMap((pin) => (pin !== null && this.#fits(pin) ? [pin] : []))
    this.#pins.value = [...added.toReversed(), ...kept]
    if (this.#pins.value.length > 0 || this.#filter.value.kind === 'everything')
      this.#isEmpty.value = this.#pins.value.length === 0
    this.#askSoon()
  }

  #fits({ name, cid }: Pin): boolean {
    const filter = this.#filter.value
    if (filter.kind !== 'text') return true
    return name.toLowerCase().includes(filter.text.toLowerCase()) || cid.toString() === filter.text
  }

  /** Applies the event if the pin is visible. */
  #update({ cid, peerId, ...change }: ClusterEvent & { readonly kind: 'status' }): void {
    const key = cid.toString()
    const info = this.#statuses.value.get(key)
    if (info === undefined) return
    const peers = info.peers.map((peer) => (peer.peerId === peerId ? { ...peer, ...change } : peer))
    this.#statuses.value = new Map([...this.#statuses.value, [key, { ...info, peers }]])
    if (lacksSize({ ...info, peers })) this.#askForSizes()
  }

  async #ask(signal: AbortSignal): Promise<void> {
    const cids = this.#visible.map(({ cid }) => cid)
    const statuses = new Map<string, GlobalPinInfo>()
    if (cids.length > 0)
      for await (const info of this.#client.statusAll({ cids, signal })) statuses.set(info.cid.toString(), info)
    this.#statuses.value = statuses
    if ([...statuses.values()].some(lacksSize)) this.#askForSizes()
  }
}

/** The size follows soon after the first complete copy, without an event. */
function lacksSize({ bytes, peers }: GlobalPinInfo): boolean {
  return bytes === undefined && peers.some(({ status }) => status === 'pinned')
}
