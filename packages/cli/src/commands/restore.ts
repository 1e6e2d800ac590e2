/** What `pinset state import` does with a backup. */
import { EXPORTED_REQUEST } from '@pinset/endpoints'
import { CorruptError } from '@pinset/interface'
import { countText } from '@pinset/model'

import { CommandError } from '../command-error.ts'
import { findRunningPeer, namedApi } from '../connection/target.ts'
import type { Context } from '../context.ts'
import type { ListFile } from '../files/list-file.ts'
import { withDataOption } from '../output/format.ts'

const PINS_ONLY = 'To bring back only the pins, into a running cluster, add --pins-only'
const NEXT_STEPS = `Tokens that you revoked after the backup work again. Next:
1. The backup has no settings of machines. Check the name, addresses and Kubo: \`pinset config\`
   If other machines must reach your sites and links: \`pinset config api.gateway 0.0.0.0:9098\`
2. Start the peer: \`pinset up\`
3. Copy the content from an old disk: \`pinset state import-blocks DIR\`
4. Add other machines: run \`pinset invite\` here`

export async function restoreCluster(
  context: Context,
  file: ListFile,
  { force = false, dryRun = false, ...others }: { readonly force?: boolean; readonly dryRun?: boolean },
): Promise<void> {
  const { directory, io, options } = context
  const refuse = (reason: string): Error => new CommandError(`nothing has changed: ${reason}. ${PINS_ONLY}`)
  if (Object.keys(others).length > 0) {
    throw refuse(
      'a whole backup takes only the options --force and --dry-run; name the peer later with `pinset config`',
    )
  }
  if (dryRun) {
    let pins = 0
    for await (const { length } of backupToLines(context, file.chunks())) pins += length
    return await context.print({ pins }, `The backup is complete, and has ${countText(pins, 'pin')}.`)
  }
  const { hasPeer, initPeer } = await io.loadPeer()
  if (namedApi(options, io.env)) throw refuse('restore a backup on the new machine itself, without --api or PINSET_API')
  if (findRunningPeer(directory) !== null || (!force && (await hasPeer(directory)))) {
    throw refuse(
      `a backup makes a new cluster, but ${directory} contains a peer. To replace this peer, stop it with \`pinset down\`, and add --force`,
    )
  }
  const mode = { kind: 'found', backup: file.chunks() } as const
  const { peerId, movedAside } = await initPeer({ directory, env: io.env, mode, force }).catch(explainDamage)
  const aside = movedAside === null ? '' : ` The files that were there are now in ${movedAside}.`
  const text = `Restored the cluster in ${directory}.${aside}\n${withDataOption(NEXT_STEPS, options.data)}`
  await context.print({ peerId, directory, movedAside }, text)
}

/** The pins of a backup, in the format of IPFS Cluster. */
export async function* backupToLines({ io }: Context, file: AsyncIterable<Uint8Array>): AsyncGenerator<string[]> {
  try {
    for await (const requests of (await io.loadPeer()).readBackupPins(file)) {
      yield requests.map((request) => JSON.stringify(EXPORTED_REQUEST.write(request)))
    }
  } catch (error) {
    explainDamage(error)
  }
}

export async function* listBackupPins(context: Context, file: ListFile): AsyncGenerator<Uint8Array> {
  for await (const lines of backupToLines(context, file.chunks())) yield Buffer.from(`${lines.join('\n')}\n`)
}

function explainDamage(cause: unknown): never {
  if (!(cause instanceof CorruptError)) throw cause
  const advice = 'Copy it again, or take another one from the folder `backups` of any peer'
  throw new CommandError(`the backup is damaged (${cause.message}), so nothing has changed. ${advice}`, { cause })
}
