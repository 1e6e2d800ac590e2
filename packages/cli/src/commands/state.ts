/** `pinset state`. */
import { BACKUP_SIGNATURE } from '@pinset/interface'
import { bytesText, countText } from '@pinset/model'
import { stat } from 'node:fs/promises'
import { finished } from 'node:stream/promises'
import { createGunzip } from 'node:zlib'

import { CommandError } from '../command-error.ts'
import type { Command } from '../command.ts'
import { stoppedPeer } from '../connection/target.ts'
import type { Context } from '../context.ts'
import { backupToLines } from '../files/backup-pins.ts'
import { writeFileOnce } from '../files/write-file.ts'
import { restrictOutput } from '../options/secrets.ts'
import { visibleJsonLines } from '../output/format.ts'
import { IMPORT } from './import.ts'

export const STATE: Command = {
  description: 'Back up the cluster, or pin everything in a list',
  commands: {
    export: {
      summary: 'Write a backup of the cluster',
      description:
        'Write a backup of the cluster: pins, users, tokens, quotas, domains, settings, follows, keys and deny rules, but no content. Keep it secret. `pinset cluster restore` reads it. Also works while the peer is stopped.',
      arguments: { '[file]': 'the file; it is replaced if it exists. Without a file, write to standard output' },
      options: { '--pins-only': 'write only the pins, as lines in the format of IPFS Cluster' },
      examples: ['pinset state export pinset.backup', 'pinset state export --pins-only pins.ndjson'],
      onClosedOutput: 'fail',
      run: exportState,
    },
    import: IMPORT,
    'import-blocks': {
      summary: 'Copy missing content from an old disk',
      description:
        'Copy the content that the pins of the cluster lack from an old disk. The disk is only read, and may be damaged. Repeat the command to continue, or with another disk.',
      arguments: { '<source>': 'the data directory of an old peer, its folder ipfs, or the API URL of an old Kubo' },
      examples: ['pinset state import-blocks /mnt/old/.pinset', 'pinset state import-blocks http://127.0.0.1:5001'],
      run: async (context, source: string) => (await import('../files/old-disk.ts')).importBlocks(context, source),
    },
  },
}

/** Shows how much is written, such as `3 pins`. */
type Report = (amount: string) => void

async function exportState(context: Context, path: string | undefined, { pinsOnly = false }): Promise<void> {
  const { io, signal } = context
  const found = path === undefined ? undefined : await stat(path).catch(() => undefined)
  if (found?.isDirectory() === true) throw new CommandError(`${path} is a folder; name a file`)
  if (path === undefined && !pinsOnly && io.stdout.isTTY === true) {
    throw new CommandError('name a file for the backup, or add --pins-only to print the pins')
  }

  const directory = stoppedPeer(context.options, io.env)
  const warn = (warning: string): void => context.note(warning)
  const salvaged = directory === null ? null : (await io.loadPeer()).salvageBackup({ directory, signal, warn })

  let amount = countText(0, 'pin')
  const report: Report = (text) => {
    amount = text
    context.progress.show(`wrote ${amount}`)
  }
  const chunks = pinsOnly
    ? joinLines(salvaged ? backupToLines(context, salvaged) : context.client.jsonLines.exportRequests(), report)
    : checkComplete(salvaged ?? context.client.backup(), report)

  if (path === undefined) {
    if (!pinsOnly) restrictOutput(context)
    try {
      for await (const chunk of chunks) await context.write(chunk)
      await context.flush()
    } catch (error) {
      context.note('the output is not complete; do not use it')
      throw error
    }
  } else {
    await writeFileOnce(chunks, path, { replace: true, isBackup: !pinsOnly })
  }

  context.progress.remove()
  const where = path === undefined ? '' : ` to ${path}`
  const source = directory === null ? '' : `; the peer in ${directory} is stopped, so others may know newer pins`
  context.note(`wrote ${amount}${where}${source}`)
}

async function* joinLines(batches: AsyncIterable<readonly string[]>, report: Report): AsyncGenerator<Uint8Array> {
  let count = 0
  for await (const lines of batches) {
    // A list that is cut off must not end with a line break. Then `--replace` refuses it.
    yield Buffer.from(`${count === 0 ? '' : '\n'}${visibleJsonLines(lines)}`)
    count += lines.length
    report(countText(count, 'pin'))
  }
  if (count > 0) yield Buffer.from('\n')
}

/**
 * A proxy may end a broken response as if it were complete. The checksum of gzip shows this now, and not only at the
 * restore.
 */
async function* checkComplete(backup: AsyncIterable<Uint8Array>, report: Report): AsyncGenerator<Uint8Array> {
  const gunzip = createGunzip().resume()
  const failure = finished(gunzip).catch((error: unknown) => error)

  let bytes = 0
  for await (const chunk of backup) {
    const compressed = chunk.subarray(Math.max(0, BACKUP_SIGNATURE.length - bytes))
    await Promise.race([failure, new Promise((resolve) => gunzip.write(compressed, resolve))])
    bytes += chunk.length
    report(`a backup of ${bytesText(bytes)}`)
    yield chunk
  }

  gunzip.end()
  if (await failure) {
    throw new CommandError('the backup is incomplete; see the log of the peer, and run the command again')
  }
}
