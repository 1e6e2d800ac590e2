/** Shorthands for `IpfsCopies.apply` with one kind of change. */
import type { AppliedBatch, ApplyOptions, PinToFetch, IpfsCopies, PinWithoutFetch } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

type Node = Pick<IpfsCopies, 'apply'>

/** See `NodeBatch.pins`. */
export async function pinStored(
  node: Node,
  pins: readonly PinWithoutFetch[],
  options?: ApplyOptions,
): Promise<AppliedBatch['pinned']> {
  return (await node.apply({ pins }, options)).pinned
}

/** See `NodeBatch.unpins`. */
export async function unpinAll(
  node: Node,
  unpins: readonly CID[],
  options?: ApplyOptions,
): Promise<AppliedBatch['unpinned']> {
  return (await node.apply({ unpins }, options)).unpinned
}

/** See `NodeBatch.fetches`. Waits for the downloads. */
export async function fetchPins(
  node: Node,
  fetches: readonly PinToFetch[],
  options?: ApplyOptions,
): AppliedBatch['fetched'] {
  const { fetched } = await node.apply({ fetches }, options)
  return await fetched
}
