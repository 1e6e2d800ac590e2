/** `pinset du`. */
import { USAGE_LINE } from '@pinset/endpoints'
import { ADMIN_OWNER, type Usage, USAGE_GROUPS, type UsageGroup } from '@pinset/interface'
import { bytesText, countText, ownerToName, sizeText, sumBy, sumText } from '@pinset/model'

import type { Command } from '../command.ts'
import type { Context } from '../context.ts'
import { byName, NOTHING_PINNED } from '../output/format.ts'
import type { Column } from '../output/table.ts'

const OWNER: Column<Usage> = { title: 'OWNER', least: 8, cell: ({ owner = ADMIN_OWNER }) => ownerToName(owner) }
const PINS: Column<Usage> = { title: 'PINS', least: 9, cell: ({ pins }) => String(pins) }
const SIZE: Column<Usage> = { title: 'SIZE', least: 24, cell: sumText }

const COLUMNS: Readonly<Record<UsageGroup, readonly Column<Usage>[]>> = {
  name: [{ title: 'NAME', least: 12, cell: ({ name }) => name || '(no name)' }, OWNER, PINS, SIZE],
  owner: [
    OWNER,
    PINS,
    SIZE,
    { title: 'QUOTA', least: 7, cell: ({ maxBytes }) => (maxBytes === undefined ? 'none' : bytesText(maxBytes)) },
  ],
  peer: [{ title: 'PEER', least: 12, cell: ({ name, peerId = '' }) => name || peerId }, PINS, SIZE],
}
const DISK_COLUMNS: readonly Column<Usage>[] = [
  {
    title: 'PINNED',
    least: 7,
    cell: ({ diskBytes, reclaimableBytes = 0 }) => sizeText(diskBytes && diskBytes - reclaimableBytes),
  },
  { title: 'RECLAIMABLE', least: 11, cell: ({ reclaimableBytes }) => sizeText(reclaimableBytes) },
  { title: 'FREE', least: 7, cell: ({ freeBytes }) => sizeText(freeBytes) },
]

const SHARED = 'SIZE counts shared blocks once for each CID, and versions share most of their blocks.'
const DISK = 'PINNED counts each block once, and the garbage of a Kubo. New pins can use RECLAIMABLE and FREE.'

export const DU: Command = {
  description: 'Show how large the pins of each name, owner or peer are',
  arguments: { '[group]': { about: 'what to sum by', choices: USAGE_GROUPS, default: 'name' } },
  examples: ['pinset du', 'pinset du peer'],
  run: du,
}

async function du(context: Context, by: UsageGroup): Promise<void> {
  const { client } = context
  const lines = client.usage(by)
  if (context.json) return await context.printAll(lines, USAGE_LINE.write)

  const usages = await Array.fromAsync(lines)
  if (usages.length === 0) return context.note(NOTHING_PINNED)
  usages.sort((a, b) => b.bytes - a.bytes || byName({ name: a.name ?? '' }, { name: b.name ?? '' }))

  // The disks hold the pins of all owners, so the peer does not report them to everybody.
  const seesDisks = (await client.me()).seesAllOwners
  const columns = by === 'peer' && seesDisks ? [...COLUMNS.peer, ...DISK_COLUMNS] : COLUMNS[by]
  await context.printTable(columns, usages)
  if (by === 'peer') {
    return context.note(seesDisks ? `${SHARED} ${DISK}` : SHARED)
  }

  const sum = (field: 'pins' | 'bytes' | 'unknownSizes'): number => sumBy(usages, (each) => each[field])
  const total = sumText({ bytes: sum('bytes'), unknownSizes: sum('unknownSizes') })
  const next = seesDisks ? 'See the disks with `pinset du peer`.' : 'See your quota with `pinset users me`.'
  context.note(`${countText(sum('pins'), 'pin')}: ${total}. ${SHARED} ${next}`)
}
