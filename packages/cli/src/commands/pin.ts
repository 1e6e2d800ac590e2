/** `pinset pin`, with `pin add` and `pin update`. */
import type { IpfsPath, ListedRequest } from '@pinset/client'
import { KEEP_ALL, UNNAMED } from '@pinset/interface'
import { parseContentAddress } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { Command, Flags } from '../command.ts'
import type { Context } from '../context.ts'
import {
  CHANGEABLE_OPTIONS,
  content,
  EXPIRE_IN_OPTION,
  MODE_OPTION,
  NAME_OPTION,
  origins,
  OWNER_OPTION,
  pinOptionsOf,
  VISIBILITY_OPTIONS,
} from '../options/arguments.ts'
import { explainingConflict, IF_NEWEST_OPTION, ifNewestOf } from '../options/if-newest.ts'
import { commandText, versionText } from '../output/format.ts'
import {
  noteDomains,
  noteLostMetadata,
  noteNewExpiry,
  notePrivate,
  noteReplacedUnnamed,
  noteStronger,
  noteVainAllocations,
} from '../views/pin-notes.ts'
import { checkPrivate } from '../views/still-public.ts'
import { LIST_PINS } from './list.ts'
import { SET_PIN } from './pin-set.ts'
import { REMOVE } from './remove.ts'
import { WAIT_OPTIONS, waitAndPrint } from './wait-flags.ts'

const ADD_OPTIONS = {
  ...CHANGEABLE_OPTIONS,
  ...NAME_OPTION,
  ...MODE_OPTION,
  ...OWNER_OPTION,
  '--origin <address>': {
    about: 'gateway (https://HOST) or IPFS node (see `ipfs id`) that has the content; may be repeated',
    parse: origins,
  },
  ...WAIT_OPTIONS,
} as const

type AddPinFlags = Flags<typeof ADD_OPTIONS>

const UPDATE_OPTIONS = {
  ...VISIBILITY_OPTIONS,
  '-n, --name <name>': 'name of the new pin, if it should have another one',
  ...EXPIRE_IN_OPTION,
  ...IF_NEWEST_OPTION,
  ...OWNER_OPTION,
  ...WAIT_OPTIONS,
} as const

type UpdateFlags = Flags<typeof UPDATE_OPTIONS>

export const PIN_GROUP: Command = {
  description: 'Pin content that has a CID; list, change and remove pins',
  commands: {
    add: {
      summary: 'Pin a CID on the peers of the cluster',
      description:
        'Pin a CID on the peers of the cluster. Content from outside becomes public; with Kubo, use --public. Uploaded content stays private.',
      arguments: {
        '<cid[/path]>': { about: 'CID or gateway URL of the content, or path below a CID or pin', parse: content },
      },
      options: ADD_OPTIONS,
      examples: ['pinset pin add --name site --wait bafybei…'],
      run: addPin,
    },
    rm: { ...REMOVE, examples: ['pinset pin rm --wait site'] },
    update: {
      summary: 'Pin a new version with the options of an old pin',
      description:
        'Pin a new version with the options of an old pin, on the same peers. It expires only with --expire-in. The old pin stays.',
      arguments: {
        '<old>': 'name or CID of the old pin',
        '<new>': { about: 'CID of the new content, or path of a file or folder below a CID or pin', parse: content },
      },
      options: UPDATE_OPTIONS,
      examples: ['pinset pin update --wait site bafybei…'],
      run: updatePin,
    },
    set: SET_PIN,
    ls: LIST_PINS,
  },
}

/** The gateway of a URL becomes the first origin. */
function splitUrl(text: string, others: readonly string[] = []): { path: string; origin?: readonly string[] } {
  const { path = text, gateway } = parseContentAddress(text) ?? {}
  return gateway === undefined ? { path: text } : { path, origin: [gateway, ...others] }
}

