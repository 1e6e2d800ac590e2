/** `pinset cluster restore` and `pinset cluster resume`. */
import type { Environment } from '@pinset/config'
import { countText } from '@pinset/model'

import { CommandError } from '../command-error.ts'
import type { Command } from '../command.ts'
import { hasPeerList, isInContainer } from '../connection/container.ts'
import { findRunningPeer, findStore, namedApi, withTarget } from '../connection/target.ts'
import type { Context, GlobalOptions } from '../context.ts'
import { explainDamage } from '../files/backup-pins.ts'
import { ListFile } from '../files/list-file.ts'
import { quoted, withDataOption } from '../output/format.ts'
import { describeOldFiles } from './init.ts'

export const RESTORE: Command = {
  summary: 'Make a new cluster from a backup',
  description:
    'Create the first peer of a new cluster from a file of `pinset state export`. The cluster is on hold until `pinset cluster resume`, so you can try this while the old one runs.',
  arguments: { '<file>': 'the backup; - reads standard input' },
  options: {
    '--force': 'replace a stopped peer; its files are moved aside, not deleted',
    '--dry-run': 'only check the backup',
  },
  examples: ['pinset cluster restore pinset.backup', 'pinset cluster restore --dry-run pinset.backup'],
  run: restore,
}

export const RESUME: Command = {
  summary: 'End the hold after a restore or a recovery',
  description:
    'End the hold after a restore or a recovery. The cluster serves outsiders and followers again, and removes what has expired. First repeat each lost change that has removed, denied or hidden content.',
  examples: ['pinset cluster resume'],
  run: resume,
}

async function restore(context: Context, path: string, { force = false, dryRun = false }): Promise<void> {
  const { directory, io, options } = context
  await using file = new ListFile(path, context)
  await file.open({ again: false })
  if (!(await file.isBackup())) {
    const importList = `pinset ${withTarget('state import', options)}`
    throw new CommandError(`${path} is not a backup; to pin everything in a list, use \`${importList}\``)
  }
  if (dryRun) return await checkBackup(context, file)

  await checkDirectory(context, force)
  const { initPeer } = await io.loadPeer()
  const mode = { kind: 'found', backup: file.chunks() } as const
  const { peerId, movedAside } = await initPeer({ directory, env: io.env, mode, force }).catch(explainDamage)

  const oldStore = movedAside === null ? null : await findStore(movedAside)
  const oldFiles = movedAside === null ? [] : describeOldFiles(movedAside, oldStore)
  const oldDisk = oldStore === null ? 'DIR' : quoted(oldStore.directory)
  const nextSteps = withDataOption(nextStepsText(io.env, oldDisk), options.data)
  const text = [`Restored the cluster in ${directory}.`, ...oldFiles, nextSteps].join('\n')
  await context.print({ peerId, directory, movedAside }, text)
}

function nextStepsText(env: Environment, oldDisk: string): string {
  const isContainer = isInContainer(env)
  const openGateway = isContainer ? 'publish the port 9098' : '`pinset config api.gateway 0.0.0.0:9098`'
  const addMachines = hasPeerList(env)
    ? 'Run `pinset cluster new-secret` here. Then start the other listed machines without data; with data, they stay a separate cluster'
    : 'Add other machines: run `pinset invite` here'

  return `The cluster is on hold: it signs nothing, and serves nothing to outsiders or followers. Next:
1. The backup has no settings of machines. Check the name, addresses and Kubo: \`pinset config\`
   If other machines must reach your sites and links: ${openGateway}
   If you use a Kubo, it gives its blocks to everybody, also during the hold.
2. ${isContainer ? 'Start the container of the peer.' : 'Start the peer: `pinset up`'}
3. Copy the content from an old disk: \`pinset state import-blocks ${oldDisk}\`
   If it does not fit on this machine, do step 6 first.
4. Repeat what you have revoked, removed, denied or made private since the backup, and each higher --keep.
   Old tokens work again at once, and old content is served again after the hold.
5. End the hold, unless the old cluster still runs: \`pinset cluster resume\`
6. ${addMachines}`
}

async function checkBackup(context: Context, file: ListFile): Promise<void> {
  const { checkBackupFile } = await context.io.loadPeer()
  const pins = await checkBackupFile(file.chunks()).catch(explainDamage)
  await context.print(
    { pins },
    `The backup is complete, and has ${countText(pins, 'pin')}. Pins with the same CID count as one in the status.`,
  )
}

/** @throws {CommandError} when the new peer cannot be created in the data directory. */
async function checkDirectory({ directory, io, options }: Context, force: boolean): Promise<void> {
  if (namedApi(options, io.env)) {
    throw notRestored('restore a backup on the new machine itself, without --api or PINSET_API', options)
  }

  const { hasPeer } = await io.loadPeer()
  if (findRunningPeer(directory) !== null || (!force && (await hasPeer(directory)))) {
    const stop = isInContainer(io.env) ? 'stop its container' : `stop it with \`pinset ${withTarget('down', options)}\``
    throw notRestored(
      `a backup makes a new cluster, but ${directory} contains a peer. To replace this peer, ${stop}, and use --force`,
      options,
    )
  }
}

function notRestored(reason: string, options: GlobalOptions): CommandError {
  const importPins = `pinset ${withTarget('state import', options)} --pins-only FILE`
  return new CommandError(
    `nothing has changed: ${reason}. To bring back only the pins, into a running cluster, use \`${importPins}\``,
  )
}

async function resume(context: Context): Promise<void> {
  const { revision } = await context.client.resume()
  await context.print({ revision }, 'the cluster serves outsiders and followers')

  // IPNS names go on waiting.
  const { problems = [] } = await context.client.cluster()
  for (const { message } of problems) context.note(message)
}
