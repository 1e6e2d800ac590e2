/** The commands `pin/add`, `pin/rm`, `pin/update` and `pin/ls`, with the messages of Kubo. */
import {
  DEFAULT_PIN_OPTIONS,
  InvalidRequestError,
  type Pin,
  type PinRecord,
  RefusedError,
  UNNAMED,
} from '@pinset/interface'
import { newestRequest, ownedBy, retryOnConflict } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { type ApiResponse, json } from '../endpoint.ts'
import { notPinned, pinnedOrThrow, unpinnedOrThrow } from '../outcomes.ts'
import { cidAtPath } from '../rest/pins.ts'
import type { FormatCid } from './cid-base.ts'
import { type CommandCall, type CommandHandlers, readArguments, valuesResponse } from './options.ts'
import { toAbsolutePath } from './path-reader.ts'

const PIECE_CHARACTERS = 65_536

export const PIN_HANDLERS: CommandHandlers<'pin/add' | 'pin/rm' | 'pin/update' | 'pin/ls'> = {
  async 'pin/add'(call) {
    const { recursive = true, name = UNNAMED } = call.query
    const mode = recursive ? 'recursive' : 'direct'
    const cids = checkNotEmpty(await cidsOf(call))
    for (const cid of cids) await keepPin(cid, { mode, name }, call)
    return pinsResponse(call, cids)
  },

  async 'pin/rm'(call) {
    const { cluster, actor, onlyOwner: owner, signal } = call
    const cids = checkNotEmpty(await cidsOf(call))
    for (const cid of cids) {
      const record = await recordOf(call, cid, owner)
      if (call.query.recursive === false && record?.pin.mode === 'recursive') {
        throw new RefusedError(`${cid.toString()} is pinned recursively`)
      }
      if (record === undefined) throw await notPinned(cluster, cid, call, 'not pinned or pinned indirectly')

      unpinnedOrThrow((await cluster.unpin(cid, { actor, owner, signal })).outcome, cid)
    }
    return pinsResponse(call, cids)
  },

  /** Pins a new version with the options of the old one, and unpins the old one. */
  async 'pin/update'(call) {
    const cids = await cidsOf(call)
    const [from, to, ...more] = cids
    if (from === undefined || to === undefined || more.length > 0) {
      throw new InvalidRequestError('pin/update takes two arguments: the path that is pinned, and the path to pin')
    }

    const { cluster, actor, owner, signal } = call
    const old = await recordOf(call, from, owner)
    const name = newestRequest(old, (request) => request.name !== UNNAMED)?.name ?? UNNAMED

    // The old content stays under its other names.
    const requests = old?.requests.filter((each) => each.successor === undefined && [name, ''].includes(each.name))
    const replaces = call.query.unpin === false || from.equals(to) ? [] : requests
    const { outcome } = await cluster.addVersion({ cid: to, owner, name, pinUpdate: from }, { actor, replaces, signal })
    pinnedOrThrow(outcome, to)
    return pinsResponse(call, cids)
  },

  async 'pin/ls'(call) {
    const { type = 'all', stream = false } = call.query
    const names = call.query.names === true || call.query.name !== undefined
    if (type === 'indirect') {
      throw new InvalidRequestError(
        'the pinset has no list of indirect pins; leave out the type, or ask for recursive or direct',
      )
    }

    const cids = await cidsOf(call)
    // As in Kubo, the name filters only the whole list.
    const name = cids.length > 0 ? undefined : call.query.name
    const listed: Listing = ({ pin, requests }) => {
      const request = requests.findLast((each) => each.successor === undefined && each.name.includes(name ?? ''))
      if (request === undefined || (type !== 'all' && pin.mode !== type)) return undefined
      return name === undefined ? pin : { ...pin, name: request.name }
    }

    const pins = cids.length > 0 ? await findPins(call, cids, listed) : pinsOf(call, listed)
    return stream
      ? valuesResponse(pinsToLines(pins, names, call.formatCid))
      : {
          kind: 'bytes',
          headers: { 'content-type': 'application/json' },
          chunks: pinsToObject(pins, names, call.formatCid),
        }
  },
}

