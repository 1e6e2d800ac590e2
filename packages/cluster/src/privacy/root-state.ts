import type { IpfsRoot, Pin } from '@pinset/interface'

/**
 * What the IPFS node must know about a CID.
 *
 * @param pin - undefined if it has no pin now.
 * @param before - its removed pin, if that is known.
 */
export function rootStateOf(pin: Pin | undefined, before?: Pin): IpfsRoot['state'] {
  if (pin === undefined) return before?.visibility === 'private' ? 'unpinned' : 'not-public'
  return pin.visibility ?? (pin.isForeign === true ? 'foreign' : 'not-public')
}
