/** `pinset pin set`. */
import type { FoundPin, ListedRequest, RequestChange } from '@pinset/client'
import { LISTED_REQUEST } from '@pinset/endpoints'
import { ALL_PEERS, KEEP_ALL } from '@pinset/interface'
import { countText, visibilityOf } from '@pinset/model'

import { CommandError, refusal } from '../command-error.ts'
import type { Command, Flags } from '../command.ts'
import type { Context } from '../context.ts'
import {
  CHANGEABLE_OPTIONS,
  lifetime,
  MODE_OPTION,
  OWNER_OPTION,
  pinOptionsOf,
  versionCount,
} from '../options/arguments.ts'
import { someOf } from '../options/names.ts'
import type { PinNames } from '../options/pin-names.ts'
import { commandText, dateText, replicationText, tagsText, versionText, visible } from '../output/format.ts'
import { noteDomains, noteNewExpiry, noteStronger, noteVainAllocations } from '../views/pin-notes.ts'
import { failIfStillPublic, findStillPublic, noteKubos } from '../views/still-public.ts'

const OPTIONS = {
  ...CHANGEABLE_OPTIONS,
  '--expire-in <duration>': {
    about: 'remove the pin after this time, such as 24h or 7d, or never',
    parse: (text: string) => (text === 'never' ? Infinity : lifetime(text)),
  },
  ...MODE_OPTION,
  '--keep <n>': {
    about: 'keep this many versions, or all; removes older ones, now and with each new version',
    parse: versionCount,
  },
  '--all': 'change all versions of the name',
  ...OWNER_OPTION,
} as const

type SetFlags = Flags<typeof OPTIONS>

export const SET_PIN: Command = {
  summary: 'Change the options of a pin',
  description:
    'Change the given options of a pin. A name means its newest version; its visibility, copies and --keep also hold for all later versions.',
  arguments: { '<pin>': 'NAME, NAME@VERSION or CID of the pin' },
  options: OPTIONS,
  examples: ['pinset pin set site --public', 'pinset pin set photos --keep 30'],
  run: setPin,
}

async function setPin(context: Context, what: string, flags: SetFlags): Promise<void> {
  const { client, names } = context
  const change: RequestChange = {
    ...(await pinOptionsOf(client, flags)),
    ...(flags.expireIn === Infinity ? { expireAtMs: null } : {}),
    ...(flags.keep === undefined ? {} : { keep: flags.keep }),
  }
  if (Object.keys(change).every((option) => option === 'allowSecrets')) {
    throw new CommandError('add an option to change, such as --public, --private, --replication or --keep')
  }

  const found = await names.findWhole(what, { isChange: true })
  const before = await requestsOf(names, found, flags)
  // The newest version comes last, because its retention may remove the others.
  const changed = await changeEach(context, before.toReversed(), change)

  const labelled = changed.map((request) => ({ request, cid: request.cid, label: versionText(request) }))
  const reasons = await findStillPublic(context, flags.private === true ? labelled : [])
  for (const each of labelled) {
    const { request } = each
    await context.print(LISTED_REQUEST.write(request), visible(changeText(request, change, reasons.has(each))))
    noteVainAllocations(context, flags, request)
    noteNewExpiry(context, before, request)
    const others = (await names.requests({ cid: request.cid })).filter(({ id }) => !before.some((own) => own.id === id))
    // The error below names the pin that keeps the content public.
    noteStronger(context, { ...flags, private: false }, request, others)
  }
  await noteDomains(context, changed)

  const stillPublic = found.versions.filter((each) => !before.includes(each) && visibilityOf(each) === 'public')
  if (flags.private === true && stillPublic[0] !== undefined) {
    const all = commandText('pin set --private --all', context.options.owner, stillPublic[0].name)
    context.note(
      `${countText(stillPublic.length, 'other version is', 'other versions are')} still public; to change that: ${all}`,
    )
  }

  failIfStillPublic(reasons)
  if (flags.private === true && !context.json) {
    await noteKubos(context, "; even then, a public folder may still contain it, and Pinset's gateway serves that")
  }
}

/** The peer may refuse one version for its content. Its error does not mention the versions before. */
async function changeEach(
  context: Context,
  requests: readonly ListedRequest[],
  change: RequestChange,
): Promise<readonly ListedRequest[]> {
  const changed: ListedRequest[] = []
  for (const request of requests) {
    try {
      changed.push((await context.client.changeRequest(request.id, change)).request)
    } catch (error) {
      const labels = someOf(changed.map((each) => versionText(each)))
      if (labels.length > 0) context.note(`changed ${labels.join(', ')}; stopped at ${versionText(request)}`)
      throw error
    }
  }
  return changed
}

async function requestsOf(names: PinNames, found: FoundPin, flags: SetFlags): Promise<readonly ListedRequest[]> {
  const { cid, request, versions, hasNumber } = found
  if ((request === undefined || hasNumber) && (flags.keep !== undefined || flags.all === true)) {
    throw new CommandError(`${flags.all === true ? '--all' : '--keep'} needs a name, without a version`)
  }
  if (request !== undefined) return flags.all === true ? versions : [request]

  const own = await names.ownRequests(cid)
  if (own.length > 0) return own

  const hint = (await names.otherVersionHint(cid)) ?? '`pinset pin add` pins it'
  throw refusal(`${cid.toString()} is not pinned; ${hint}`)
}

/** For example `site@3 is public: every IPFS node that knows the CID can get it`. */
function changeText(request: ListedRequest, change: RequestChange, isStillPublic: boolean): string {
  const { expireAtMs, keep } = request
  const parts = [
    (change.replicationFactorMin ?? change.replicationFactorMax) !== undefined && copiesText(request),
    change.userAllocations !== undefined && `prefers ${countText(request.userAllocations.length, 'peer')}`,
    change.expireAtMs !== undefined &&
      (expireAtMs === null ? 'never expires' : `expires at ${dateText(expireAtMs)} UTC`),
    change.mode !== undefined && (request.mode === 'direct' ? 'keeps only its first block' : 'keeps all blocks'),
    change.metadata !== undefined && `has the metadata ${tagsText(request.metadata)}`,
    change.keep !== undefined && `keeps ${keep === KEEP_ALL ? 'all versions' : countText(keep, 'version')}`,
    change.visibility === 'public' && 'is public: every IPFS node that knows the CID can get it',
    change.visibility === 'private' &&
      (isStillPublic
        ? 'asks to be private'
        : 'is private: only members get it, but other nodes keep what they have fetched, and whatever a public pin or folder contains stays public'),
  ]

  const subject = Object.keys(change).join() === 'keep' ? request.name : versionText(request)
  return `${subject} ${parts.filter(Boolean).join(', and ')}`
}

/** The allocations are those of all pins of the content, also of other owners. */
function copiesText({
  replicationFactorMin: min,
  replicationFactorMax: max,
  allocations,
  isSharded,
}: ListedRequest): string {
  const wanted = replicationText({ min, max })
  if (isSharded === true) return `asks for ${wanted} for each of its shards`

  const copies = allocations.length || ALL_PEERS
  if (max === ALL_PEERS || (copies !== ALL_PEERS && copies <= max)) return `will be kept on ${wanted}`
  return `asks for ${wanted}, but another pin keeps the content on ${replicationText({ min: copies, max: copies })}`
}