function pinsResponse(call: CommandCall, cids: readonly CID[]): ApiResponse {
  return json({ Pins: cids.map(call.formatCid) })
}

function checkNotEmpty(cids: readonly CID[]): readonly CID[] {
  if (cids.length === 0) throw new InvalidRequestError('argument "ipfs-path" is required')
  return cids
}

/** The CIDs of all arguments. */
async function cidsOf(call: CommandCall): Promise<readonly CID[]> {
  const paths = (await readArguments(call)).map(toAbsolutePath)
  if (call.query.offline === true && paths.some((path) => !/^\/ip(?:fs|ld)\/[^/]+\/*$/u.test(path))) {
    throw new InvalidRequestError('option offline is not supported with a path below a CID; give the CID of the pin')
  }
  return await Promise.all(paths.map((path) => cidAtPath(path, call)))
}

/** Returns the committed record of a CID. With `owner`, it has only the requests of this owner. */
async function recordOf({ cluster, signal }: CommandCall, cid: CID, owner?: string): Promise<PinRecord | undefined> {
  const [record] = (await cluster.find([cid], { consistency: 'linearizable', signal })).records
  return owner === undefined ? record : ownedBy(record, owner)
}

/** Pins the CID for ever, as Kubo does. An existing request keeps its other options. */
async function keepPin(cid: CID, { mode, name }: Pick<Pin, 'mode' | 'name'>, call: CommandCall): Promise<void> {
  const { cluster, actor, owner, signal } = call
  await retryOnConflict(async () => {
    const record = await recordOf(call, cid, owner)
    if (record?.pin.mode === 'recursive' && mode === 'direct') {
      throw new RefusedError(`${cid.toString()} already pinned recursively`)
    }

    const { metadata, origins } = newestRequest(record, (request) => request.name === name) ?? DEFAULT_PIN_OPTIONS
    const request = { ...DEFAULT_PIN_OPTIONS, cid, owner, name, mode, metadata, origins }
    const { outcome } = await cluster.pin(request, { actor, signal, ifModifiedIndex: record?.modifiedIndex })
    return outcome.kind === 'conflict' ? 'conflict' : pinnedOrThrow(outcome, cid)
  })
}

/** The pin that `pin/ls` shows for a record. Undefined: none. */
type Listing = (record: PinRecord) => Pin | undefined

async function findPins(
  { cluster, signal }: CommandCall,
  cids: readonly CID[],
  listed: Listing,
): Promise<readonly Pin[]> {
  const { records } = await cluster.find(cids, { signal })
  const pins = records.map((record) => record && listed(record))
  const cid = cids[pins.indexOf(undefined)]
  if (cid !== undefined) throw await notPinned(cluster, cid, { signal }, `path '${cid.toString()}' is not pinned`)
  return pins.filter((pin) => pin !== undefined)
}

async function* pinsOf({ cluster, signal }: CommandCall, listed: Listing): AsyncGenerator<Pin> {
  await using view = await cluster.state({ signal })
  for await (const record of view.pins({ signal })) {
    const pin = listed(record)
    if (pin !== undefined) yield pin
  }
}

type Pins = AsyncIterable<Pin> | Iterable<Pin>

async function* pinsToLines(pins: Pins, names: boolean, format: FormatCid): AsyncGenerator {
  for await (const pin of pins) {
    yield { Cid: format(pin.cid), ...(names && pin.name !== UNNAMED ? { Name: pin.name } : {}), Type: pin.mode }
  }
}

/** All pins in one JSON object. It is sent in pieces, because the pinset may be large. */
async function* pinsToObject(pins: Pins, names: boolean, format: FormatCid): AsyncGenerator<Uint8Array> {
  let text = '{"Keys":{'
  let separator = ''
  for await (const pin of pins) {
    text += `${separator}"${format(pin.cid)}":${JSON.stringify({ Type: pin.mode, Name: names ? pin.name : UNNAMED })}`
    separator = ','
    if (text.length < PIECE_CHARACTERS) continue

    yield Buffer.from(text)
    text = ''
  }
  yield Buffer.from(`${text}}}\n`)
}
