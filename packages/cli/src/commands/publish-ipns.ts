/** The parts of `pinset publish` and `pinset unpublish` for IPNS names. */
import {
  chooseGateway,
  type NewPublication,
  PUBLICATION,
  type PublicationStatus,
  publicationText,
  volunteerCommand,
} from '@pinset/endpoints'
import { isErrno, messageOf, NO_PROBLEM } from '@pinset/interface'
import { ownerToName } from '@pinset/model'
import { rm, writeFile } from 'node:fs/promises'

import { CommandError } from '../command-error.ts'
import type { Context } from '../context.ts'
import { bytesFrom } from '../options/secrets.ts'
import { visible } from '../output/format.ts'
import { noteReach } from '../views/gateway-reach.ts'

export const EXPORT_KEY_OPTION = {
  '--export-key <file>': 'save the key of the IPNS name, for `ipfs key import`',
} as const

interface KeyFlags {
  readonly key?: string | undefined
  readonly exportKey?: string | undefined
  readonly deleteKey?: boolean | undefined
}

/**
 * Publishes a name or the list of pins with IPNS, and prints where others find it.
 *
 * @throws {CommandError} when `--key` cannot be read or `--export-key` cannot be written; nothing is published then.
 */
export async function publishIpns(context: Context, what: NewPublication, flags: KeyFlags): Promise<void> {
  if (flags.exportKey !== undefined) {
    // Only a write shows that the folder exists, may be written, and has free space.
    await writeKeyFile(flags.exportKey, Buffer.alloc(1))
    await rm(flags.exportKey)
  }

  const privateKey = flags.key && (await bytesFrom(flags.key, context.io, 'key')).toString('base64')
  const { publication } = await context.client.addPublication({ ...what, privateKey })
  await context.print(PUBLICATION.write(publication), visible(publicationText({ ...publication, problem: NO_PROBLEM })))

  if (flags.exportKey !== undefined) await saveKey(context, publication, flags.exportKey)
  if (!context.json) await printAddress(context, publication)
}

/** Uses `write`, because a line that people copy must not be wrapped. */
async function printAddress(context: Context, { isList, ipnsName }: PublicationStatus): Promise<void> {
  if (!isList) {
    await context.write(
      `For DNSLink, add this DNS record to your domain:\n  _dnslink TXT "dnslink=/ipns/${ipnsName}"\n`,
    )
  }

  const gateway = chooseGateway(await Array.fromAsync(context.client.peers()))
  if (gateway !== undefined) {
    await context.write(
      isList
        ? `In a few seconds, volunteers can run this:\n  ${volunteerCommand({ ipnsName }, gateway)}\n`
        : `In a few seconds, visitors can open this:\n  ${gateway}/ipns/${ipnsName}/\n`,
    )
  }
  noteReach(context, gateway, {
    behindProxy: 'put its address into the line above',
    inContainer: 'and put the address of its host into the line above',
  })
}

/**
 * Ends an IPNS name, which deletes its key. The peer refuses this without `--export-key` or `--delete-key`.
 *
 * @throws {CommandError} when the key cannot be saved; the name stays published then.
 */
export async function unpublishIpns(context: Context, text: string, flags: KeyFlags): Promise<void> {
  const publication = await findPublication(context, text)
  if (flags.exportKey !== undefined) await saveKey(context, publication, flags.exportKey)

  const deleteKey = flags.exportKey !== undefined || flags.deleteKey === true
  await context.client.rmPublication(publication.ipnsName, { deleteKey })
  await context.print(PUBLICATION.write(publication), `/ipns/${publication.ipnsName} is not published any more`)
  if (!context.json) context.note(`${publication.name} stays public, and its last record is valid for up to a year`)
}

/**
 * Returns the IPNS names, only those of `--owner` if it is given. Empty for a user who sees only one owner.
 *
 * @param text - selects a name, or its IPNS name.
 */
export async function listPublications(
  { client, options }: Context,
  text?: string,
): Promise<readonly PublicationStatus[]> {
  if (!(await client.me()).seesAllOwners) return []

  const publications = await Array.fromAsync(client.publications())
  return publications
    .filter(({ owner }) => [undefined, owner, ownerToName(owner)].includes(options.owner))
    .filter(({ name, ipnsName }) => [undefined, name, ipnsName, `/ipns/${ipnsName}`].includes(text))
}

/**
 * Returns the publication for a name, or for its IPNS name.
 *
 * @throws {CommandError} when there is none, or there are several.
 */
export async function findPublication(context: Context, text: string): Promise<PublicationStatus> {
  const [found, other] = await listPublications(context, text)
  if (found !== undefined && other === undefined) return found
  throw new CommandError(`${text} has ${found ? 'several' : 'no'} IPNS names; give one that \`pinset publish\` lists`)
}

/**
 * Writes the private key to a new file that only this user can read. The key is on disk afterwards.
 *
 * @throws {CommandError} when the file cannot be written, or exists. It may have another key.
 */
export async function saveKey(context: Context, { ipnsName }: PublicationStatus, file: string): Promise<void> {
  await writeKeyFile(file, Buffer.from(await context.client.exportKey(ipnsName), 'base64'))
  if (!context.json) context.note(`saved the key in ${file}; keep it secret`)
}

async function writeKeyFile(file: string, key: Uint8Array): Promise<void> {
  await writeFile(file, key, { flag: 'wx', mode: 0o600, flush: true }).catch((cause: unknown) => {
    const reason = isErrno(cause, 'EEXIST') ? `, because ${file} exists` : ` (${messageOf(cause)})`
    throw new CommandError(`cannot save the key${reason}; give the path of a new file`, { cause })
  })
}
