/** The view of the pinset that `FakeCluster` returns. */
import { type PinRecord, type PinsetView } from '@pinset/interface'
import { requestsIn } from '@pinset/model'

interface FakeViewInit {
  readonly revision: number
  /** Reading fails after so many pins. */
  readonly failAfterItems: number
  /** An entry of the index of requests is read. */
  readonly onRequest: () => void
  readonly onClose: () => void
}

export function viewOf(
  all: readonly PinRecord[],
  { revision, failAfterItems, onRequest, onClose }: FakeViewInit,
): PinsetView {
  const records = all.toSorted((a, b) => Buffer.compare(a.pin.cid.bytes, b.pin.cid.bytes))
  return {
    revision,
    count: records.length,
    allocatedPeers: [],
    held: () => ({ allocated: 0, everywhere: records.length }),
    async *pins({ select, after, limit } = {}) {
      const from = records
        .filter(({ pin }) => select?.by !== 'name' || pin.name === select.name)
        .filter(({ pin }) => !after || Buffer.compare(pin.cid.bytes, after.bytes) > 0)
      for (const [index, record] of from.slice(0, limit ?? from.length).entries()) {
        if (index >= failAfterItems) throw new Error('the disk is on fire')
        yield record
      }
    },
    async *requests({ owner, id = '', before = 'g', after = '' }) {
      const found = records
        .flatMap(({ pin: { cid, metadata } }) => requestsIn(metadata).map((request) => ({ ...request, cid })))
        .filter((request) => request.owner === owner && request.id.startsWith(id))
        .filter((request) => request.id < before && request.id > after)
      for (const request of found.toSorted((a, b) => (a.id < b.id ? 1 : -1))) {
        onRequest()
        yield request
      }
    },
    close: async () => onClose(),
    [Symbol.asyncDispose]: async () => onClose(),
  }
}
