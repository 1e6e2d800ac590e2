/** CIDs in the responses of Kubo's commands, which may have any multibase. */
import { InvalidRequestError } from '@pinset/interface'
import { bases } from 'multiformats/basics'
import { CID } from 'multiformats/cid'

export type FormatCid = (cid: CID) => string

const BASES = Object.values(bases).filter(({ name }) => name !== 'identity')

/**
 * Implements the options `cid-base` and `upgrade-cidv0-in-output`.
 *
 * @param base - the name or the prefix of a multibase, such as `base36` or `k`. Empty: base32.
 * @param upgrade - write CIDs of version 0 as version 1. @default true for all bases except base58btc
 * @throws {InvalidRequestError} for an unknown base.
 */
export function createCidFormat(base = '', upgrade?: boolean): FormatCid {
  const found = base === '' ? bases.base32 : BASES.find(({ name, prefix }) => name === base || prefix === base)
  if (found === undefined)
    throw new InvalidRequestError(`option cid-base is invalid: use a multibase such as base32, base36 or base58btc`)
  const isUpgraded = upgrade ?? (base !== '' && found !== bases.base58btc)
  return (cid) => (cid.version === 0 && !isUpgraded ? cid.toString() : found.encode(cid.toV1().bytes))
}

/** Reads a CID in any multibase. @throws {Error} when the text is not a CID. */
export function parseAnyCid(text: string): CID {
  return CID.parse(text, BASES.find(({ prefix }) => text.startsWith(prefix))?.decoder)
}
