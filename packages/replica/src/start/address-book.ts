/**
 * `addresses.json`: the address at which this peer has reached each member the last time. The next start dials it
 * first.
 */
import type { MultiaddrText, PeerId } from '@pinset/interface'
import type { StateFile } from '@pinset/storage'
import { type AddressBook, parseMultiaddr } from '@pinset/transport'

export async function openAddressBook(file: StateFile): Promise<AddressBook & { close(): Promise<void> }> {
  let writing = Promise.resolve()
  return {
    lastGood: (await file.read(parse)) ?? new Map(),
    save: (lastGood) => {
      writing = file.write(Object.fromEntries(lastGood))
    },
    close: () => writing,
  }
}

function parse(json: unknown): ReadonlyMap<PeerId, MultiaddrText> {
  const entries = Object.entries(json as Record<string, string>)
  return new Map(entries.map(([peer, text]) => [peer as PeerId, parseMultiaddr(text).address]))
}
