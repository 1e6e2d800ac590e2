/** The writes of a token with the scope `add`. A stolen token must not be able to destroy or publish any pin. */
import type { Committed, PinOutcome, PinRequest, PinWriteOptions, StoredRequest, WriterRights } from '@pinset/interface'
import { awaitsProvenance, isWeaker, newestRequest, retryOnConflict, visibilityOf, withOptions } from '@pinset/model'

import { ForbiddenError } from '../failure.ts'
import { checkOwner, findOwn, type Owned } from './owner-view.ts'
import { pinOwn } from './owner-writes.ts'

/**
 * Like `Cluster.pin`, but an existing request can only get more copies, more blocks or a later expiry.
 *
 * @throws {ForbiddenError} when the request has another owner, weakens a pin, or changes its visibility.
 */
export async function addRequest(
  owned: Owned,
  request: PinRequest,
  given: PinWriteOptions & WriterRights = {},
): Promise<Committed<PinOutcome>> {
  const { cid, name } = request
  const options = { ...given, onlyAdds: true }
  const { signal } = options
  checkOwner(owned, request.owner)

  return await retryOnConflict(async () => {
    const [record] = (await findOwn(owned, [cid], { consistency: 'linearizable', signal })).records
    const present = newestRequest(record, (each) => each.name === name)
    // `isNew` protects a request that somebody adds meanwhile.
    if (record === undefined || present === undefined || options.isNew === true) {
      return await pinOwn(owned, request, { isNew: true, ...options })
    }

    const retriesOnConflict = options.ifModifiedIndex === undefined
    const condition = { ifModifiedIndex: options.ifModifiedIndex ?? record.modifiedIndex, retriesOnConflict }
    const written = await pinOwn(owned, strengthen(present, request), { ...options, ...condition })
    return written.outcome.kind === 'conflict' && retriesOnConflict ? 'conflict' : written
  })
}

function strengthen(present: StoredRequest, asked: PinRequest): PinRequest {
  const { replicationFactorMin, replicationFactorMax, mode, expireAtMs } = asked
  const visibility = visibilityOf(present)
  const next = withOptions(present, { replicationFactorMin, replicationFactorMax, mode, expireAtMs })
  if (isWeaker(next, present)) throw onlyAdds('give a pin fewer copies, fewer blocks or an earlier expiry')
  const hidesWaiting = asked.visibility === 'private' && awaitsProvenance(present)
  if (hidesWaiting || (asked.visibility ?? visibility) !== visibility) throw onlyAdds('change the visibility of a pin')

  // Without a date, the request becomes the newest version. Without factors, it gets the copies of its name.
  const factors = replicationFactorMin || replicationFactorMax ? {} : { replicationFactorMin, replicationFactorMax }
  return { ...asked, ...next, ...factors, visibility: asked.visibility, pinUpdate: null, createdMs: undefined }
}

/** Returns the error for an action that the scope `add` does not allow, such as `remove a pin`. */
export function onlyAdds(action: string): ForbiddenError {
  return new ForbiddenError(`this token has the scope "add", so it cannot ${action}; use a token with the scope "pin"`)
}
