/** `pinset ls` lists names. `pinset pin ls` lists CIDs, like `ipfs-cluster-ctl`. */
import type { ListedRequest } from '@pinset/client'
import { LISTED_REQUEST, PIN, PIN_TYPES } from '@pinset/endpoints'
import { ALL_PEERS, type PeerId, type Pin, UNNAMED } from '@pinset/interface'
import { allocationsOf, awaitsProvenance, countText, isSharded, ownerToName, sizeText } from '@pinset/model'

import { CommandError } from '../command-error.ts'
import type { Command } from '../command.ts'
import type { Context } from '../context.ts'
import { OWNER_OPTION, parsing } from '../options/arguments.ts'
import { peerNames, someOf } from '../options/names.ts'
import {
  byName,
  dateText,
  NOTHING_PINNED,
  pinText,
  replicationText,
  requestText,
  tagsText,
  untilText,
  visible,
} from '../output/format.ts'
import type { Column } from '../output/table.ts'
import { publicText } from '../views/status-list.ts'

/** A pin with more allocated peers shows their number. */
const MOST_NAMES = 3

/** The newest version of a name, or a request without a name. */
interface Named extends ListedRequest {
  readonly versions: number
}

/** A name or a pin, with the same fields for both. */
type Row = (Named | Pin) & {
  readonly ownerName: string
  readonly versionsText: string
  readonly addedMs: number
  readonly isPartial: boolean
}

export const LIST_PINS: Command = {
  summary: 'List all CIDs, or show one pin',
  description: 'List all CIDs with the peers that keep them, or show everything about one pin',
  arguments: { '[pin]': 'NAME, NAME@VERSION or CID of one pin' },
  options: {
    '--filter <types>': {
      about: 'types of pins, for scripts written for ipfs-cluster-ctl; here every pin has the type "pin"',
      parse: parsing(PIN_TYPES.read),
    },
    ...OWNER_OPTION,
  },
  examples: ['pinset pin ls', 'pinset pin ls --json site'],
  onClosedOutput: 'end',
  run: listPins,
}

/**
 * Prints each name with its newest version. Other programs get the owner, the name, the CID, the versions, the bytes
 * and the date, with tabs between them.
 */
export async function listNames(context: Context): Promise<void> {
  const names = newestVersions(context.client.requests({ owner: context.options.owner }))
  if (context.isTerminal) return await printTable(context, await namesToRows(names))

  await context.printAll(
    names,
    ({ versions, ...request }) => ({ ...(LISTED_REQUEST.write(request) as object), versions }),
    ({ owner, name, cid, versions, bytes, createdMs }) =>
      [ownerToName(owner), visible(name), cid.toString(), versions, bytes, dateText(createdMs)].join('\t'),
  )
}

/** The versions of a name arrive together, the newest first. */
async function* newestVersions(requests: AsyncIterable<ListedRequest>): AsyncGenerator<Named> {
  let newest: ListedRequest | undefined
  let versions = 0
  for await (const request of requests) {
    if (request.name === UNNAMED || request.name !== newest?.name || request.owner !== newest.owner) {
      if (newest !== undefined) yield { ...newest, versions }
      newest = request
      versions = 0
    }
    versions += 1
  }
  if (newest !== undefined) yield { ...newest, versions }
}

async function listPins(context: Context, what: string | undefined, { filter = ['all'] }): Promise<void> {
  if (filter.length > 0 && !filter.includes('all') && !filter.includes('pin')) return
  if (what !== undefined) return await showPin(context, what)
  if (context.options.owner !== undefined) {
    throw new CommandError('`pinset pin ls` lists the CIDs of all owners; use `pinset ls --owner`')
  }

  const { client } = context
  if (context.json) await context.printJsonLines(client.jsonLines.pins())
  else if (context.isTerminal) await printTable(context, await pinsToRows(client.pins()))
  else await context.printAll(client.pins(), PIN.write, pinText)
}

async function namesToRows(names: AsyncIterable<Named>): Promise<Row[]> {
  const rows = await Array.fromAsync(names, (named) => ({
    ...named,
    ownerName: ownerToName(named.owner),
    versionsText: named.name === UNNAMED ? '' : `${named.versions}`,
    addedMs: named.createdMs,
  }))
  return rows.sort(byName)
}

async function pinsToRows(pins: AsyncIterable<Pin>): Promise<Row[]> {
  const rows = await Array.fromAsync(pins, (pin) => ({
    ...pin,
    ownerName: '',
    versionsText: '',
    addedMs: pin.timestampMs,
    isPartial: false,
  }))
  return rows.sort((a, b) => byName(a, b) || a.addedMs - b.addedMs)
}

