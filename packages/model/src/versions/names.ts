/**
 * Lists one line for each name, in pages. Versions are counted in the index, so only the newest version of a name is
 * read.
 */
import {
  type AbortOptions,
  type IndexedRequest,
  type ListedName,
  type PinRecord,
  type PinsetView,
  UNNAMED,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import { requestIdOf } from '../pin-request.ts'
import { allocationsOf, shardsOf, visibilityOf } from '../pin.ts'
import { type FoundRequest, newestRequest } from './versions.ts'

/** One read of the view has this many CIDs. */
const PAGE_SIZE = 64

/** Selects names. */
export interface NameFilter extends AbortOptions {
  /** A part of the name, in any case, or the beginning of the CID of a pin without a name. */
  readonly search?: string | undefined
  /** Begin after this name of this owner, or after this CID without a name. */
  readonly after?: { readonly name: string; readonly owner: string } | { readonly cid: CID } | undefined
}

/**
 * The names in the order of their UTF-8 bytes and then of their owners. The CIDs without a name follow, in the order of
 * their bytes.
 */
export async function* listNames(view: PinsetView, filter: NameFilter): AsyncGenerator<ListedName> {
  const { search = '', after, signal } = filter
  const namedRequests = after === undefined || 'name' in after ? yield* listNamed(view, filter, after) : 0

  // A single letter is more likely a part of a name than the beginning of a CID.
  if (!/^(?:|ba[a-z2-7]+|Qm\w*)$/u.test(search)) return
  // No index has the requests without a name, so the search for them reads all pins.
  if (after === undefined && search === '' && namedRequests === (await countRequests(view, filter))) return

  for await (const record of view.pins({
    signal,
    ...(search !== '' && { select: { by: 'cid', prefix: search } }),
    ...(after !== undefined && 'cid' in after && { after: after.cid }),
  })) {
    const request = newestRequest(record, ({ name }) => name === UNNAMED)
    if (request !== undefined) {
      yield toListedName({ request, record }, record.requests.filter(({ name }) => name === UNNAMED).length)
    }
  }
}

/** The lines of `listNames` for a pinset that has only this record. */
export function namesOf(record: PinRecord): ListedName[] {
  const groups = new Map<string, { request: FoundRequest['request']; versions: number }>()
  for (const request of record.requests.toSorted((a, b) => a.createdMs - b.createdMs)) {
    const key = request.name === UNNAMED ? '' : `${request.owner}/${request.name}`
    groups.set(key, { request, versions: (groups.get(key)?.versions ?? 0) + 1 })
  }
  return Array.from(groups.values(), ({ request, versions }) => toListedName({ request, record }, versions))
}

async function countRequests(view: PinsetView, { signal }: AbortOptions): Promise<number> {
  let count = 0
  for await (const { pins } of view.usages({ signal })) count += pins
  return count
}

/** @returns how many requests it has read from the index. */
async function* listNamed(
  view: PinsetView,
  { search = '', signal }: NameFilter,
  after: { readonly name: string; readonly owner: string } | undefined,
): AsyncGenerator<ListedName, number> {
  const wanted = search.toLowerCase()
  const page: { readonly newest: IndexedRequest; versions: number }[] = []

  const flush = async (): Promise<ListedName[]> => {
    const names = page.splice(0)
    const records = names.length === 0 ? [] : await view.find(names.map(({ newest }) => newest.cid))
    return names.flatMap(({ newest, versions }, at) => {
      const record = records[at]
      const request = newestRequest(record, ({ name, owner }) => name === newest.name && owner === newest.owner)
      return record === undefined || request === undefined ? [] : toListedName({ request, record }, versions)
    })
  }

  let count = 0
  for await (const request of view.requests({ by: 'name', fromName: after?.name }, { signal })) {
    count += 1
    const { name, owner } = request
    if ((name === after?.name && owner <= after.owner) || !name.toLowerCase().includes(wanted)) continue

    const last = page.at(-1)
    if (last?.newest.name === name && last.newest.owner === owner) {
      last.versions += 1
    } else {
      if (page.length === PAGE_SIZE) yield* await flush()
      page.push({ newest: request, versions: 1 })
    }
  }

  yield* await flush()
  return count
}

function toListedName({ request, record: { pin } }: FoundRequest, versions: number): ListedName {
  const { name, owner, cid, createdMs, isPartial } = request
  const ofContent = {
    bytes: pin.bytes ?? null,
    allocations: allocationsOf(pin),
    ...(shardsOf(pin) && { isSharded: true }),
    visibility: visibilityOf(pin),
  }
  return { name, owner, versions, id: requestIdOf(request), cid, createdMs, isPartial, ...ofContent }
}
