/**
 * In IPFS Cluster, a call replaces the options of a pin. Here, the pin has the strongest options of its requests. So an
 * expiry, a lower factor or the mode `direct` would have no effect beside an older, stronger request. A call whose name
 * is a label replaces that request, or is refused.
 */
import { type PinRecord, RefusedError, type StoredRequest, UNNAMED, type VersionRequest } from '@pinset/interface'
import { isWeaker, withFactors } from '@pinset/model'

/**
 * The requests of the owner that are stronger than a given option. A call with a name leaves out the requests of other
 * names, because its option is only meant for its own name.
 */
export function findStronger(
  record: PinRecord | undefined,
  given: VersionRequest & { readonly owner: string; readonly name: string },
): readonly StoredRequest[] {
  const { owner, name, mode = 'recursive', expireAtMs = null } = given
  const chosenFor = (each: StoredRequest): StoredRequest => ({ ...each, ...withFactors(each, given), mode, expireAtMs })

  const isAffected = (each: StoredRequest): boolean =>
    each.owner === owner && each.successor === undefined && (name === UNNAMED || [name, UNNAMED].includes(each.name))
  return record?.requests.filter((each) => isAffected(each) && isWeaker(chosenFor(each), each)) ?? []
}

/** Returns the error for a call whose options would have no effect because of this request. */
export function strongerRefusal({ cid, name }: StoredRequest): RefusedError {
  const holder = name === UNNAMED ? 'a pin without a name' : `the name ${JSON.stringify(name)}`
  return new RefusedError(
    `nothing was changed, because ${holder} keeps ${cid.toString()} for longer, or with more copies or blocks, so the options would have no effect. Leave them out, or change that pin: pin the CID with its name, or use \`pinset pin set\``,
  )
}
