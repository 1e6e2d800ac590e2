/**
 * Finds out which members have which pins. It reads only the pins with unfinished work. A member has all its other
 * pins, and the pinset counts those with the same allocations in one _sum_. A settled cluster costs one call for each
 * member.
 */
import type { AbortOptions, Member, PeerId, PinRecord, PinsetView, Placement, Rpc } from '@pinset/interface'
import { askMember, mergeUnfinished, OPEN_COPIES, type OpenCopy, UnfinishedPins } from '@pinset/members'
import { cidKey, isAllocatedTo, toPlacement, UNPINNING_STATUSES } from '@pinset/model'
import type { CID } from 'multiformats/cid'

/** One pin, or pins with the same allocations and without unfinished work. */
export interface CopyGroup {
  /** Undefined for a sum of pins. */
  readonly record: PinRecord | undefined
  /** A sum counts an allocated pin once for each of its owners. */
  readonly pins: number
  readonly placement: Placement
  /** The allocated members that have a complete copy. */
  readonly holders: readonly PeerId[]
  /** Members with a complete copy that they hand over. They may delete it at any moment if there are holders. */
  readonly formerHolders: readonly PeerId[]
  /** Members that seem to have a copy, but are behind or have not verified it. */
  readonly unconfirmed: readonly PeerId[]
  readonly work: ReadonlyMap<PeerId, OpenCopy>
}

interface GroupOptions {
  readonly maxUnfinishedPins?: number
  /** These pins do not count for `maxUnfinishedPins`. */
  readonly isExempt?: (group: CopyGroup) => boolean
  /** Selects the sums whose pins are yielded one by one. This reads the pinset, up to `maxScannedPins`. */
  readonly expands?: (sum: CopyGroup) => boolean
  readonly maxScannedPins?: number
}

interface SurveyOptions extends AbortOptions {
  /** See `runConfirmedSurvey`. */
  readonly checksNodes?: boolean
}

type Contact = Pick<Member, 'peerId' | 'name'>

interface Respondent {
  /** The id of its IPFS node. Undefined: the node does not work. */
  readonly node: string | undefined
  /** It knows its copies of all pins in the view. */
  readonly isCurrent: boolean
}

const NO_WORK: CopyGroup['work'] = new Map()

/** One look at the copies of the pins in a view. Call `groups` once. */
export class CopySurvey {
  readonly #rpc: Pick<Rpc, 'call'>
  readonly #view: PinsetView
  readonly #members: readonly Contact[]
  readonly #signal: AbortSignal | undefined
  readonly #checksNodes: boolean
  readonly #respondents = new Map<PeerId, Respondent>()
  /** The work that was read and not yielded yet, by `cidKey`. */
  readonly #work = new Map<string, Map<PeerId, OpenCopy>>()
  /** The pins that were not yielded yet, by `sumKey`. */
  readonly #sums = new Map<string, { readonly placement: Placement; pins: number }>()
  #isComplete = true

  /** @param members - those to ask. All others count as silent. */
  constructor(
    rpc: Pick<Rpc, 'call'>,
    view: PinsetView,
    members: readonly Contact[],
    { checksNodes = false, signal }: SurveyOptions,
  ) {
    this.#rpc = rpc
    this.#view = view
    this.#members = members
    this.#checksNodes = checksNodes
    this.#signal = signal
  }

  /** Known from the first group on. */
  get respondents(): ReadonlyMap<PeerId, Respondent> {
    return this.#respondents
  }

  /** False after a limit was reached, or a member has failed in the middle. Then a sum may have wrong holders. */
  get isComplete(): boolean {
    return this.#isComplete
  }

  /** Each stored pin is in exactly one group. The unfinished pins come first. */
  async *groups(options: GroupOptions = {}): AsyncGenerator<CopyGroup> {
    const { maxUnfinishedPins = Infinity, isExempt, expands, maxScannedPins = Infinity } = options
    await this.#readSums()

    const yielded = new Set<string>()
    let count = 0
    for await (const { record, work } of this.#listUnfinished()) {
      const group = record && this.describe(record, work)
      if (group === undefined || isExempt?.(group) !== true) count += 1
      if (count > maxUnfinishedPins) {
        this.#isComplete = false
        break
      }
      if (record === undefined || group === undefined) continue

      this.#subtract(record)
      if (expands?.(this.describe(record)) === true) yielded.add(cidKey(record.pin.cid))
      yield group
    }

    if (expands !== undefined) yield* this.#scan(this.#listSums().filter(expands), yielded, maxScannedPins)
    yield* this.#listSums()
  }

  /** The group of one pin. By default, no member has work for it. */
  describe(record: PinRecord, work = NO_WORK): CopyGroup {
    return this.#withHolders({ record, pins: 1, placement: record.pin.placement, work })
  }

