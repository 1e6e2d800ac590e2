/** A view of records in memory. It computes all indexes and counters from them. */
import type {
  IndexedRequest,
  OwnerUsage,
  PinRecord,
  PinSelection,
  PinsetView,
  RequestSelection,
} from '@pinset/interface'
import { isAllocatedTo, ownedBy } from '@pinset/model'

export type Quota = Partial<Pick<OwnerUsage, 'maxPins' | 'maxBytes'>>

export function viewOf(
  byCid: ReadonlyMap<string, PinRecord>,
  { revision, quotas, close }: Pick<PinsetView, 'revision' | 'close'> & { readonly quotas: ReadonlyMap<string, Quota> },
): PinsetView {
  const records = [...byCid.values()]
  const usage = async (owner: string): Promise<OwnerUsage> => {
    const owned = records.flatMap((record) => ownedBy(record, owner) ?? [])
    const pins = owned.flatMap(({ requests }) => requests).length
    return { owner, pins, ...sizesOf(owned), maxPins: null, maxBytes: null, ...quotas.get(owner) }
  }
  return {
    revision,
    count: records.length,
    allocatedPeers: [...new Set(records.flatMap(({ pin }) => pin.allocations))].sort(),
    held: (peerId) => {
      const held = records.filter(({ pin }) => isAllocatedTo(pin, peerId))
      const everywhere = held.filter(({ pin }) => pin.allocations.length === 0).length
      return { allocated: held.length - everywhere, everywhere, ...sizesOf(held) }
    },
    async *pins({ select, after, limit = Infinity } = {}) {
      yield* records
        .filter(({ pin }) => after === undefined || Buffer.compare(pin.cid.bytes, after.bytes) > 0)
        .filter((record) => isSelected(record, select))
        .sort((a, b) => Buffer.compare(a.pin.cid.bytes, b.pin.cid.bytes))
        .slice(0, limit)
    },
    async *pages(range) {
      for await (const record of this.pins(range)) yield [record]
    },
    find: async (cids) => cids.map((cid) => byCid.get(cid.toString())),
    async *requests(select) {
      const all = records.flatMap(({ requests }) => requests).sort((a, b) => b.createdMs - a.createdMs)
      for (const { cid, owner, name, createdMs, successor } of selectedRequests(all, select)) {
        yield { cid, owner, name, createdMs, ...(select.by === 'successor' && { successor }) }
      }
    },
    usage,
    settings: async () => [],
    async *usages() {
      const owners = records.flatMap(({ requests }) => requests.map(({ owner }) => owner))
      for (const owner of [...new Set([...owners, ...quotas.keys()])].sort()) yield await usage(owner)
    },
    close,
    [Symbol.asyncDispose]: close,
  }
}

function sizesOf(records: readonly PinRecord[]): { readonly bytes: number; readonly unknownSizes: number } {
  return {
    bytes: records.reduce((sum, { pin }) => sum + (pin.bytes ?? 0), 0),
    unknownSizes: records.filter(({ pin }) => pin.bytes === undefined).length,
  }
}

function isSelected({ pin, requests }: PinRecord, select: PinSelection | undefined): boolean {
  if (select?.by === 'allocation') return pin.allocations.includes(select.peerId)
  if (select?.by === 'name') return requests.some(({ name }) => name === select.name)
  if (select?.by === 'owner') return requests.some(({ owner }) => owner === select.owner)
  return select?.by !== 'due' || requests.some(({ expireAtMs }) => (expireAtMs ?? Infinity) < select.beforeMs)
}

/** @param all - the newest first. */
function selectedRequests(all: readonly IndexedRequest[], select: RequestSelection): readonly IndexedRequest[] {
  const order = (a = '', b = ''): number => Number(a > b) - Number(a < b)
  if (select.by === 'successor') {
    return all
      .filter(({ successor }) => successor !== undefined && successor === (select.successor ?? successor))
      .sort((a, b) => order(a.successor, b.successor))
  }
  const owned = all.filter(({ owner }) => owner === (select.owner ?? owner))
  if (select.by === 'name') {
    return owned
      .filter(({ name }) => name !== '' && name === (select.name ?? name))
      .sort((a, b) => order(a.name, b.name) || order(a.owner, b.owner))
  }
  return owned.filter(
    ({ createdMs }) => createdMs < (select.beforeMs ?? Infinity) && createdMs > (select.afterMs ?? -1),
  )
}
