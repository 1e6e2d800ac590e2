import { RAW } from '@pinset/dag'
/** `pin/add`, `pin/update`, `pin/rm`, `pin/ls`, `repo/gc` and `repo/verify`. */
import { CID } from 'multiformats/cid'

import { BadCallError, NodeError } from '../../errors.ts'
import type { IpfsNode } from '../../node.ts'
import type { PinProgress } from '../../pins/pins.ts'
import { Verification } from '../../pins/verify.ts'
import { type RpcResponse, type Call, type Command, readerOf } from '../command.ts'
import { collect, mapped, PATHS, value, values, whileRunning } from './responses.ts'

export function pinCommands(node: IpfsNode): Record<string, Command> {
  return {
    'pin/add': {
      argument: PATHS,
      options: { recursive: 'bool', name: 'string', progress: 'bool' },
      run: (call) => addPins(node, call),
    },
    'pin/update': {
      argument: PATHS,
      options: { unpin: 'bool' },
      run: async (call) => {
        const { options, signal } = call
        const [from, to, ...more] = await resolveAll(node, call)
        if (from === undefined || to === undefined || more.length > 0)
          throw new BadCallError('pin/update needs two arguments: the path that is pinned, and the path to pin')
        await node.pins.update(from, to, signal)
        if (options.bool('unpin', true)) node.pins.remove(from, true)
        return value({ Pins: [from, to].map(String) })
      },
    },
    'pin/rm': {
      argument: PATHS,
      options: { recursive: 'bool' },
      run: async (call) => {
        const cids = await resolveAll(node, call)
        for (const cid of cids) node.pins.remove(cid, call.options.bool('recursive', true))
        return value({ Pins: cids.map(String) })
      },
    },
    'pin/ls': {
      argument: { name: 'ipfs-path', count: 'any' },
      options: { type: 'string', name: 'string', stream: 'bool', names: 'bool' },
      run: (call) => listPins(node, call),
    },
    resolve: {
      argument: { name: 'name', count: 'one' },
      run: async (call) => {
        const { cid, remainder } = await readerOf(node, call).locate(call.args[0] ?? '')
        return value({ Path: ['/ipfs', cid.toString(), ...remainder].join('/') })
      },
    },
    'repo/gc': {
      options: { 'stream-errors': 'bool', silent: 'bool' },
      run: ({ options, signal }) => values(collectGarbage(node, options.bool('silent', false), signal)),
    },
    // Kubo has no argument, and checks the blocks that are on the disk. This node also finds missing blocks.
    'repo/verify': {
      argument: { name: 'ipfs-path', count: 'any' },
      fixed: { heal: 'true' },
      options: { 'heal-timeout': 'string' },
      run: async (call) => values(verify(node, call)),
    },
  }
}

async function addPins(node: IpfsNode, call: Call): Promise<RpcResponse> {
  const { options, signal } = call
  const isRecursive = options.bool('recursive', true)
  const name = options.string('name', '')
  const progress: PinProgress = { blocks: 0, bytes: 0 }
  const add = async (): Promise<unknown> => {
    const cids = await resolveAll(node, call)
    for (const cid of cids) await node.pins.add(cid, { isRecursive, name, signal, progress })
    return { Pins: cids.map(String) }
  }
  return options.bool('progress', false) ? values(withProgress(add(), progress)) : value(await add())
}

/** Sends the progress twice a second, and then the result. */
export async function* withProgress(adding: Promise<unknown>, progress: Readonly<PinProgress>): AsyncGenerator {
  yield* whileRunning(adding, () => {
    const { blocks, bytes, session } = progress
    const searched = session === undefined || session.searched === '' ? {} : { Searched: session.searched }
    return [{ ...(blocks === 0 ? {} : { Progress: blocks, Bytes: bytes }), ...searched }]
  })
  yield await adding
}

const TYPES = new Set(['direct', 'indirect', 'recursive', 'all'])

