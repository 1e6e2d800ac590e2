/** The pinset as one owner sees it. A CID that only other owners pin looks like a CID that nobody pins. */
import type {
  Cluster,
  ContentVisibility,
  FoundPins,
  IndexedRequest,
  PinRecord,
  PinsetView,
  PinsOptions,
  ReadOptions,
} from '@pinset/interface'
import {
  allocationsOf,
  cidPrefixToBytes,
  cidText,
  inBatches,
  namedRequestsOf,
  ownedBy,
  sumBy,
  visibilityOf,
} from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { ForbiddenError } from '../failure.ts'

const PINS_IN_PAGE = 256

/** The whole cluster, and the owner whose pins the caller may see. */
export interface Owned {
  readonly cluster: Cluster
  readonly owner: string
}

/** Like `Cluster.find`. */
export async function findOwn(
  { cluster, owner }: Owned,
  cids: readonly CID[],
  options?: ReadOptions,
): Promise<FoundPins> {
  const { revision, records } = await cluster.find(cids, options)
  return { revision, records: records.map((record) => ownedBy(record, owner)) }
}

/** Like `Cluster.visibility`. It may say that content is public, but never names the pin of another owner. */
export async function ownVisibility(owned: Owned, cid: CID, options?: ReadOptions): Promise<ContentVisibility> {
  if ((await findOwn(owned, [cid], options)).records[0] === undefined) return { visibility: 'private' }

  const { publicPin, ...found } = await owned.cluster.visibility(cid, options)
  if (publicPin === undefined) return found

  const [record] = (await findOwn(owned, [publicPin], options)).records
  return record?.requests.some((each) => visibilityOf(each) === 'public') === true ? { ...found, publicPin } : found
}

/** Like `Cluster.state`. Lists use the index of owners or of names, unless the owner has very many pins. */
export async function openOwnView(owned: Owned, options?: ReadOptions): Promise<PinsetView> {
  const { cluster, owner } = owned
  const view = await cluster.state(options)
  const pins: PinsetView['pins'] = (range) => {
    if (range?.select?.by === 'owner') checkOwner(owned, range.select.owner)
    return ownPins(view, owner, range)
  }

  return {
    revision: view.revision,
    get count(): never {
      throw needsAllPins()
    },
    shardCount: 0,
    get allocatedPeers(): never {
      throw needsAllPins()
    },
    assignedTo() {
      throw needsAllPins()
    },
    pins,
    pages: (range) => inBatches(pins(range), PINS_IN_PAGE),
    requests(select, reading) {
      if (select.by === 'successor') return ownRequests(view.requests(select, reading), owner)
      checkOwner(owned, select.owner)
      if (select.by === 'name' && select.name === undefined) {
        return namedRequestsOf(view, owner, { ...reading, fromName: select.fromName })
      }
      return view.requests({ ...select, owner }, reading)
    },
    find: async (cids) => (await view.find(cids)).map((record) => ownedBy(record, owner)),
    isNumbered: async (newest) => await view.isNumbered({ ...newest, owner: checkOwner(owned, newest.owner) }),
    settings: async (names) =>
      await view.settings(names.map((each) => ({ name: each.name, owner: checkOwner(owned, each.owner) }))),
    usage: async (asked) => await view.usage(checkOwner(owned, asked)),
    allocations: async (asked) => await view.allocations(checkOwner(owned, asked)),
    allocationSums() {
      throw needsAllPins()
    },
    async *usages() {
      yield await view.usage(owner)
    },
    close: () => view.close(),
    [Symbol.asyncDispose]: () => view.close(),
  }
}

async function* ownPins(
  view: PinsetView,
  owner: string,
  { select, limit = Infinity, ...range }: PinsOptions = {},
): AsyncGenerator<PinRecord> {
  if (select?.by === 'due') throw needsAllPins()
  if (select?.by === 'cid' && cidPrefixToBytes(select.prefix) === undefined) return

  // A range of CIDs is not used here: its duration would tell how the CIDs of other owners begin.
  const isDirect = select?.by === 'name' || select?.by === 'sharded'
  let count = 0
  for await (const record of view.pins({ ...range, select: isDirect ? select : { by: 'owner', owner } })) {
    const own = ownedBy(record, owner)
    if (own === undefined) continue
    if (select?.by === 'name' && !own.requests.some(({ name }) => name === select.name)) continue
    if (select?.by === 'cid' && !cidText(own.pin.cid).startsWith(select.prefix)) continue
    if (select?.by === 'allocation' && !allocationsOf(own.pin).includes(select.peerId)) continue

    if (count >= limit) return
    count += 1
    yield own
  }
}

async function* ownRequests(requests: AsyncIterable<IndexedRequest>, owner: string): AsyncGenerator<IndexedRequest> {
  for await (const request of requests) {
    if (request.owner === owner) yield request
  }
}

/** The number of CIDs that the owner pins. */
export async function countOwnPins(view: PinsetView, owner: string): Promise<number> {
  return sumBy(await view.allocations(owner), ({ pins }) => pins)
}

/**
 * Returns the owner of the caller.
 *
 * @throws {ForbiddenError} when the caller has asked for another owner.
 */
export function checkOwner({ owner }: Pick<Owned, 'owner'>, asked: string | undefined): string {
  if ((asked ?? owner) === owner) return owner
  throw new ForbiddenError('you may use only your own pins; leave out the owner, or ask an administrator')
}

export function needsAllPins(): ForbiddenError {
  return new ForbiddenError(
    'this is about the pins of all users, and you see only your own. An administrator can create a user with `pinset users add NAME --scope read`',
  )
}
