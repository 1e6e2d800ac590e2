/** `pinset publish`. */
import type { DomainStatus, PeerInfo } from '@pinset/client'
import { DOMAIN, domainInUseText, parseDomain, PUBLICATION, publicationText } from '@pinset/endpoints'
import type { OwnedName } from '@pinset/interface'
import { checkWebsite, isLoopback, ownerToName } from '@pinset/model'

import { CommandError, refusal } from '../command-error.ts'
import type { Command, Flags } from '../command.ts'
import type { Context } from '../context.ts'
import { ALLOW_SECRETS_OPTION, collected, OWNER_OPTION } from '../options/arguments.ts'
import { someOf } from '../options/names.ts'
import { commandText, visible } from '../output/format.ts'
import type { Column } from '../output/table.ts'
import { domainsText } from '../views/pin-notes.ts'
import { EXPORT_KEY_OPTION, findPublication, listPublications, publishIpns, saveKey } from './publish-ipns.ts'

const COLUMNS: readonly Column<DomainStatus>[] = [
  { title: 'DOMAIN', least: 30, cell: ({ domain }) => domain },
  { title: 'NAME', least: 12, cell: ({ name }) => name },
  { title: 'VERSION', least: 7, cell: ({ served }) => `${served?.version ?? 'none'}` },
  { title: 'OWNER', least: 5, cell: ({ owner }) => ownerToName(owner) },
  { title: '', least: 40, cell: ({ problem }) => problem },
]
const CHECK_WAIT_MS = 5000

const OPTIONS = {
  '--domain <domain>': {
    about: 'a host name, such as www.example.org or site.localhost; may be repeated',
    parse: collected,
  },
  '--ipns': 'publish the name with IPNS',
  '--pinset': 'publish the list of all public pins with IPNS, for volunteers',
  '--key <file>': 'use this key from `ipfs key export`; - is standard input',
  ...EXPORT_KEY_OPTION,
  '--replace': { about: 'also if the domain serves another name', needs: 'domain' },
  ...ALLOW_SECRETS_OPTION,
  ...OWNER_OPTION,
} as const

type PublishFlags = Flags<typeof OPTIONS>

export const PUBLISH: Command = {
  summary: 'Serve a name as a web site',
  description:
    'Serve a name as a web site under a domain or an IPNS name. The site follows the newest version, and everybody can read it. Without arguments, list what is published.',
  usage: '[options] [<pin> --domain <domain> | <pin> --ipns]',
  arguments: { '[pin]': 'the name' },
  options: OPTIONS,
  examples: [
    'pinset publish site --domain www.example.org',
    'pinset publish site --ipns',
    'pinset publish --pinset',
    'pinset publish',
  ],
  async run(context, name: string | undefined, flags: PublishFlags) {
    const { domain, ipns, pinset, key, exportKey } = flags
    if (pinset === true) {
      if ((name ?? domain) !== undefined) throw new CommandError('--pinset takes no name and no domain; leave them out')
      return await publishIpns(context, { isList: true }, flags)
    }

    if (name === undefined) return await listPublished(context, flags)
    if (ipns === true || (key ?? exportKey) === undefined) return await publish(context, name, flags)

    if (exportKey === undefined || (key ?? domain) !== undefined) {
      throw new CommandError('a key is for IPNS; add --ipns')
    }
    await saveKey(context, await findPublication(context, name), exportKey)
  },
}

async function listPublished(context: Context, flags: PublishFlags): Promise<void> {
  if ((flags.domain ?? flags.key ?? flags.exportKey) !== undefined) {
    throw new CommandError('name what to publish, such as `pinset publish site --domain www.example.org`')
  }

  const { client, options } = context
  const domains = flags.ipns === true ? [] : await Array.fromAsync(client.domains({ owner: options.owner }))
  const publications = await listPublications(context)
  const documents = [...domains.map(DOMAIN.write), ...publications.map(PUBLICATION.write)]
  if (context.json) return await context.printAll(documents, (each) => each)

  const none = 'nothing is published; `pinset publish NAME --domain HOST` serves a name as a web site'
  if (domains.length > 0 || publications.length === 0) await context.printTable(COLUMNS, domains, none)
  for (const each of publications) await context.print(null, visible(publicationText(each)))
}