  #withHolders(group: Pick<CopyGroup, 'record' | 'pins' | 'placement' | 'work'>): CopyGroup {
    const holders: PeerId[] = []
    const formerHolders: PeerId[] = []
    const unconfirmed: PeerId[] = []

    for (const [peerId, { node, isCurrent }] of this.#respondents) {
      const copy = group.work.get(peerId)
      const staysHere = isAllocatedTo(group, peerId) && !(copy && UNPINNING_STATUSES.includes(copy.status))
      const isWhole = copy?.has === 'recursive' || (copy?.has === 'direct' && group.record?.pin.mode === 'direct')
      const hasCopy = copy === undefined ? staysHere : isWhole
      if (node === undefined || !hasCopy) continue

      if (!isCurrent) unconfirmed.push(peerId)
      else if (staysHere) holders.push(peerId)
      else formerHolders.push(peerId)
    }
    return { ...group, holders, formerHolders, unconfirmed }
  }

  async #readSums(): Promise<void> {
    for await (const { allocations, pins } of this.#view.allocationSums({ signal: this.#signal })) {
      const placement = toPlacement({ allocations })
      const key = sumKey({ placement })
      this.#sums.set(key, { placement, pins: pins + (this.#sums.get(key)?.pins ?? 0) })
    }
  }

  #listSums(): readonly CopyGroup[] {
    const left = [...this.#sums.values()].filter(({ pins }) => pins > 0)
    return left.map((sum) => this.#withHolders({ ...sum, record: undefined, work: NO_WORK }))
  }

  #subtract(record: PinRecord): void {
    const sum = this.#sums.get(sumKey(record.pin))
    if (sum === undefined) return

    sum.pins -= sum.placement.kind === 'everywhere' ? 1 : new Set(record.requests.map(({ owner }) => owner)).size
  }

  /** The pinset has no index by allocation, so this reads it until it has seen every pin of these sums. */
  async *#scan(sums: readonly CopyGroup[], yielded: ReadonlySet<string>, limit: number): AsyncGenerator<CopyGroup> {
    const keys = new Set(sums.map(sumKey))
    if (keys.size === 0) return

    for await (const record of this.#view.pins({ limit, signal: this.#signal })) {
      const key = sumKey(record.pin)
      if (!keys.has(key) || yielded.has(cidKey(record.pin.cid))) continue

      this.#subtract(record)
      yield this.describe(record)
      if (this.#sums.get(key)?.pins === 0) keys.delete(key)
      if (keys.size === 0) return
    }
    this.#isComplete = false
  }

  /** A CID has no record if it was removed before the view, or pinned after it. */
  async *#listUnfinished(): AsyncGenerator<Pick<CopyGroup, 'record' | 'work'>> {
    const lists = this.#members.map((member) => new UnfinishedPins((after) => this.#readPage(member, after)))

    for await (const cids of mergeUnfinished(lists)) {
      const records = await this.#view.find(cids)
      for (const [at, key] of cids.map(cidKey).entries()) {
        yield { record: records[at], work: this.#work.get(key) ?? NO_WORK }
        this.#work.delete(key)
      }
    }
  }

  async #readPage(member: Contact, after: CID | null): Promise<readonly CID[]> {
    const { peerId } = member
    const request = { minRevision: this.#view.revision, after, checksNode: this.#checksNodes && after === null }
    const { response } = await askMember(this.#rpc, member, OPEN_COPIES, request, { signal: this.#signal })

    const first = this.#respondents.get(peerId)
    if (first === undefined) {
      if (response !== null) this.#respondents.set(peerId, { node: response.node, isCurrent: response.isCurrent })
    } else if (response?.node !== first.node || response?.isCurrent !== first.isCurrent) {
      this.#isComplete = false
    }

    const copies = response?.copies ?? []
    for (const copy of copies) {
      const key = cidKey(copy.cid)
      this.#work.set(key, (this.#work.get(key) ?? new Map<PeerId, OpenCopy>()).set(peerId, copy))
    }
    return copies.map(({ cid }) => cid)
  }
}

/** Whether no member is known to have a complete copy. */
export function lacksCopy({ holders, formerHolders }: CopyGroup): boolean {
  return holders.length + formerHolders.length === 0
}

/** Whether nobody ever had this content. A pin has a size if it was uploaded, or if a peer has had all of it. */
export function isNeverFound({ record, work }: CopyGroup): boolean {
  return record?.pin.bytes === undefined && [...work.values()].some(({ has }) => has === 'never-found')
}

/** The root of shards is in no sum, because nobody stores it. */
function sumKey({ placement }: Pick<CopyGroup, 'placement'>): string {
  return placement.kind === 'peers' ? placement.peers.toSorted().join() : placement.kind
}
