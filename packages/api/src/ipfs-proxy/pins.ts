/** The commands `pin/add`, `pin/rm`, `pin/update` and `pin/ls`, with the messages of Kubo. */
import {
  type Cluster,
  DEFAULT_PIN_OPTIONS,
  InvalidRequestError,
  NotFoundError,
  type Pin,
  type PinOptions,
  type PinRecord,
  RefusedError,
} from '@pinset/interface'
import { boundaryOf, multipartParts } from '@pinset/kubo-rpc'
import type { CID } from 'multiformats/cid'

import type { ApiResponse, Call, EndpointContext, Handlers } from '../endpoint.ts'
import { type Asking, changePin } from '../rest/change-pin.ts'
import { cidAtPath, pinnedOrThrow, unpinnedOrThrow } from '../rest/pins.ts'
import { bodyChunks } from '../upload/body-chunks.ts'
import type { PIN_COMMANDS } from './commands.ts'

const CHUNKED = { 'x-chunked-output': '1' }
/** About 16,000 CIDs. `pinset state import` takes any number. */
const MAX_ARGUMENT_BYTES = 1024 * 1024
const PIECE_CHARACTERS = 65_536

export const PIN_HANDLERS: Handlers<typeof PIN_COMMANDS> = {
  async pinAdd(call, context) {
    const { recursive = true, name } = call.query
    const mode = recursive ? 'recursive' : 'direct'
    const cids = required(await cidsOf(call, context))
    for (const cid of cids) await keepPin(context.cluster, cid, { mode, name }, call)
    return changed(cids)
  },

  async pinRm(call, context) {
    const { cluster } = context
    const cids = required(await cidsOf(call, context))
    for (const cid of cids) {
      const record = await pinOf(cluster, cid, call.signal)
      if (call.query.recursive === false && record?.pin.mode === 'recursive')
        throw new RefusedError(`${cid.toString()} is pinned recursively`)
      if (record === undefined) throw new NotFoundError('not pinned or pinned indirectly')
      unpinnedOrThrow((await cluster.unpin(cid, { actor: call.actor, signal: call.signal })).outcome, cid)
    }
    return changed(cids)
  },

  async pinUpdate(call, context) {
    const cids = await cidsOf(call, context)
    const [from, to, ...more] = cids
    if (from === undefined || to === undefined || more.length > 0)
      throw new InvalidRequestError('pin/update takes two arguments: the path that is pinned, and the path to pin')
    const { cluster } = context
    const { actor, signal } = call
    const { outcome } = await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: to, pinUpdate: from }, { actor, signal })
    pinnedOrThrow(outcome, to)
    if (call.query.unpin !== false && !from.equals(to))
      unpinnedOrThrow((await cluster.unpin(from, { actor, signal, successor: to })).outcome, from)
    return changed(cids)
  },

  async pinLs(call, context) {
    const { type = 'all', name, stream = false } = call.query
    const names = call.query.names === true || name !== undefined
    if (type === 'indirect')
      throw new InvalidRequestError(
        'the pinset has no list of indirect pins; leave out the type, or ask for recursive or direct',
      )
    const isListed = (pin: Pin): boolean =>
      (type === 'all' || pin.mode === type) && (name === undefined || pin.name.includes(name))
    const cids = await cidsOf(call, context)
    const pins =
      cids.length > 0 ? await found(context.cluster, cids, isListed, call.signal) : pinsOf(context.cluster, call.signal)
    return stream
      ? { kind: 'lines', headers: CHUNKED, emptyStatus: 200, items: lines(pins, isListed, names) }
      : { kind: 'bytes', headers: { 'content-type': 'application/json' }, chunks: keys(pins, isListed, names) }
  },
}

const changed = (cids: readonly CID[]): ApiResponse => ({ kind: 'json', value: { Pins: cids.map(String) } })

function required(cids: readonly CID[]): readonly CID[] {
  if (cids.length === 0) throw new InvalidRequestError('argument "ipfs-path" is required')
  return cids
}

