import type { IpfsRoot, Pin } from '@pinset/interface'

/**
 * What the IPFS node must know about a CID.
 *
 * @param pin - undefined if it has no pin now.
 * @param before - its removed pin, if that is known.
 */
export function rootStateOf(pin: Pin | undefined, before?: Pin): IpfsRoot['state'] {
  if (pin === undefined) {
    // A pin without a size has never been complete. Its CID may be that of a stranger, which others want to pin.
    const hadPrivateContent = before?.visibility === 'private' && before.bytes !== undefined
    return hadPrivateContent ? 'unpinned' : 'not-public'
  }
  return pin.visibility ?? (pin.isForeign === true ? 'foreign' : 'not-public')
}
