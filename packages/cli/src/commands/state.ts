/** `pinset state`. */
import { EXPORTED_REQUEST } from '@pinset/endpoints'
import type { ExportedRequest } from '@pinset/interface'
import { countText, inBatches } from '@pinset/model'
import { stat } from 'node:fs/promises'

import { CommandError } from '../command-error.ts'
import type { Command } from '../command.ts'
import { stoppedPeer } from '../connection/target.ts'
import type { Context } from '../context.ts'
import { writeFileOnce } from '../files/write-file.ts'
import { visibleJsonLines } from '../output/format.ts'
import { IMPORT } from './import.ts'

const LINES_IN_WRITE = 256

export const STATE: Command = {
  description: 'Write the list of pins to a file, or pin everything in a list',
  commands: {
    export: {
      summary: 'Write the whole pinset to a file',
      description:
        'Write the whole pinset to a file, one line for each pin of each owner, in the format of IPFS Cluster. Also works while the peer is stopped. The file has no content of pins and no keys.',
      arguments: { '[file]': 'the file; it is replaced if it exists. Without a file, print the pins' },
      examples: ['pinset state export pins.ndjson'],
      onClosedOutput: 'fail',
      run: exportPins,
    },
    import: IMPORT,
  },
}

async function exportPins(context: Context, path: string | undefined): Promise<void> {
  const { signal } = context
  const found = path === undefined ? null : await stat(path).catch(() => null)
  if (found?.isDirectory() === true) throw new CommandError(`${path} is a folder; name a file`)
  const directory = stoppedPeer(context.options, context.io.env)
  const batches =
    directory === null
      ? context.client.jsonLines.exportRequests({ signal })
      : requestsToLines((await context.io.loadPeer()).storedPins({ directory, signal }))
  let count = 0
  const chunks = async function* (): AsyncGenerator<Uint8Array> {
    for await (const lines of batches) {
      // A list that is cut off must not end with a line break. Then `--replace` refuses it.
      yield Buffer.from(`${count === 0 ? '' : '\n'}${visibleJsonLines(lines)}`)
      count += lines.length
      context.progress.show(`wrote ${countText(count, 'pin')}`)
    }
    if (count > 0) yield Buffer.from('\n')
  }
  if (path === undefined) {
    try {
      for await (const chunk of chunks()) await context.write(chunk)
      await context.flush()
    } catch (error) {
      context.note('the output is not complete; do not use it')
      throw error
    }
  } else await writeFileOnce(chunks(), path, { replace: true })
  context.progress.remove()
  const where = path === undefined ? '' : ` to ${path}`
  const source = directory === null ? '' : `; the peer in ${directory} is stopped, so others may know newer pins`
  context.note(`wrote ${countText(count, 'pin')}${where}${source}`)
}

async function* requestsToLines(requests: AsyncIterable<ExportedRequest>): AsyncGenerator<readonly string[]> {
  for await (const batch of inBatches(requests, LINES_IN_WRITE))
    yield batch.map((request) => JSON.stringify(EXPORTED_REQUEST.write(request)))
}
