/** Encodes the list for `POST /pins`. */
import { PIN_REQUEST } from '@pinset/endpoints'
import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'

import type { PinListSource } from './options.ts'
import { toCid } from './queries.ts'

const CHUNK_CHARACTERS = 65_536

export async function* encodedList(list: PinListSource): AsyncGenerator<Uint8Array, void> {
  const encoder = new TextEncoder()
  let held = ''
  for await (const item of list) {
    if (item instanceof Uint8Array) {
      if (held !== '') yield encoder.encode(held)
      held = ''
      if (item.length > 0) yield item
      continue
    }
    const given = typeof item === 'string' || !('cid' in item) ? { cid: item } : item
    const isBare = Object.keys(given).length === 1
    const pin = { ...DEFAULT_PIN_OPTIONS, ...given, cid: toCid(given.cid) }
    held += `${isBare ? pin.cid.toString() : JSON.stringify(PIN_REQUEST.write(pin))}\n`
    if (held.length < CHUNK_CHARACTERS) continue
    yield encoder.encode(held)
    held = ''
  }
  if (held !== '') yield encoder.encode(held)
}
