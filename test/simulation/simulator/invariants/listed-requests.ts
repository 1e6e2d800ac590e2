/** The indexes list exactly the requests of the pins, in the promised order. */
import type { IndexedRequest, RequestSelection, StoredRequest } from '@pinset/interface'

import { Violation } from './violation.ts'

/**
 * @param listed - from an index.
 * @param all - the requests of all pins.
 */
export function checkListed(
  select: RequestSelection,
  listed: readonly IndexedRequest[],
  all: readonly StoredRequest[],
): void {
  const textOf = ({ cid, owner, name, createdMs, successor }: IndexedRequest): string =>
    JSON.stringify([cid.toString(), owner, name, createdMs, select.by === 'successor' && successor])
  const [has, must] = [listed, all.filter((request) => isSelected(request, select))].map((each) => each.map(textOf))
  const problem = (text: string): Violation => new Violation('indexes', `the list ${JSON.stringify(select)} ${text}`)
  if (has?.toSorted().join() !== must?.toSorted().join()) throw problem(`has ${has?.join()}, not ${must?.join()}`)
  const sorted = listed.toSorted((a, b) => {
    if (select.by === 'successor') return compare(a.successor, b.successor)
    return (select.by === 'name' && (compare(a.name, b.name) || compare(a.owner, b.owner))) || b.createdMs - a.createdMs
  })
  if (sorted.some((request, at) => request !== listed[at])) throw problem(`is out of order: ${has?.join()}`)
}

function isSelected({ owner, name, createdMs, successor }: StoredRequest, select: RequestSelection): boolean {
  if (select.by === 'successor') return successor !== undefined && successor === (select.successor ?? successor)
  if (owner !== (select.owner ?? owner)) return false
  if (select.by === 'name') return name !== '' && name === (select.name ?? name)
  return createdMs < (select.beforeMs ?? Infinity) && createdMs > (select.afterMs ?? 0)
}

function compare(a = '', b = ''): number {
  return Number(a > b) - Number(a < b)
}
