/** People see a sharded pin as one pin. */
import {
  type AbortOptions,
  type Consensus,
  type PinRecord,
  type PinsetView,
  type PinsOptions,
  SHARD_OWNER,
} from '@pinset/interface'
import { isShard, shardsOf, takeMatches } from '@pinset/model'
import type { CID } from 'multiformats/cid'

/** A view whose lists and `count` leave out the shards. `find` still finds a shard, and `held` counts it. */
export function withoutShards(view: PinsetView): PinsetView {
  if (view.shardCount === 0) return view

  return {
    revision: view.revision,
    count: view.count - view.shardCount,
    shardCount: 0,
    allocatedPeers: view.allocatedPeers,
    assignedTo: (peerId) => view.assignedTo(peerId),
    async *pins(options) {
      for await (const page of readPages(view, options)) yield* page
    },
    pages: (options) => readPages(view, options),
    find: (cids) => view.find(cids),
    requests: (select, options) => withoutShardOwner(view.requests(select, options)),
    settings: (names) => view.settings(names),
    isNumbered: (newest) => view.isNumbered(newest),
    usage: (owner) => view.usage(owner),
    allocations: (owner) => view.allocations(owner),
    allocationSums: (options) => view.allocationSums(options),
    usages: (options) => withoutShardOwner(view.usages(options)),
    close: () => view.close(),
    [Symbol.asyncDispose]: () => view.close(),
  }
}

/** For each CID, the pins that keep its content: its shards, or the CID itself. */
export async function findStoredCids(
  consensus: Pick<Consensus, 'find'>,
  cids: readonly CID[],
  options: AbortOptions,
): Promise<readonly (readonly CID[])[]> {
  const { records } = await consensus.find(cids, options)
  return cids.map((cid, at) => shardsOf(records[at]?.pin) ?? [cid])
}

async function* readPages(
  view: PinsetView,
  { limit = Infinity, ...range }: PinsOptions = {},
): AsyncGenerator<readonly PinRecord[]> {
  yield* takeMatches(view.pages(range), (record) => !isShard(record), limit)
}

async function* withoutShardOwner<Item extends { readonly owner: string }>(
  items: AsyncIterable<Item>,
): AsyncGenerator<Item> {
  for await (const item of items) {
    if (item.owner !== SHARD_OWNER) yield item
  }
}
