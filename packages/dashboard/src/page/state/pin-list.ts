/**
 * The page of names that the person sees. It is read again after each change of the pinset, so the work does not grow
 * with the pinset.
 *
 * A short list begins with the newest pin. A long list has the order of the API, which is by name.
 */
import type { ListedName } from '@pinset/client'
import type { DomainStatus } from '@pinset/endpoints'
import type { ClusterEvent, OwnedName } from '@pinset/interface'
import { countCopies } from '@pinset/model'
import { signal } from '@preact/signals'

import { ipfsAddressIn } from '../address.ts'
import { client } from '../session.ts'
import { reasonOf } from '../text.ts'
import { together } from '../together.ts'

export type Filter =
  | { readonly kind: 'everything' }
  | { readonly kind: 'incomplete'; readonly onlyWithoutCopy?: boolean }
  /** Names with this text, or with this CID. */
  | { readonly kind: 'text'; readonly text: string }

export interface NamePage {
  readonly filter: Filter
  readonly rows: readonly ListedName[]
  /** From 0. */
  readonly number: number
  readonly hasNext: boolean
  /** The number of rows on all pages. Undefined: the list is long. */
  readonly total: number | undefined
  /** The rows have the selected CIDs, which need not be the newest versions. */
  readonly isByCid: boolean
}

export const PAGE_ROWS = 50
const MAX_SHORT_ROWS = 500
/** The address of a request must stay short. */
export const MAX_INCOMPLETE = 100
/** Changes are shown together after this time, because many pins can arrive within a moment. */
const CHANGES_MS = 250
const MAX_PAUSE_MS = 5000

export class PinList {
  readonly filter = signal<Filter>({ kind: 'everything' })
  /** Undefined: not read yet. After `find`, the old page stays until the new one has arrived. */
  readonly page = signal<NamePage>()
  readonly error = signal<string>()
  /** Grows when the pinset may have changed. */
  readonly changes = signal(0)
  readonly #domains = signal<readonly DomainStatus[]>([])
  /** The last row of each page before the wanted one. */
  #before: readonly ListedName[] = []
  #isLong = false
  #isShown = false
  #reading = new AbortController()
  readonly #readSoon = together(0, (limit) => this.#read(limit))
  /** The duration of the last read. */
  #readMs = 0
  readonly #changeSoon = together(CHANGES_MS, async () => {
    this.refresh()
    // A search reads all names. It must not keep the peer busy while the pinset changes all the time.
    await new Promise((resolve) => setTimeout(resolve, Math.min(3 * this.#readMs, MAX_PAUSE_MS)))
  })

  /** Domains have no events. */
  readonly refreshDomains = together(CHANGES_MS, async (signal) => {
    this.#domains.value = await Array.fromAsync(client.domains({ signal }))
  })

  findDomains({ name, owner }: OwnedName): readonly DomainStatus[] {
    return this.#domains.value.filter((domain) => domain.name === name && domain.owner === owner)
  }

  find(filter: Filter): void {
    this.filter.value = filter
    this.#isLong = false
    this.#begin([])
  }

  turn(step: 1 | -1): void {
    const page = this.page.value
    if (page === undefined || page.filter !== this.filter.value) return

    const before = this.#before.slice(0, page.number)
    this.#begin(step === -1 ? before.slice(0, -1) : [...before, ...page.rows.slice(-1)])
  }

  /** Keeps the page up to date until the returned function is called. */
  show(): () => void {
    this.#isShown = true
    this.#readSoon()
    return () => {
      this.#isShown = false
    }
  }

  refresh(): void {
    this.changes.value += 1
    this.refreshDomains()
    if (this.#isShown) this.#readSoon()
  }

  handle({ kind }: ClusterEvent): void {
    // After a lost connection, a search may wait for a response that never comes.
    if (kind === 'begin' && this.filter.value.kind !== 'everything') this.#begin(this.#before)
    if (kind === 'begin' || kind === 'pin' || kind === 'unpin') this.#changeSoon()
  }

  clear(): void {
    this.#reading.abort()
    this.#reading = new AbortController()

    this.page.value = undefined
    this.error.value = undefined
    this.#domains.value = []
    this.filter.value = { kind: 'everything' }
    this.#before = []
    this.#isLong = false
  }

  #begin(before: readonly ListedName[]): void {
    this.#before = before
    this.#reading.abort()
    this.#reading = new AbortController()
    this.#readSoon()
  }

  async #read(limit: AbortSignal): Promise<void> {
    const wanted = this.#reading.signal
    const startMs = performance.now()

    try {
      // A search may read all pins, so it has no time limit.
      const isSearch = this.filter.value.kind !== 'everything'
      const page = await this.#readPage(isSearch ? wanted : AbortSignal.any([wanted, limit]))
      if (wanted.aborted) return

      this.#readMs = performance.now() - startMs
      if (page.rows.length === 0 && page.number > 0) return this.#begin(this.#before.slice(0, -1))

      this.#isLong = page.total === undefined && (page.hasNext || page.number > 0)
      this.page.value = page
      this.error.value = undefined
    } catch (error) {
      if (!wanted.aborted) this.error.value = reasonOf(error)
    }
  }

  async #readPage(signal: AbortSignal): Promise<NamePage> {
    const filter = this.filter.value
    const number = this.#before.length
    const cids = await this.#cidsOf(filter, signal)
    const search = filter.kind === 'text' ? filter.text : undefined
    const page = (rows: readonly ListedName[], total: number | undefined): NamePage => {
      const hasNext = rows.length > PAGE_ROWS
      return { filter, number, total, hasNext, rows: rows.slice(0, PAGE_ROWS), isByCid: cids !== undefined }
    }

    if (!this.#isLong) {
      const selection = cids === undefined ? { search } : { cids }
      const rows = await Array.fromAsync(client.names({ ...selection, limit: MAX_SHORT_ROWS + 1, signal }))
      if (rows.length <= MAX_SHORT_ROWS || cids !== undefined) {
        return page(rows.sort((a, b) => b.createdMs - a.createdMs).slice(number * PAGE_ROWS), rows.length)
      }

      // The list was short until now, so the earlier pages had another order.
      if (!signal.aborted) this.#before = []
      return { ...page(rows, undefined), number: 0 }
    }

    const after = this.#before.at(-1)
    return page(await Array.fromAsync(client.names({ search, after, limit: PAGE_ROWS + 1, signal })), undefined)
  }

  /** The CIDs that a filter selects. Undefined: the filter selects by name. */
  async #cidsOf(filter: Filter, signal: AbortSignal): Promise<readonly string[] | undefined> {
    if (filter.kind === 'everything') return undefined

    if (filter.kind === 'text') {
      const address = ipfsAddressIn(filter.text)
      if (address === undefined) return undefined
      // A path matches no row, so the page offers to pin it.
      return address.startsWith('/') ? [] : [address]
    }

    const cids = []
    for await (const info of client.statusAll({ filter: ['error', 'pinning', 'queued'], signal })) {
      if (filter.onlyWithoutCopy === true && countCopies(info).isReachable) continue

      cids.push(info.cid.toString())
      if (cids.length === MAX_INCOMPLETE) break
    }
    return cids
  }
}
