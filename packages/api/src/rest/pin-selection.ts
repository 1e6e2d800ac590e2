/** Selects pins by the options of a request. */
import type { PIN_FILTERS, QueryOf } from '@pinset/endpoints'
import { type AbortOptions, type Pin, type PinsetView } from '@pinset/interface'
import { cidText, isAllocatedTo, takeMatches } from '@pinset/model'

/** Matches texts with which a CID may begin. */
const CID_BEGINNING = /^(?:b$|ba$|ba[e-h]|Q$|Qm)/u

type PinFilters = QueryOf<typeof PIN_FILTERS>

/** True if the options select all pins. */
export function selectsAll({ name, search, cidPrefix, allocation, after, metadata }: PinFilters): boolean {
  return [name, search, cidPrefix, allocation, after, metadata].every((option) => option === undefined)
}

/** The selected pins of a view, in pages, in the order of their CIDs. The caller closes the view. */
export async function* selectedPins(
  view: PinsetView,
  filters: PinFilters,
  { signal }: AbortOptions,
  limit = Infinity,
): AsyncGenerator<readonly Pin[]> {
  const { name, cidPrefix, after, search = '' } = filters
  const isSelected = matcher(filters)
  const isAsciiName = /^[ -~]+$/u.test(search) && !CID_BEGINNING.test(search)
  const range = {
    signal,
    ...(isAsciiName ? { select: { by: 'text' as const, text: search } } : {}),
    ...(cidPrefix === undefined ? {} : { select: { by: 'cid' as const, prefix: cidPrefix } }),
    ...(name === undefined ? {} : { select: { by: 'name' as const, name } }),
    ...(after === undefined ? {} : { after }),
  }

  for await (const records of takeMatches(view.pages(range), ({ pin }) => isSelected(pin), limit)) {
    yield records.map(({ pin }) => pin)
  }
}

function matcher({ search = '', cidPrefix, allocation, metadata = {} }: PinFilters): (pin: Pin) => boolean {
  const words = search.toLowerCase()
  const mayBeCid = CID_BEGINNING.test(search)
  const wanted = Object.entries(metadata)
  return (pin) =>
    (search === '' || pin.name.toLowerCase().includes(words) || (mayBeCid && cidText(pin.cid).startsWith(search))) &&
    (cidPrefix === undefined || cidText(pin.cid).startsWith(cidPrefix)) &&
    (allocation === undefined || isAllocatedTo(pin, allocation)) &&
    wanted.every(([key, value]) => pin.metadata[key] === value)
}