async function printTable(context: Context, rows: readonly Row[]): Promise<void> {
  const [first] = rows
  if (first === undefined) return context.note(NOTHING_PINNED)

  const peers = await peerNames(context.client)
  const nowMs = Date.now()
  const columns: readonly Column<Row>[] = [
    { title: 'NAME', least: 12, cell: ({ name }) => name },
    { title: 'OWNER', least: 8, cell: ({ ownerName }) => ownerName, usual: first.ownerName },
    { title: 'VERSIONS', least: 8, cell: ({ versionsText }) => versionsText, usual: '' },
    { title: 'SIZE', least: 8, cell: ({ bytes }) => sizeText(bytes) },
    { title: 'CID', least: 16, cell: ({ cid }) => cid.toString() },
    { title: 'PEERS', least: 8, cell: (row) => allocationsText(row, peers) },
    { title: 'ADDED', least: 19, cell: ({ addedMs }) => dateText(addedMs) },
    { title: 'PUBLIC', least: 9, cell: publicText, usual: 'no' },
    { title: 'PARTIAL', least: 7, cell: ({ isPartial }) => (isPartial ? 'yes' : 'no'), usual: 'no' },
    {
      title: 'EXPIRES',
      least: 13,
      cell: ({ expireAtMs }) => (expireAtMs === null ? 'never' : untilText(expireAtMs, nowMs)),
      usual: 'never',
    },
  ]
  await context.printTable(columns, rows)
}

function allocationsText(row: Named | Pin, peers: ReadonlyMap<PeerId, string>): string {
  const allocations = 'placement' in row ? allocationsOf(row) : row.allocations
  if (isSharded(row)) return 'sharded'
  if (allocations.length === 0) return 'all'
  return allocations.length > MOST_NAMES ? countText(allocations.length, 'peer') : peersText(allocations, peers)
}

function peersText(peerIds: readonly PeerId[], peers: ReadonlyMap<PeerId, string>): string {
  return peerIds
    .map((peerId) => peers.get(peerId) ?? peerId)
    .sort()
    .join(', ')
}

/** Shows what the cluster does with the CID, which depends on all its requests. */
async function showPin(context: Context, what: string): Promise<void> {
  const { client, names } = context
  const { cid, request } = await names.findWhole(what)
  const merged = (await client.get(cid)).pin
  const pin = request === undefined ? merged : { ...merged, name: request.name, timestampMs: request.createdMs }
  if (!context.isTerminal) return await context.print(PIN.write(pin), pinText(pin))

  const [{ visibility, reason, uncheckedPeers }, peers, requests, owner] = await Promise.all([
    client.visibility(cid),
    peerNames(client),
    names.requests({ cid }),
    names.owner(),
  ])
  const { replicationFactorMin: min, replicationFactorMax: max, expireAtMs } = pin
  const bytes = requests[0]?.bytes ?? null
  const condition =
    visibility === 'private' && awaitsProvenance(pin) ? ', until all its content is known to come from outside' : ''
  const doubt = uncheckedPeers ? `; a public folder may still contain it: ${uncheckedPeers.join(', ')} cannot tell` : ''

  const fields: readonly (readonly [string, string])[] = [
    ['NAME', pin.name],
    ['CID', cid.toString()],
    ['SIZE', sizeText(bytes)],
    ['PEERS', pin.placement.kind !== 'peers' ? allocationsText(pin, peers) : peersText(allocationsOf(pin), peers)],
    ['REPLICATION', max === ALL_PEERS ? '' : replicationText({ min, max })],
    ['PREFERRED', peersText(pin.userAllocations, peers)],
    ['VISIBILITY', reason === 'parent' ? 'public, because a public pin contains it' : visibility + condition + doubt],
    ['MODE', pin.mode === 'direct' ? 'direct: only the first block' : ''],
    ['METADATA', tagsText(pin.metadata)],
    ['KEPT FOR', someOf(requests.map((each) => requestText(each, owner))).join(', ')],
    ['SOURCE', request?.source ?? ''],
    ['ORIGINS', pin.origins.join(', ')],
    ['ADDED', dateText(pin.timestampMs)],
    ['EXPIRES', expireAtMs === null ? 'never' : `${untilText(expireAtMs, Date.now())}, ${dateText(expireAtMs)}`],
  ]

  for (const [title, text] of fields) {
    if (text !== '') await context.write(`${title.padEnd(11)}  ${visible(text)}\n`)
  }
}