async function publish(context: Context, text: string, flags: PublishFlags): Promise<void> {
  const { replace, allowSecrets } = flags
  const hosts = (flags.domain ?? []).map(parseDomain)
  const { client, options } = context
  const { request, hasNumber } = await context.names.findVersions(text, { isChange: true })
  const { name, owner, cid } = request
  if (hasNumber) {
    throw new CommandError(
      `a domain follows the newest version, so leave out the number; to serve an old version, run ${commandText('rollback', options.owner, text)}`,
    )
  }
  if (hosts.length === 0 && flags.ipns !== true) {
    throw new CommandError(
      'add a host name, such as --domain www.example.org, or --domain site.localhost to try it, or --ipns',
    )
  }
  if (hosts.length > 0 && replace !== true) await checkDomainsAreFree(context, hosts, request)

  const published: DomainStatus[] = []
  if (flags.ipns === true) await publishIpns(context, { name, owner, allowSecrets }, flags)
  try {
    for (const host of hosts) {
      const { domain } = await client.publish(name, { domain: host, owner, replace, allowSecrets })
      published.push(domain)
      await context.print(DOMAIN.write(domain), visible(domainsText(domain)))
    }
  } finally {
    if ((published.length > 0 || flags.ipns === true) && !context.json) {
      context.note(`${name} is public: everybody can read all files of this version and of later versions`)
    }
  }

  // A partial version is not served, so visitors get an older one.
  const site = (request.isPartial && published[0]?.served?.cid) || cid
  const warning = await checkWebsite(site, client.list(site, { signal: AbortSignal.timeout(CHECK_WAIT_MS) }))
  if (warning !== undefined) context.note(`warning: ${name} ${warning}`)
  await (await import('../files/published-symlinks.ts')).warnOfSymlinks(context, site, CHECK_WAIT_MS)
  if (context.json || hosts.length === 0) return

  const peers = await Array.fromAsync(client.peers())
  for (const line of nextSteps(published, peers)) context.note(line)
}

/** The peer checks each domain again, but by then an earlier argument has made the name public. */
async function checkDomainsAreFree({ client }: Context, hosts: readonly string[], site: OwnedName): Promise<void> {
  for await (const present of client.domains()) {
    const isOtherSite = present.owner !== site.owner || present.name !== site.name
    if (isOtherSite && hosts.includes(present.domain)) throw refusal(domainInUseText(present.domain, present))
  }
}

function nextSteps(published: readonly DomainStatus[], peers: readonly PeerInfo[]): readonly string[] {
  const gateways = peers
    .flatMap(({ id, name, gateway }) => (gateway === undefined ? [] : { name: name || id, url: new URL(gateway) }))
    .sort((a, b) => a.name.localeCompare(b.name))
  const [first] = gateways
  if (first === undefined) {
    return ['No peer has a public gateway. Run `pinset config api.gateway 127.0.0.1:9098` on a peer, and restart it.']
  }

  const hosts = published.map(({ domain }) => domain)
  const real = hosts.filter((host) => !host.endsWith('.localhost'))
  if (real.length === 0) {
    return someOf(gateways.map(({ name, url }) => `On ${name}, open http://${hosts[0]}${url.port && `:${url.port}`}/`))
  }

  const isLocal = ({ url }: typeof first): boolean => isLoopback(url.hostname)
  return [
    'These peers serve it:',
    ...someOf(gateways.map((each) => `  ${each.name}  ${each.url.origin}${isLocal(each) ? ' (only locally)' : ''}`)),
    'Next:',
    `  1. Point the DNS record of ${real.join(' and ')} at one of these machines.`,
    '  2. Run a proxy for HTTPS there, such as:',
    `     \`caddy reverse-proxy --from ${real[0]} --to ${first.url.host}\``,
    ...(gateways.every(isLocal)
      ? [
          '     For a proxy on another machine, change this setting and restart the peer:',
          '     `pinset config api.gateway 0.0.0.0:9098`',
        ]
      : []),
    `  3. Open https://${real[0]}/`,
  ]
}