async function addPin(context: Context, what: string, flags: AddPinFlags): Promise<void> {
  const { client, names } = context
  const { path, ...origin } = splitUrl(what, flags.origin)
  const options = await pinOptionsOf(client, { ...flags, ...origin })
  const found = await names.findContent(path)

  // This read serves only the notes. If the peer has a problem, the write reports it.
  const before = await findReplaceable(context, found, flags).catch(() => [])

  const { owner } = context.options
  const { pin, revision, requestId } = await client.pin(
    found,
    { ...options, owner },
    { ifModifiedIndex: flags.ifModifiedIndex },
  )

  const after = await names.requests({ cid: pin.cid, minRevision: revision })
  const request = after.find(({ id }) => id === requestId)
  noteVainAllocations(context, flags, pin)
  await notePrivate(context, flags, pin)
  if (request !== undefined) {
    const own = before.filter((each) => each.cid.equals(request.cid) && each.owner === request.owner)
    const replaced = own.filter((old) => !after.some(({ id }) => id === old.id))
    noteReplacedUnnamed(context, request, replaced)
    noteNewExpiry(context, before, request, replaced)
    noteLostMetadata(context, before, request)
    noteStronger(context, flags, request, after)
  }

  await checkPrivate(context, flags, [{ cid: pin.cid, label: flags.name || pin.cid.toString() }])
  await waitAndPrint(context, flags, { pin, revision, target: 'pinned' })
  if (request !== undefined) await noteNewVersion(context, request, revision)
}

/** Lists at least the requests that this pin may change or replace. */
async function findReplaceable(
  { names }: Context,
  found: CID | IpfsPath,
  flags: AddPinFlags,
): Promise<readonly ListedRequest[]> {
  const { name, expireIn, replication, replicationMin, replicationMax } = flags
  if (name === undefined && expireIn === undefined) return []
  if (typeof found !== 'string') return await names.requests({ cid: found })

  // Only the peer knows the CID of a path. The search for requests without a name reads all pins.
  const mayReplaceUnnamed = (expireIn ?? replication ?? replicationMin ?? replicationMax) !== undefined
  return [
    ...(name ? await names.requests({ name }) : []),
    ...(mayReplaceUnnamed || !name ? await names.requests({ name: UNNAMED }) : []),
  ]
}

/** If the name has other versions, says whether this one is the newest, and what its domains serve. */
async function noteNewVersion(context: Context, request: ListedRequest, minRevision: number): Promise<void> {
  const { id, name, owner } = request
  if (name === UNNAMED) return

  const [newest, previous] = await context.names.requests({ name, owner, limit: 2, minRevision })
  if (previous === undefined) return

  if (newest?.id === id && context.isTerminal) context.note(`${versionText(request)} is the newest version`)
  await noteDomains(context, [request])
}

async function updatePin(context: Context, oldText: string, what: string, flags: UpdateFlags): Promise<void> {
  const { client, names } = context
  const { owner } = context.options
  const { cid: pinUpdate, request } = await names.findWhole(oldText, { isChange: true })
  const own = request === undefined ? await names.ownRequests(pinUpdate) : [request]
  const old = own.toSorted((a, b) => b.createdMs - a.createdMs).find(({ name }) => name !== UNNAMED) ?? own[0]
  const name = flags.name ?? old?.name ?? UNNAMED

  const { path, ...origin } = splitUrl(what)
  const options = {
    ...(await pinOptionsOf(client, { ...flags, ...origin })),
    pinUpdate,
    name,
    owner,
    ifNewest: ifNewestOf(flags),
  }
  const found = await names.findContent(path)
  const { pin, revision } = await explainingConflict(names, name, flags, () =>
    client.pin(found, options, { ifModifiedIndex: flags.ifModifiedIndex }),
  )

  await notePrivate(context, flags, pin)
  await checkPrivate(context, flags, [{ cid: pin.cid, label: name || pin.cid.toString() }])
  await waitAndPrint(context, flags, { pin, revision, target: 'pinned' })
  if (context.json || old === undefined || pin.cid.equals(pinUpdate)) return

  const list = commandText('status', owner, versionText(old))
  // With retention, the cluster removes old versions by itself.
  if (old.keep === KEEP_ALL || name !== old.name) context.note(`the old version is still pinned; see ${list}`)
}
