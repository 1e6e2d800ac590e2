/** `pinset link`: lets somebody without a token see a file or folder. */
import { createClient } from '@pinset/client'
import { timeToText } from '@pinset/endpoints'
import type { IpfsLink } from '@pinset/interface'
import { isLoopback, seesAllOwners } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { CommandError } from '../command-error.ts'
import type { Command } from '../command.ts'
import type { Context } from '../context.ts'
import { lifetime, OWNER_OPTION } from '../options/arguments.ts'
import { dateText } from '../output/format.ts'

export const LINK: Command = {
  summary: 'Print a link for somebody who has no token',
  description:
    'Print a link that opens a file or folder in a browser without a token. Whoever has the link sees only this file or folder.',
  arguments: { '<pin[/path]>': 'NAME, NAME@VERSION or CID of a pin, and the path of a file or folder in it' },
  options: {
    '--expire-in <duration>': {
      about: 'end the link after this time, such as 24h or 7d',
      parse: lifetime,
      default: '7d',
    },
    ...OWNER_OPTION,
  },
  examples: ['pinset link photos', 'pinset link photos/cat.jpg --expire-in 30d'],
  run: link,
}

async function link(context: Context, what: string, { expireIn }: { readonly expireIn: number }): Promise<void> {
  const expireAtMs = Date.now() + expireIn
  const { client } = context
  const { cid: root, path, name } = await context.names.findRead(what)
  const { cid, kind } = await entryAt(context, root, path)
  const base = context.publicUrl ?? client.url
  const isFolder = kind === 'directory'
  const fileName = isFolder || name === cid.toString() ? '' : `?filename=${encodeURIComponent(name)}`
  // The peer checks the link of such a user against the user's pins. So the link must name the pin.
  const needsPin = !cid.equals(root) && !seesAllOwners((await client.me()).scope)
  // A link is signed with the token, also if the URL of the API has a password.
  const signer = createClient({ url: client.url, token: await client.token() })
  const signed = needsPin ? signer.link(root, { expireAtMs, path }) : signer.link(cid, { expireAtMs })
  const url = `${signed.replace(client.url, base)}${isFolder ? '/' : fileName}`
  await context.print({ url, cid: cid.toString(), expire_at: timeToText(expireAtMs) }, url)
  if (context.json) return
  const shown = isFolder ? `everything in the folder ${name}` : `the file ${name}`
  context.note(`Whoever has this link can see ${shown} until ${dateText(expireAtMs)} UTC, and nothing else.`)
  if (isLoopback(new URL(base).hostname))
    context.note(
      'The link works only on this machine, because no other can reach the HTTP API. To change that, run `pinset config api.listen 0.0.0.0:9094`, and restart the peer.',
    )
}

/** The link gets the CID of what the user has named. With the CID of the pin, it would show the rest of the pin too. */
async function entryAt({ client }: Context, root: CID, path: string): Promise<Pick<IpfsLink, 'cid' | 'kind'>> {
  const names = path.split('/')
  const name = names.pop() ?? ''
  for await (const entry of client.list(root, { path: names.join('/') })) {
    // A file is its own only entry.
    if (name === '') return entry.cid.equals(root) ? entry : { cid: root, kind: 'directory' }
    if (entry.name === name) return entry
  }
  if (name === '') return { cid: root, kind: 'directory' }
  throw new CommandError(`there is no ${JSON.stringify(path)} in this pin; \`pinset ls PIN\` lists what it contains`)
}
