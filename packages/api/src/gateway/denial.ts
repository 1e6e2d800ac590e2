/**
 * Only the rules decide about the status 410, before any search. So it does not tell whether the cluster has the
 * content.
 */
import type { GetBlock } from '@pinset/dag'
import { DeniedError, type Denylist } from '@pinset/interface'

import type { Target } from './addresses.ts'

export type Rules = Pick<Denylist, 'denies' | 'deniesName'>

/**
 * Checks a path against the rules for its CID and for its name.
 *
 * @throws {DeniedError} when a rule blocks the path.
 */
export function checkPath(
  rules: Rules | undefined,
  target: Pick<Target, 'cid' | 'names' | 'name'>,
  names = target.names,
): void {
  if (rules === undefined) return

  const { cid, name } = target
  const isNameDenied = name !== undefined && rules.deniesName(name, names)
  if (isNameDenied || rules.denies(cid, names)) throw denied()
}

/** Returns a reader that checks each block against the present rules. So a new rule also stops a running download. */
export function withoutDenied(getBlock: GetBlock, denylist: (() => Rules) | undefined): GetBlock {
  return (cid) => (denylist?.().denies(cid) === true ? Promise.reject(denied()) : getBlock(cid))
}

function denied(): DeniedError {
  return new DeniedError('the operator of this server has blocked this content')
}
