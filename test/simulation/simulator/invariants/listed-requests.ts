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
  const timeOf = (request: IndexedRequest): number => (select.by === 'owner' ? uniqueTime(request) : request.createdMs)
  const textOf = (request: IndexedRequest): string => {
    const { cid, owner, name, createdMs, successor } = request
    return JSON.stringify([
      cid.toString(),
      owner,
      name,
      createdMs,
      timeOf(request),
      select.by === 'successor' && successor,
    ])
  }
  const [has, must] = [listed, all.filter((request) => isSelected(request, select))].map((each) => each.map(textOf))
  const problem = (text: string): Violation => new Violation('indexes', `the list ${JSON.stringify(select)} ${text}`)
  if (has?.toSorted().join() !== must?.toSorted().join()) throw problem(`has ${has?.join()}, not ${must?.join()}`)
  const sorted = listed.toSorted((a, b) => {
    if (select.by === 'successor') return compare(a.successor, b.successor)
    return (select.by === 'name' && (compare(a.name, b.name) || compare(a.owner, b.owner))) || timeOf(b) - timeOf(a)
  })
  if (sorted.some((request, at) => request !== listed[at])) throw problem(`is out of order: ${has?.join()}`)
  if (select.by === 'owner' && new Set(listed.map(timeOf)).size < listed.length) {
    throw problem(`has a time twice: ${has?.join()}`)
  }
}

function uniqueTime({ createdMs, uniqueOffsetMs = 0 }: IndexedRequest): number {
  return createdMs + uniqueOffsetMs
}

function isSelected(request: StoredRequest, select: RequestSelection): boolean {
  const { owner, name, successor } = request
  if (select.by === 'successor') return successor !== undefined && successor === (select.successor ?? successor)
  if (owner !== (select.owner ?? owner)) return false
  if (select.by === 'name') return name !== '' && name === (select.name ?? name)
  return uniqueTime(request) < (select.beforeMs ?? Infinity) && uniqueTime(request) > (select.afterMs ?? 0)
}

function compare(a = '', b = ''): number {
  return Number(a > b) - Number(a < b)
}
