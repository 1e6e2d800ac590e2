/** `pinset pin`, with `pin add` and `pin update`. */
import { Command } from 'commander'

import type { Context } from '../context.ts'
import type { PinFlags } from '../options/arguments.ts'
import {
  content,
  example,
  expireInOption,
  ifNewestOption,
  modeOption,
  origins,
  ownerOption,
  pinOptionsOf,
  withPinFlags,
  withVisibilityFlags,
} from '../options/arguments.ts'
import { explainingConflict, type IfNewestFlags, ifNewestOf } from '../options/if-newest.ts'
import { commandText, quoted, versionText } from '../output/format.ts'
import {
  noteEndOfRetention,
  noteNewExpiry,
  notePrivate,
  noteStronger,
  noteVainAllocations,
} from '../views/pin-notes.ts'
import { checkPrivate } from '../views/still-public.ts'
import { importCommand } from './import.ts'
import { listCommand } from './list.ts'
import { setPinCommand } from './pin-set.ts'
import { removeCommand } from './remove.ts'
import { waitAndPrint, type WaitFlags, withWaitFlags, writeOptions } from './wait-flags.ts'

type UpdateFlags = PinFlags & WaitFlags & IfNewestFlags

interface AddPinFlags extends PinFlags, WaitFlags {
  readonly newVersion?: boolean
}

export function pinCommand(context: Context): Command {
  const add = withPinFlags(
    new Command('add')
      .description('Pin a CID on the peers of the cluster')
      .argument('<cid[/path]>', 'CID of the content, or path of a file or folder below a CID or pin', content),
    'r',
  )
    .addOption(modeOption())
    .addOption(ownerOption())
    .option('--new-version', 'make the CID the newest version of --name, with the options of the version before')
    .option(
      '--origin <multiaddr>',
      'address of an IPFS node that has the content; `ipfs id` prints it there; may be repeated',
      origins,
    )
    .action((what: string, flags: AddPinFlags) => addPin(context, what, flags))
  const update = withVisibilityFlags(new Command('update'))
    .description(
      'Pin a new version with the options of an old pin, on the same peers. It expires only with --expire-in. The old pin stays.',
    )
    .summary('Pin a new version with the options of an old pin')
    .argument('<old>', 'name or CID of the old pin')
    .argument('<new>', 'CID of the new content, or path of a file or folder below a CID or pin', content)
    .option('-n, --name <name>', 'name of the new pin, if it should have another one')
    .addOption(expireInOption())
    .addOption(ifNewestOption())
    .addOption(ownerOption())
    .action((old: string, what: string, flags: UpdateFlags) => updatePin(context, old, what, flags))
  return new Command('pin')
    .description('Add, remove and list pins')
    .addCommand(example(withWaitFlags(add), 'pinset pin add --name site --wait bafybei…'))
    .addCommand(importCommand(context), { hidden: true }) // the same as `pinset state import`
    .addCommand(example(removeCommand(context), 'pinset pin rm --wait site'))
    .addCommand(example(withWaitFlags(update), 'pinset pin update --wait site bafybei…'))
    .addCommand(example(setPinCommand(context), 'pinset pin set site --public', 'pinset pin set photos --keep 30'))
    .addCommand(example(listCommand(context), 'pinset pin ls', 'pinset pin ls --json site'))
}

async function addPin(context: Context, what: string, flags: AddPinFlags): Promise<void> {
  const { client, names } = context
  const options = { ...(await pinOptionsOf(context, flags)), newVersion: flags.newVersion }
  const found = await names.findContent(what)
  // Only the peer knows the CID of a path.
  const filters = typeof found === 'string' ? { name: flags.name ?? '' } : { cid: found }
  const before = flags.expireIn === undefined ? [] : await names.requests(filters)
  const { owner } = context.options
  const { pin, revision, requestId } = await client.pin(found, { ...options, owner }, writeOptions(context, flags))
  const after = await names.requests({ cid: pin.cid, minRevision: revision })
  const request = after.find(({ id }) => id === requestId)
  noteVainAllocations(context, flags, pin)
  notePrivate(context, flags, pin)
  if (request !== undefined) {
    noteNewExpiry(context, before, request)
    noteStronger(context, flags, request, after)
    if (request.name !== '' && flags.newVersion !== true) {
      const newestTwo = { name: request.name, owner: request.owner, limit: 2, minRevision: revision }
      const versions = await names.requests(newestTwo)
      if (versions.length > 1 && versions[0]?.id === request.id && context.isTerminal)
        context.note(`${versionText(request)} is the newest version`)
      noteEndOfRetention(context, request, versions)
    }
  }
  await checkPrivate(context, flags, [{ cid: pin.cid, label: flags.name || pin.cid.toString() }])
  await waitAndPrint(context, flags, { pin, revision, target: 'pinned' })
}

async function updatePin(context: Context, oldText: string, what: string, flags: UpdateFlags): Promise<void> {
  const { client, names } = context
  const { owner } = context.options
  const { cid: pinUpdate, request } = await names.findWhole(oldText, { isChange: true })
  const own = request === undefined ? await names.ownRequests(pinUpdate) : [request]
  const old = own.toSorted((a, b) => b.createdMs - a.createdMs).find(({ name }) => name !== '') ?? own[0]
  const name = flags.name ?? old?.name ?? ''
  const options = { ...(await pinOptionsOf(context, flags)), pinUpdate, name, owner, ifNewest: ifNewestOf(flags) }
  const found = await names.findContent(what)
  const { pin, revision, version } = await explainingConflict(names, name, flags, () =>
    client.pin(found, options, writeOptions(context, flags)),
  )
  notePrivate(context, flags, pin)
  await checkPrivate(context, flags, [{ cid: pin.cid, label: name || pin.cid.toString() }])
  await waitAndPrint(context, flags, { pin, revision, target: 'pinned' })
  if (context.json || old === undefined || pin.cid.equals(pinUpdate)) return
  const next = versionText({ name, version, cid: pin.cid })
  const remove = commandText(`rm --successor ${quoted(next)}`, owner, versionText(old))
  // With retention, the cluster removes old versions by itself.
  if (old.keep === 0 || name !== old.name) context.note(`the old version is still pinned; to remove it: ${remove}`)
}
