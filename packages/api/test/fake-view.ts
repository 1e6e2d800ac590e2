/** The view of the pinset that `FakeCluster` returns. */
import type {
  OwnerUsage,
  PinRecord,
  PinSelection,
  PinsetView,
  RequestSelection,
  StoredRequest,
} from '@pinset/interface'

interface FakeViewInit {
  readonly revision: number
  /** Reading fails after so many pins. */
  readonly failAfterItems: number
  /** An entry of an index of requests is read. */
  readonly onRequest: () => void
  readonly onClose: () => void
}

export function viewOf(
  all: readonly PinRecord[],
  { revision, failAfterItems, onRequest, onClose }: FakeViewInit,
): PinsetView {
  const records = all.toSorted((a, b) => Buffer.compare(a.pin.cid.bytes, b.pin.cid.bytes))
  const requests = (): StoredRequest[] => records.flatMap((record) => record.requests)
  const usage = (owner: string): OwnerUsage => {
    const owned = records.filter((record) => isSelected(record, { by: 'owner', owner }))
    const bytes = owned.reduce((sum, { pin }) => sum + (pin.bytes ?? 0), 0)
    return {
      owner,
      pins: requests().filter((each) => each.owner === owner).length,
      bytes,
      unknownSizes: owned.filter(({ pin }) => pin.bytes === undefined).length,
      maxPins: null,
      maxBytes: null,
    }
  }
  return {
    revision,
    count: records.length,
    allocatedPeers: [],
    held: () => ({ allocated: 0, everywhere: records.length, bytes: 0, unknownSizes: records.length }),
    async *pins({ select, after, limit } = {}) {
      const from = records
        .filter((record) => isSelected(record, select))
        .filter(({ pin }) => !after || Buffer.compare(pin.cid.bytes, after.bytes) > 0)
      for (const [index, record] of from.slice(0, limit ?? from.length).entries()) {
        if (index >= failAfterItems) throw new Error('the disk is on fire')
        yield record
      }
    },
    async *pages(range) {
      for await (const record of this.pins(range)) yield [record]
    },
    find: async (cids) => cids.map((cid) => records.find(({ pin }) => pin.cid.equals(cid))),
    async *requests(select) {
      for (const request of selectedRequests(requests(), select)) {
        onRequest()
        yield request
      }
    },
    usage: async (owner) => usage(owner),
    settings: async () => [],
    async *usages() {
      yield* [...new Set(requests().map(({ owner }) => owner))].toSorted().map(usage)
    },
    close: async () => onClose(),
    [Symbol.asyncDispose]: async () => onClose(),
  }
}

function isSelected({ requests }: PinRecord, select: PinSelection | undefined): boolean {
  if (select?.by === 'name') return requests.some(({ name }) => name === select.name)
  return select?.by !== 'owner' || requests.some(({ owner }) => owner === select.owner)
}

function selectedRequests(all: readonly StoredRequest[], select: RequestSelection): readonly StoredRequest[] {
  const newestFirst = all.toSorted((a, b) => b.createdMs - a.createdMs)
  if (select.by === 'successor') {
    return newestFirst.filter(
      ({ successor }) => successor !== undefined && (select.successor ?? successor) === successor,
    )
  }
  const owned = newestFirst.filter(({ owner }) => (select.owner ?? owner) === owner)
  if (select.by === 'owner') {
    return owned.filter(
      ({ createdMs }) => createdMs < (select.beforeMs ?? Infinity) && createdMs > (select.afterMs ?? -1),
    )
  }
  const keyOf = ({ name, owner }: StoredRequest): Buffer => Buffer.from(`${name}\0${owner}`)
  return owned
    .filter(({ name }) => name !== '' && (select.name ?? name) === name)
    .filter(({ name }) => Buffer.from(name).compare(Buffer.from(select.fromName ?? '')) >= 0)
    .toSorted((a, b) => Buffer.compare(keyOf(a), keyOf(b)))
}
