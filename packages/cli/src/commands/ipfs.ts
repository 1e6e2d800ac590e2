/** `pinset ipfs`. */
import { GARBAGE } from '@pinset/endpoints'
import { NO_ERROR, type PeerGarbage } from '@pinset/interface'
import { bytesText, countText } from '@pinset/model'

import { refusal } from '../command-error.ts'
import type { Command } from '../command.ts'
import type { Context } from '../context.ts'
import { resultsText } from '../output/format.ts'

export const IPFS: Command = {
  description: 'Manage the IPFS nodes',
  commands: {
    gc: {
      summary: 'Free disk space now',
      description:
        'Delete removed files from the disks now, for good. The built-in IPFS node also does this by itself after 7 days, or when its disk is almost full. A Kubo also keeps the files that have moved to another peer. It deletes garbage by itself only with `ipfs daemon --enable-gc`, near its `Datastore.StorageMax`. On a shared Kubo, this command also deletes the unpinned blocks of other users.',
      options: { '--local': 'only on the peer that you ask' },
      examples: ['pinset ipfs gc'],
      run: collectGarbage,
    },
  },
}

async function collectGarbage(context: Context, { local = false }): Promise<void> {
  const peers = await context.client.collectGarbage({ local })
  await context.print(GARBAGE.write(peers), resultsText(peers, garbageText))
  if (peers.some(({ error }) => error !== NO_ERROR)) {
    throw refusal('some peers could not delete their garbage; solve the errors above, and run the command again')
  }
}

function garbageText({ blocks, freedBytes }: PeerGarbage): string {
  return `deleted ${countText(blocks, 'block')}${freedBytes === null ? '' : `, freed ${bytesText(freedBytes)}`}`
}
