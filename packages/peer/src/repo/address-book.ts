/** `addresses.json`: the address at which this peer has reached each member the last time. The next start dials it first. */
import { type Logger, messageOf, type MultiaddrText, type PeerId } from '@pinset/interface'
import { type AddressBook, parseMultiaddr } from '@pinset/transport'

import { type DataDirectory, tryReadFile, writeFileAtomic } from './data-directory.ts'

/** The file only helps to find members, so a damaged file counts as empty, and a failed write is only logged. */
export async function openAddressBook(
  { addresses: path }: DataDirectory,
  logger: Logger,
): Promise<AddressBook & { close(): Promise<void> }> {
  let writing = Promise.resolve()
  let next: ReadonlyMap<PeerId, MultiaddrText> | null = null
  const write = async (): Promise<void> => {
    const text = `${JSON.stringify(Object.fromEntries(next ?? []))}\n`
    next = null
    await writeFileAtomic(path, text).catch((error: unknown) =>
      logger.debug('The addresses of the members could not be saved', { reason: messageOf(error) }),
    )
  }
  return {
    lastGood: await read(path).catch(() => new Map()),
    save: (lastGood) => {
      if (next === null) writing = writing.then(write)
      next = lastGood
    },
    close: () => writing,
  }
}

async function read(path: string): Promise<ReadonlyMap<PeerId, MultiaddrText>> {
  const addresses = JSON.parse((await tryReadFile(path)) ?? '{}') as Record<string, string>
  return new Map(Object.entries(addresses).map(([peer, text]) => [peer as PeerId, parseMultiaddr(text).address]))
}
