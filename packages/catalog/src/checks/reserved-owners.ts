/** Only a feature of the cluster adds to the pins of a reserved owner. Administrators may change and remove them. */
import {
  ADMIN_OWNER,
  type Consensus,
  type GateOptions,
  InvalidRequestError,
  LOCAL_USER,
  type PinRequest,
} from '@pinset/interface'
import { isReservedOwner } from '@pinset/model'

/** @throws {InvalidRequestError} when one of these requests is new, and its owner is reserved. */
export async function checkReservedOwners(
  consensus: Pick<Consensus, 'find'>,
  requests: readonly PinRequest[],
  { isFeature, isNew, signal }: GateOptions,
): Promise<void> {
  if (isFeature === true) return

  for (const { cid, owner = ADMIN_OWNER, name, createdMs } of requests) {
    if (!isReservedOwner(owner)) continue

    const [record] = (await consensus.find([cid], { signal })).records
    const exists = record?.requests.some(
      (each) => each.owner === owner && each.name === name && each.createdMs === createdMs,
    )
    if (isNew === true || exists !== true) throw reservedOwner(owner)
  }
}

export function reservedOwner(owner: string): InvalidRequestError {
  return new InvalidRequestError(
    `the owner ${owner} is reserved, so only the cluster adds or renames its pins; for a pin of your own, use --owner ${LOCAL_USER}`,
  )
}
