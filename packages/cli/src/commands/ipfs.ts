/** `pinset ipfs`. */
import { GARBAGE } from '@pinset/endpoints'
import { type PeerGarbage } from '@pinset/interface'
import { bytesText, countText } from '@pinset/model'
import { Command } from 'commander'

import { refusal } from '../command-error.ts'
import type { Context } from '../context.ts'
import { example } from '../options/arguments.ts'
import { resultsText } from '../output/format.ts'

export function ipfsCommand(context: Context): Command {
  const gc = new Command('gc')
    .description(
      'Delete removed files from the disks now, for good. The peers also do this by themselves after 7 days, or when a disk is almost full.',
    )
    .summary('Free disk space now')
    .option('--local', 'only on the peer that you ask')
    .action(async ({ local }: { readonly local?: boolean }) => {
      const { client } = context
      const peers = await client.collectGarbage({ signal: context.signal, ...(local === undefined ? {} : { local }) })
      await context.print(GARBAGE.write(peers), resultsText(peers, garbageText))
      if (peers.some(({ error }) => error !== ''))
        throw refusal('some peers could not delete their garbage; solve the errors above, and run the command again')
    })
  return new Command('ipfs').description('Manage the IPFS nodes').addCommand(example(gc, 'pinset ipfs gc'))
}

function garbageText({ blocks, freedBytes }: PeerGarbage): string {
  return `deleted ${countText(blocks, 'block')}${freedBytes === null ? '' : `, freed ${bytesText(freedBytes)}`}`
}
