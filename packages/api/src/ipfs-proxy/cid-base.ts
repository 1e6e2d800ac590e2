/** CIDs in the responses of Kubo's commands, which may have any multibase. */
import { InvalidRequestError } from '@pinset/interface'
import { cidText, encodeMultibase, findMultibase } from '@pinset/model'
import type { CID } from 'multiformats/cid'

export type FormatCid = (cid: CID) => string

/**
 * Implements the options `cid-base` and `upgrade-cidv0-in-output`.
 *
 * @param base - the name or the prefix of a multibase, such as `base36` or `k`. Empty: base32.
 * @param upgrade - write CIDs of version 0 as version 1. Default: true for all bases except base58btc.
 * @throws {InvalidRequestError} when the base is unknown.
 */
export function createCidFormat(base = '', upgrade?: boolean): FormatCid {
  const found = base === '' ? 'base32' : findMultibase(base)
  if (found === undefined) {
    throw new InvalidRequestError(`option cid-base is invalid: use a multibase such as base32, base36 or base58btc`)
  }

  const isUpgraded = upgrade ?? (base !== '' && found !== 'base58btc')
  return (cid) => {
    if (cid.version === 0 && !isUpgraded) return cid.toString()
    return found === 'base32' ? cidText(cid.toV1()) : encodeMultibase(cid.toV1().bytes, found)
  }
}
