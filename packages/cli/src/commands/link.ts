/** `pinset link`: lets somebody without a token see a file or folder. */
import { timeToText } from '@pinset/endpoints'

import type { Command } from '../command.ts'
import type { Context } from '../context.ts'
import { lifetime, OWNER_OPTION } from '../options/arguments.ts'
import { dateText, versionText } from '../output/format.ts'
import { noteReach } from '../views/gateway-reach.ts'

export const LINK: Command = {
  summary: 'Print a link for somebody who has no token',
  description:
    'Print a link that opens a file or folder in a browser without a token. Whoever has the link sees only this file or folder. The link ends when its version is removed.',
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
  const found = await context.names.findRead(what)
  const { cid, path, name, request } = found
  const url = await context.client
    .link(request ?? cid, { path, expireAtMs, owner: context.options.owner })
    .catch(async (error: unknown) => (await import('../files/history.ts')).rethrowWithHint(error, context, found))

  await context.print({ url, expire_at: timeToText(expireAtMs) }, url)
  if (context.json) return

  const shown = url.endsWith('/') ? `everything in the folder ${name}` : `the file ${name}`
  context.note(`Whoever has this link can see ${shown} until ${dateText(expireAtMs)} UTC, and nothing else.`)
  if (request?.keep) context.note(`It ends earlier if newer versions replace ${versionText(request)}.`)
  noteReach(context, url, {
    behindProxy: 'run `pinset config api.linkUrl https://HOST`, restart the peer, and make the link again',
    inContainer: 'set PINSET_API_LINK_URL, and repeat this command',
  })
}
