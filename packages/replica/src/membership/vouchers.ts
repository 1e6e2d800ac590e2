/**
 * Vouchers let a member prove itself to a peer that has missed changes of the membership.
 *
 * With each change, the leader signs the index of the membership that it replaces. Only members of the new membership
 * and of the replaced one get this entry. So whoever has the voucher for an index was a member at this index, or later.
 * docs/decisions/joining.md has the whole argument.
 */
import type { StreamIdentity } from '@pinset/interface'

import { LOG_LIMITS } from '../codec/limits.ts'
import type { Voucher } from '../codec/membership-codec.ts'
import type { Trust } from '../driver/peerset.ts'

type Claim = Pick<Voucher, 'signer' | 'index'>

/** What the leader signs. */
export function voucherText({ clusterId, epoch }: Omit<StreamIdentity, 'storageId'>, index: number): string {
  return `pinset-voucher ${clusterId} ${epoch} ${index}`
}

/** A removed peer has only vouchers from before its removal, and those that it signs itself. */
export function isTrusted(voucher: Claim, trust: Trust): boolean {
  return voucher.index >= trust.index && trust.signers.includes(voucher.signer)
}

/**
 * The vouchers of the next entry: the newest voucher of each peer that has changed the membership since a member fell
 * behind. A full list loses its middle, because a member that is away needs the first leaders after it has left.
 *
 * @param isAnyBehind - the log of a member may lack the replaced membership, so this member may not know the leader.
 */
export function nextVouchers<Each extends Claim>(
  before: readonly Each[],
  own: Each,
  isAnyBehind: boolean,
): readonly Each[] {
  if (!isAnyBehind) return [own]

  const half = LOG_LIMITS.maxVouchers / 2
  const position = before.slice(0, half).findIndex(({ signer }) => signer === own.signer)
  if (position >= 0) return before.with(position, own)

  const all = [...before.filter(({ signer }) => signer !== own.signer), own]
  return all.length > LOG_LIMITS.maxVouchers ? all.toSpliced(half, 1) : all
}
