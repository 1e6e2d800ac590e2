import type { Consensus, IpfsConnector, PinRequest, PinWriteOptions } from '@pinset/interface'

/**
 * Gives an upload its size, so the quota and the allocator can count it at once. The IPFS node measures it, because an
 * upload may consist of blocks that came earlier, and its root may declare any size.
 */
export async function withSize(
  { consensus, ipfs }: { readonly consensus: Pick<Consensus, 'find'>; readonly ipfs: Pick<IpfsConnector, 'sizes'> },
  request: PinRequest,
  { isUpload = false, signal }: Pick<PinWriteOptions, 'isUpload' | 'signal'> = {},
): Promise<PinRequest> {
  if (!isUpload || request.bytes !== undefined) return request
  const [present] = (await consensus.find([request.cid], { signal })).records
  const known = present?.pin.mode === request.mode ? present.pin.bytes : undefined
  // Without a size, the pin is like one from outside: its holders measure it.
  const bytes = known ?? (await ipfs.sizes([request], { signal }).catch(() => []))[0]
  return bytes === undefined ? request : { ...request, bytes }
}