async function listPins(node: IpfsNode, call: Call): Promise<RpcResponse> {
  const { args, options, signal } = call
  const type = options.string('type', 'all')
  if (!TYPES.has(type)) throw new NodeError(`invalid type '${type}', must be one of {direct, indirect, recursive, all}`)
  const found = args.length > 0 ? pinsOf(node, call, type) : allPins(node, type, options.string('name', ''), signal)
  const hasNames = options.bool('names', false) || options.string('name', '') !== ''
  if (options.bool('stream', false))
    return values(
      mapped(found, ({ cid, kind, name }) =>
        hasNames && name !== '' ? { Cid: cid.toString(), Name: name, Type: kind } : { Cid: cid.toString(), Type: kind },
      ),
    )
  return { kind: 'json', pieces: keysOf(args.length > 0 ? await collect(found) : found, hasNames) }
}

/** All pins as one JSON object, written in pieces because they may not fit into memory. */
async function* keysOf(
  pins: AsyncIterable<ListedPin> | Iterable<ListedPin>,
  hasNames: boolean,
): AsyncGenerator<string> {
  let start = '{"Keys":{'
  for await (const { cid, kind, name } of pins) {
    yield `${start}"${cid.toString()}":${JSON.stringify({ Type: kind, Name: hasNames ? name : '' })}`
    start = ','
  }
  yield start === ',' ? '}}\n' : '{"Keys":{}}\n'
}

interface ListedPin {
  readonly cid: CID
  readonly kind: string
  readonly name: string
}

async function* allPins(
  node: IpfsNode,
  type: string,
  namePart: string,
  signal: AbortSignal,
): AsyncGenerator<ListedPin> {
  if (type !== 'indirect') {
    for (const { cid, isRecursive, name } of node.pins.table.list()) {
      signal.throwIfAborted()
      const kind = isRecursive ? 'recursive' : 'direct'
      if ((type === 'all' || type === kind) && name.includes(namePart)) yield { cid, kind, name }
    }
  }
  if (namePart !== '' || (type !== 'all' && type !== 'indirect')) return
  for await (const cid of node.pins.indirect(signal)) yield { cid, kind: 'indirect', name: '' }
}

async function* pinsOf(node: IpfsNode, call: Call, type: string): AsyncGenerator<ListedPin> {
  const reader = readerOf(node, call)
  for (const path of call.args) {
    const cid = await reader.resolve(path)
    const pin = node.pins.table.get(cid)
    const kind = pin?.isRecursive === true ? 'recursive' : 'direct'
    if (pin !== undefined && (type === 'all' || type === kind)) {
      yield { cid, kind, name: pin.name }
      continue
    }
    const above = type === 'all' || type === 'indirect' ? node.pins.table.above(cid) : undefined
    if (above === undefined) throw new NodeError(`path '${path}' is not pinned`)
    yield { cid, kind: `indirect through ${above.toString()}`, name: '' }
  }
}

async function* collectGarbage(node: IpfsNode, isSilent: boolean, signal: AbortSignal): AsyncGenerator {
  for await (const multihash of node.garbage.collect({ signal })) {
    if (!isSilent) yield { Key: { '/': CID.createV1(RAW, multihash).toString() } }
  }
}

/** Writes the same lines as Kubo. */
async function* verify(node: IpfsNode, call: Call): AsyncGenerator {
  const { options, signal } = call
  const only = await resolveAll(node, call)
  const { table } = node.pins
  const damaged: { readonly Msg: string }[] = []
  let blocks = 0
  const verification = new Verification(node, {
    signal,
    sinceMs: Date.now(),
    fetchMs: options.duration('heal-timeout'),
    onBlock: (cid, state) => {
      blocks += 1
      if (state !== 'sound')
        damaged.push({ Msg: `block ${cid.toString()} was corrupt, ${state === 'lost' ? 'failed to heal' : 'healed'}` })
    },
  })
  const verifyAll = async (): Promise<void> => {
    for (const pin of only.length === 0 ? table.list() : only.flatMap((cid) => table.get(cid) ?? []))
      await verification.run(pin)
  }
  yield* whileRunning(verifyAll(), () => [...damaged.splice(0), { Progress: blocks }])
  yield { Msg: 'verify complete' }
}

async function resolveAll(node: IpfsNode, call: Call): Promise<CID[]> {
  const reader = readerOf(node, call)
  return await Promise.all(call.args.map((path) => reader.resolve(path)))
}
