/** `pinset unpublish`. */
import type { DomainStatus } from '@pinset/client'
import { DOMAIN, LIST_NAME } from '@pinset/endpoints'
import type { OwnedName } from '@pinset/interface'
import { visibilityOf } from '@pinset/model'
import { domainToASCII } from 'node:url'

import { CommandError, refusal } from '../command-error.ts'
import type { Command, Flags } from '../command.ts'
import type { Context } from '../context.ts'
import { collected, OWNER_OPTION } from '../options/arguments.ts'
import { someOf } from '../options/names.ts'
import { commandText } from '../output/format.ts'
import { EXPORT_KEY_OPTION, listPublications, unpublishIpns } from './publish-ipns.ts'

const OPTIONS = {
  '--domain <domain>': { about: 'end only this domain; may be repeated', parse: collected },
  '--ipns': 'end only the IPNS name',
  '--pinset': { about: 'end the IPNS name of the list of pins', conflicts: 'domain' },
  ...EXPORT_KEY_OPTION,
  '--delete-key': 'delete the key of the IPNS name without saving it',
  ...OWNER_OPTION,
} as const

type UnpublishFlags = Flags<typeof OPTIONS>

export const UNPUBLISH: Command = {
  summary: 'Stop serving a name as a web site',
  description:
    'End all domains and the IPNS name of a name, or only some of them. Its versions stay pinned and public.',
  arguments: { '[site]': 'the name, one of its domains, or its IPNS name' },
  options: OPTIONS,
  examples: [
    'pinset unpublish site',
    'pinset unpublish site --domain www.example.org',
    'pinset unpublish site --ipns --export-key site.key',
  ],
  async run(context, text: string | undefined, flags: UnpublishFlags) {
    if ((text === undefined) !== (flags.pinset === true)) throw new CommandError('give a name, a domain, or --pinset')
    if (text === undefined) return await unpublishIpns(context, LIST_NAME, flags)

    const { domains, endsIpns } = await select(context, text, flags)
    if (!endsIpns && flags.exportKey !== undefined) {
      throw new CommandError(
        'this ends no IPNS name, so there is no key to save; add --ipns, or leave out --export-key',
      )
    }
    if (!endsIpns && flags.deleteKey === true) {
      throw new CommandError(
        'this ends no IPNS name, so there is no key to delete; add --ipns, or leave out --delete-key',
      )
    }

    // This comes first, because it is refused without a choice about the key.
    if (endsIpns) await unpublishIpns(context, text, flags)

    for (const each of domains) {
      const { domain } = await context.client.unpublish(each.domain)
      await context.print(DOMAIN.write(domain), `${domain.domain} is not published any more`)
    }
    if (domains[0] !== undefined && !context.json) await noteWhatStays(context, domains[0])
  },
}

/** @throws {CommandError} when the arguments name something that is not published, or several names. */
async function select(
  context: Context,
  text: string,
  flags: UnpublishFlags,
): Promise<{ readonly domains: readonly DomainStatus[]; readonly endsIpns: boolean }> {
  const all = await Array.fromAsync(context.client.domains({ owner: context.options.owner }))

  if (flags.domain !== undefined || flags.ipns === true) {
    const domains = (flags.domain ?? []).map((host) => {
      const found = all.find((each) => each.name === text && hasHost(each, host))
      if (found === undefined) throw refusal(`${text} is not published as ${host}; see \`pinset publish\``)
      return found
    })
    return { domains: [...new Set(domains)], endsIpns: flags.ipns === true }
  }

  const domains = all.filter((each) => each.name === text || hasHost(each, text))
  const publications = await listPublications(context, text)
  const [first, ...others] = [...domains, ...publications]
  if (first === undefined) throw refusal(`${text} is not published; \`pinset publish\` lists what is`)
  if (others.some(({ owner, name }) => owner !== first.owner || name !== first.name)) {
    throw new CommandError(`${text} may mean several sites; add --owner, or give a name with --domain or --ipns`)
  }
  return { domains, endsIpns: publications.length > 0 }
}

function hasHost({ domain }: DomainStatus, host: string): boolean {
  return domain === domainToASCII(host.replace(/\.$/u, ''))
}

async function noteWhatStays(context: Context, { owner, name }: OwnedName): Promise<void> {
  const { client, names } = context
  const publications = (await listPublications(context, name)).filter((each) => each.owner === owner)
  const others = [
    ...(await Array.fromAsync(client.domains({ name, owner }), ({ domain }) => domain)),
    ...publications.map(({ ipnsName }) => `/ipns/${ipnsName}`),
  ]
  if (others.length > 0) return context.note(`${name} is still published under ${someOf(others).join(', ')}`)

  if (!(await names.requests({ name, owner })).some((version) => visibilityOf(version) === 'public')) return
  const hide = commandText('pin set --private --all', owner === (await names.owner()) ? undefined : owner, name)
  context.note(`${name} and its next versions stay public for everybody who knows a CID; to change that: ${hide}`)
}
