/** Finds the pin or peer for a name that a person has typed. */
import type { IpfsPath, PinsetClient } from '@pinset/client'
import { cidFromText, peerIdFromText } from '@pinset/endpoints'
import { type AbortOptions, InvalidRequestError, type PeerId, type Pin } from '@pinset/interface'
import { nameOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { posix } from 'node:path'

import { CommandError } from '../command-error.ts'
import { argumentsText, dateText } from '../output/format.ts'

/** The first characters of all CIDs are similar, so a shorter beginning does not identify a CID. */
const LEAST_CID_CHARACTERS = 12
const MAX_CANDIDATES = 10
const NOTHING_REMOVED = 'nothing was removed; `pinset status` lists the pins'
const USE_CID = 'to remove one of them, name its CID, which `pinset ls` shows'
const IPFS_PREFIX = /^(?:ipfs:\/\/|\/ipfs\/)/u
const IPNS_PATH = /^(?:ipns:\/\/|\/ipns\/)(.+)$/u

/** Lists pins. It is a client, or the disk of a stopped peer. */
export type PinFinder = Pick<PinsetClient, 'pins'>

interface Candidate<Id> {
  readonly id: Id
  readonly text: string
}

interface PinCandidate extends Candidate<CID> {
  readonly addedMs: number
}

/** Reads a CID, alone or in `/ipfs/CID` or `ipfs://CID`. @throws {InvalidRequestError} */
function parseCid(text: string): CID {
  return cidFromText(text.replace(IPFS_PREFIX, '').replace(/\/+$/u, ''))
}

/** Reads a CID, or a path such as `CID/album`, `/ipfs/CID/album` or `/ipns/NAME`. @throws {InvalidRequestError} */
export function parseContent(text: string): CID | IpfsPath {
  const name = IPNS_PATH.exec(text)?.[1]
  if (name !== undefined) return `/ipns/${name}`
  const { pin, path } = splitPath(text)
  const cid = cidFromText(pin)
  return path === '' ? cid : `/ipfs/${cid.toString()}/${path}`
}

/** Splits `PIN/path`, `/ipfs/CID/path` or `ipfs://CID/path`. */
export function splitPath(text: string): { readonly pin: string; readonly path: string } {
  const [pin = ''] = text.replace(IPFS_PREFIX, '').split('/', 1)
  return { pin, path: withoutEmptyNames(text.replace(IPFS_PREFIX, '').slice(pin.length)) }
}

function withoutEmptyNames(path: string): string {
  return path
    .split('/')
    .filter((name) => name !== '')
    .join('/')
}

/**
 * Returns a CID unchanged. Otherwise finds the pin with this name, or the pin whose CID begins with this text, because `pinset status` shortens CIDs.
 *
 * @param hint - what the person can do if there is no such pin.
 */
export async function findCid(client: PinsetClient, text: string, options: AbortOptions, hint?: string): Promise<CID> {
  return only(await findPins(client, text, options, hint), text, {
    several: 'pins',
    id: 'CID',
    hint: `to keep only the newest one: \`pinset rm --old ${argumentsText(text)}\``,
  })
}

/** Does the same as `findCid`, but returns all pins with this name. */
export async function findCids(client: PinsetClient, text: string, options: AbortOptions): Promise<readonly CID[]> {
  return (await findPins(client, text, options)).map(({ id }) => id)
}

/** Does the same as `findCid`, but if several pins have this name, returns the newest one. @param note - gets a sentence about this. */
export async function findNewest(
  client: PinFinder,
  text: string,
  {
    note,
    hint,
    ...options
  }: AbortOptions & { readonly note: (text: string) => void; readonly hint?: string | undefined },
): Promise<CID> {
  const found = await findPins(client, text, options, hint)
  const [newest = found[0], ...sameDate] = newestOf(found)
  const which = sameDate.length === 0 ? 'the newest' : `one of ${sameDate.length + 1} with the newest date`
  if (found.length > 1) note(`${found.length} pins match ${JSON.stringify(text)}; this is ${which}: ${newest.text}`)
  return newest.id
}

/**
 * All pins with this name except the newest, which is their successor. If several pins have the newest date, they all stay.
 *
 * @param note - gets a sentence about this.
 */
export async function findOld(
  client: PinsetClient,
  text: string,
  { note, ...options }: AbortOptions & { readonly note: (text: string) => void },
): Promise<readonly { readonly pin: CID; readonly successor: CID }[]> {
  const found = await findPins(client, text, options, NOTHING_REMOVED)
  const { length, 0: newest = found[0] } = newestOf(found)
  const name = JSON.stringify(text)
  if (found.length === 1) note(`only one pin has the name ${name}; it stays`)
  if (length > 1) note(`${length} pins with the name ${name} have the newest date, so they stay; ${USE_CID}`)
  return found
    .toSorted((a, b) => b.addedMs - a.addedMs)
    .slice(length)
    .map(({ id }) => ({ pin: id, successor: newest.id }))
}

/** Dates can be equal: those of IPFS Cluster have whole seconds. */
function newestOf(found: readonly PinCandidate[]): readonly PinCandidate[] {
  const newestMs = found.reduce((latestMs, { addedMs }) => Math.max(latestMs, addedMs), 0)
  return found.filter(({ addedMs }) => addedMs === newestMs)
}

async function findPins(
  client: PinFinder,
  text: string,
  options: AbortOptions,
  hint = '`pinset status` lists the pins',
): Promise<readonly [PinCandidate, ...PinCandidate[]]> {
  const cid = tryParse(() => parseCid(text))
  if (cid !== null) return [{ id: cid, text, addedMs: 0 }]
  const found: PinCandidate[] = []
  const add = ({ cid: id, name, timestampMs }: Pin): void =>
    void found.push({ id, text: `${dateText(timestampMs)}  ${id.toString()}  ${name}`, addedMs: timestampMs })
  // A shell adds a slash when it completes the name of a folder.
  for (const name of new Set([text, text.replace(/\/+$/u, '')]))
    if (name !== '' && found.length === 0) for await (const pin of client.pins({ ...options, name })) add(pin)
  const start = text.replace(/…$/u, '')
  if (found.length === 0 && start.length >= LEAST_CID_CHARACTERS) {
    for await (const pin of client.pins(options)) if (pin.cid.toString().startsWith(start)) add(pin)
  }
  const [first, ...others] = found
  if (first === undefined) throw new CommandError(`no pin has the name or CID ${JSON.stringify(text)}; ${hint}`)
  return [first, ...others]
}

/** Splits `PIN/path`. The name of a pin may contain slashes too, so the longest name that a pin has counts. */
async function splitPin(client: PinFinder, text: string, options: AbortOptions): Promise<ReturnType<typeof splitPath>> {
  const short = splitPath(text)
  if (short.path === '' || tryParse(() => cidFromText(short.pin)) !== null) return short
  for (let end = text.length; end > short.pin.length; end = text.lastIndexOf('/', end - 1)) {
    const pin = text.slice(0, end)
    for await (const _ of client.pins({ ...options, name: pin, limit: 1 }))
      return { pin, path: withoutEmptyNames(text.slice(end)) }
  }
  // A path on this machine, such as `./photos` or `/home/alice`.
  return ['', '.', '..'].includes(short.pin) ? { pin: text, path: '' } : short
}

/** Finds `PIN/path` to read it. `name` is for a new file or folder. The options are those of `findNewest`. */
export async function findRead(
  client: PinFinder,
  text: string,
  options: Parameters<typeof findNewest>[2],
): Promise<{ readonly cid: CID; readonly path: string; readonly name: string }> {
  const { note: _note, hint: _hint, ...abort } = options
  const { pin, path } = await splitPin(client, text, abort)
  const cid = await findNewest(client, pin, options)
  const isStartOfCid = cid.toString().startsWith(pin.replace(/…$/u, ''))
  return { cid, path, name: posix.basename(path || (isStartOfCid ? cid.toString() : pin)) }
}

/** Returns a CID or path unchanged. A path may also begin with the name of a pin, such as `site/index.html`. */
export async function findPath(client: PinsetClient, text: string, options: AbortOptions): Promise<CID | IpfsPath> {
  const given = tryParse(() => parseContent(text))
  if (given !== null) return given
  const { pin, path } = await splitPin(client, text, options)
  const root = await findCid(
    client,
    pin,
    options,
    '`pinset status` lists the pins, and `pinset add` adds files and folders',
  )
  return path === '' ? root : `/ipfs/${root.toString()}/${path}`
}

/** Finds a pin to remove it. Returns a CID or path unchanged. Otherwise does the same as `findCid`. */
export async function findRemoved(client: PinsetClient, text: string, options: AbortOptions): Promise<CID | IpfsPath> {
  const given = tryParse(() => parseContent(text))
  if (given !== null) return given
  const { pin, path } = await splitPin(client, text, options)
  const cid = await findCid(client, pin, options, NOTHING_REMOVED)
  if (path === '') return cid
  throw new CommandError(
    `nothing was removed, because a pin can only be removed as a whole. Add the folder again without ${path}, then run \`pinset rm --old ${argumentsText(pin)}\``,
  )
}

/** Returns a peer id unchanged. Otherwise finds the member with this name. */
export async function findPeer(client: PinsetClient, text: string, options: AbortOptions): Promise<PeerId> {
  const peerId = tryParse(() => peerIdFromText(text))
  if (peerId !== null) return peerId
  const { members } = await client.cluster(options)
  const names = members.map(({ name }) => name).sort()
  const named = members
    .filter(({ name }) => name === text && text !== '')
    .map(({ peerId: id, reachable, addresses }) => ({
      id,
      text: `${id}  ${reachable ? (addresses[0] ?? '') : 'does not answer'}`,
    }))
  const [first, ...others] = named
  if (first === undefined)
    throw new CommandError(
      `no peer is named ${JSON.stringify(text)}, and it is not a peer id; the peers are ${names.join(', ')}`,
    )
  return only([first, ...others], text, { several: 'peers', id: 'peer id' })
}

/** The names of all members. A peer without a name has its id. */
export async function peerNames(client: PinsetClient, options: AbortOptions): Promise<ReadonlyMap<PeerId, string>> {
  const { members } = await client.cluster(options)
  return new Map(members.map((member) => [member.peerId, nameOf(member)]))
}

function only<Id>(
  candidates: readonly [Candidate<Id>, ...Candidate<Id>[]],
  text: string,
  words: { readonly several: string; readonly id: string; readonly hint?: string },
): Id {
  if (candidates.length === 1) return candidates[0].id
  const more = candidates.length - MAX_CANDIDATES
  throw new CommandError(
    `${candidates.length} ${words.several} match ${JSON.stringify(text)}; use the ${words.id} instead`,
    {
      details: [
        ...candidates.slice(0, MAX_CANDIDATES).map((candidate) => candidate.text),
        ...(more > 0 ? [`and ${more} more`] : []),
        ...(words.hint === undefined ? [] : [words.hint]),
      ],
    },
  )
}

function tryParse<Value>(parse: () => Value): Value | null {
  try {
    return parse()
  } catch (error) {
    if (error instanceof InvalidRequestError) return null
    throw error
  }
}