/** The CIDs of all arguments. */
async function cidsOf(
  call: Pick<Call, 'headers' | 'raw' | 'signal'>,
  context: EndpointContext,
): Promise<readonly CID[]> {
  const url = call.raw.url ?? ''
  const paths = new URLSearchParams(url.slice(url.indexOf('?'))).getAll('arg')
  if (call.headers['content-type']?.startsWith('multipart/') === true) paths.push(...(await linesOf(call, context)))
  return await Promise.all(
    paths.map((path) => cidAtPath(path.startsWith('/') ? path : `/ipfs/${path}`, call.signal, context)),
  )
}

/** The arguments in the body, one in a line. */
async function linesOf(
  { headers, raw, signal }: Pick<Call, 'headers' | 'raw' | 'signal'>,
  { limits }: EndpointContext,
): Promise<readonly string[]> {
  const body = bodyChunks(raw, { signal, idleMs: limits.uploadIdleMs, maxBytes: MAX_ARGUMENT_BYTES })
  const chunks: Uint8Array[] = []
  for await (const part of multipartParts(body, boundaryOf(headers['content-type']), { maxParts: 1 }))
    for await (const chunk of part.body) chunks.push(chunk)
  const lines = Buffer.concat(chunks).toString().split('\n')
  return lines.map((line) => line.trim()).filter((line) => line !== '')
}

async function pinOf(cluster: Cluster, cid: CID, signal: AbortSignal): Promise<PinRecord | undefined> {
  return (await cluster.find([cid], { signal })).records[0]
}

/**
 * Pins the CID for ever, as Kubo does. An existing pin keeps its other options.
 *
 * @param options.name - undefined: an existing pin keeps its name, and a new pin gets `newName`.
 */
export async function keepPin(
  cluster: Cluster,
  cid: CID,
  { mode, name, newName = '' }: Pick<Pin, 'mode'> & { readonly name: string | undefined; readonly newName?: string },
  asking: Asking,
): Promise<void> {
  await changePin(cluster, cid, asking, (found) => {
    if (found?.mode === 'recursive' && mode === 'direct')
      throw new RefusedError(`${cid.toString()} already pinned recursively`)
    const present = found ?? { ...DEFAULT_PIN_OPTIONS, name: newName }
    const wantedName = name ?? present.name
    const isKept = found?.mode === mode && found.name === wantedName && found.expireAtMs === null
    if (isKept && asking.isUpload !== true) return found
    const { metadata } = present
    return { ...optionsOf(present), cid, mode, name: wantedName, expireAtMs: null, metadata }
  })
}

function optionsOf({ replicationFactorMin, replicationFactorMax, userAllocations, origins }: PinOptions): PinOptions {
  return { ...DEFAULT_PIN_OPTIONS, replicationFactorMin, replicationFactorMax, userAllocations, origins }
}

async function found(
  cluster: Cluster,
  cids: readonly CID[],
  isListed: (pin: Pin) => boolean,
  signal: AbortSignal,
): Promise<readonly Pin[]> {
  const { records } = await cluster.find(cids, { signal })
  return cids.map((cid, at) => {
    const pin = records[at]?.pin
    if (pin === undefined || !isListed(pin)) throw new NotFoundError(`path '${cid.toString()}' is not pinned`)
    return pin
  })
}

async function* pinsOf(cluster: Cluster, signal: AbortSignal): AsyncGenerator<Pin> {
  await using view = await cluster.state({ signal })
  for await (const { pin } of view.pins({ signal })) yield pin
}

type Pins = AsyncIterable<Pin> | Iterable<Pin>

async function* lines(pins: Pins, isListed: (pin: Pin) => boolean, names: boolean): AsyncGenerator {
  for await (const pin of pins)
    if (isListed(pin))
      yield { Cid: pin.cid.toString(), ...(names && pin.name !== '' ? { Name: pin.name } : {}), Type: pin.mode }
}

/** All pins in one JSON object. It is sent in pieces, because the pinset may be large. */
async function* keys(pins: Pins, isListed: (pin: Pin) => boolean, names: boolean): AsyncGenerator<Uint8Array> {
  let text = '{"Keys":{'
  let separator = ''
  for await (const pin of pins) {
    if (!isListed(pin)) continue
    text += `${separator}"${pin.cid.toString()}":${JSON.stringify({ Type: pin.mode, Name: names ? pin.name : '' })}`
    separator = ','
    if (text.length < PIECE_CHARACTERS) continue
    yield Buffer.from(text)
    text = ''
  }
  yield Buffer.from(`${text}}}\n`)
}
