/**
 * `pinset/*`: commands that Kubo does not have. They read the index, so one call answers for many CIDs.
 *
 * The commands without arguments take a JSON array as their body, and respond with one value for each item.
 */
import { writeBlockStream } from '@pinset/dag'
import { parseCid } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'

import type { RootChange } from '../../access.ts'
import { BadCallError, NodeError } from '../../errors.ts'
import type { IpfsNode } from '../../node.ts'
import { dagSize } from '../../pins/dag-size.ts'
import type { Copy, PinProgress } from '../../pins/pins.ts'
import { Verification } from '../../pins/verify.ts'
import { Reader } from '../../unixfs/reader.ts'
import type { Call, Command } from '../command.ts'
import { withProgress } from './pin-commands.ts'
import { value, values, whileRunning } from './responses.ts'

const MAX_BODY_BYTES = 4 << 20
const MAX_LISTED = 1000
const UNDECIDED_WAIT_MS = 10_000

interface PinItem {
  readonly Cid: string
  readonly Recursive: boolean
  readonly Name: string
  readonly WasComplete?: boolean
}

interface RootItem {
  readonly Cid: string
  readonly State: RootChange['state']
  readonly Recursive: boolean
}

export function clusterCommands(node: IpfsNode): Record<string, Command> {
  const { store, access, pins, garbage } = node
  /** Differs after each start of the node. */
  const instance = randomUUID()
  return {
    'pinset/status': {
      run: async () => {
        await store.diskCheck.check()
        await store.check()
        return value({
          Instance: instance,
          DamagedPins: pins.table.damaged(MAX_LISTED),
          DamagedBlocks: store.damagedBlocks + store.disk.lostBlocks,
        })
      },
    },
    // The caller has pinned everything that this instance has to keep.
    'pinset/reconciled': {
      argument: { name: 'instance', count: 'one' },
      run: ({ args: [named] }) => {
        if (named !== instance) throw new NodeError('the IPFS node has restarted; reconcile it again')
        garbage.allow()
        return value({})
      },
    },
    // Items: the ids of the nodes of all other members.
    'pinset/members': {
      run: async (call) => {
        access.setMembers(await itemsOf<string>(call))
        return value([])
      },
    },
    // See `Access.changeRoots`. With `listing`, the pins are not new, and are announced with all others.
    'pinset/roots': {
      options: { first: 'bool', listing: 'bool' },
      run: async (call) => {
        const changes = (await itemsOf<RootItem>(call)).map(({ Cid, State, Recursive }) => ({
          cid: parseCid(Cid),
          state: State,
          isRecursive: Recursive,
        }))
        access.changeRoots(changes, call.options.bool('first', false))
        if (!call.options.bool('listing', false))
          for (const { cid, state } of changes) if (state === 'public') node.reprovider?.announce(cid)
        return value([])
      },
    },
    // Items: CIDs. See `Access.provenance`.
    'pinset/provenance': {
      run: async (call) => value((await itemsOf<string>(call)).map((text) => access.provenance(parseCid(text)))),
    },
    // Items: CIDs. See `Access.publicPins`.
    'pinset/public-pins': {
      run: async (call) =>
        value((await itemsOf<string>(call)).map((text) => access.publicPins(parseCid(text)).map(String))),
    },
    // A long poll. See `Access.addUndecided`.
    'pinset/undecided': {
      run: async ({ signal }) => value(await access.takeUndecided(UNDECIDED_WAIT_MS, signal)),
    },
    // Items: CIDs. `Copy` is for the mode of the pin, or for the whole DAG if there is no pin.
    'pinset/copies': {
      run: async (call) => {
        const items = await itemsOf<string>(call)
        await store.check()
        const states = items.map((text) => {
          const cid = parseCid(text)
          const pin = pins.table.get(cid)
          return {
            Pin: pin === undefined ? null : { Recursive: pin.isRecursive, Name: pin.name },
            Copy: copyToJson(pins.copy(pin ?? { cid, isRecursive: true })),
          }
        })
        return value(states)
      },
    },
    // See `dagSize`. The last line has `Sizes`.
    'pinset/sizes': {
      run: async (call) => values(sizes(node, await itemsOf<PinItem>(call), call.signal)),
    },
    // Items: CIDs. True if the whole DAG is stored. With `blocks`, if the first block is stored.
    'pinset/has': {
      options: { blocks: 'bool' },
      run: async (call) => {
        const cids = (await itemsOf<string>(call)).map((text) => parseCid(text))
        const isBlock = call.options.bool('blocks', false)
        return value(cids.map((cid) => (isBlock ? store.size(cid) !== undefined : store.isComplete(cid))))
      },
    },
    // A block stream of `@pinset/dag`. `wait` is its idle timeout. The argument has binary CIDs, in base64url.
    'pinset/blocks': {
      argument: { name: 'cids', count: 'one' },
      options: { wait: 'string' },
      run: ({ args: [text = ''], options, signal }) => {
        const reader = new Reader(node, signal)
        const cids: CID[] = []
        for (let rest: Uint8Array = Buffer.from(text, 'base64url'); rest.length > 0;)
          [cids[cids.length], rest] = CID.decodeFirst(rest)
        const waitMs = options.duration('wait') ?? 1
        const read = options.bool('offline', false) ? async (cid: CID) => await store.get(cid) : reader.getBlockUntil
        const bytes = writeBlockStream(cids, read, { waitMs, signal })
        return { kind: 'bytes', type: 'application/octet-stream', bytes }
      },
    },
    // See `Pins.addPresent`.
    'pinset/pin': {
      run: async (call) => {
        const wanted = (await itemsOf<PinItem>(call)).map(({ Cid, Recursive, Name, WasComplete = false }) => ({
          cid: parseCid(Cid),
          isRecursive: Recursive,
          name: Name,
          wasComplete: WasComplete,
        }))
        await store.check()
        return value((await pins.addPresent(wanted)).map(copyToJson))
      },
    },
    // Like `pin/add`, but an existing pin keeps its name and stays recursive. The last line has `Copy`.
    'pinset/fetch': {
      argument: { name: 'cid', count: 'one' },
      options: { recursive: 'bool', name: 'string', progress: 'bool' },
      run: ({ args: [root = ''], options, signal }) => {
        const cid = parseCid(root)
        const known = pins.table.get(cid)
        const isRecursive = known?.isRecursive === true || options.bool('recursive', true)
        const progress: PinProgress = { blocks: 0, bytes: 0 }
        const adding = pins
          .add(cid, { isRecursive, name: known?.name ?? options.string('name', ''), signal, progress })
          .then(() => ({ Pins: [root], Copy: copyToJson(pins.copy({ cid, isRecursive })) }))
        return values(withProgress(adding, progress))
      },
    },
    // Removes a pin if its name is `Owner`, or begins with `Owner` and a slash. True if the pin was removed.
    'pinset/unpin': {
      run: async (call) => {
        const items = await itemsOf<{ readonly Cid: string; readonly Owner: string }>(call)
        const remove = ({ Cid, Owner }: (typeof items)[number]): boolean => {
          const pin = pins.table.get(parseCid(Cid))
          const isOwn = pin !== undefined && `${pin.name}/`.startsWith(`${Owner}/`)
          if (isOwn) pins.remove(pin.cid, true)
          return isOwn
        }
        return value(store.db.transaction(() => items.map(remove)))
      },
    },
    // See `Verification`. `since` is in Unix milliseconds and defaults to now. `rate` is in bytes per second.
    'pinset/verify': {
      argument: { name: 'cid', count: 'one' },
      options: { recursive: 'bool', since: 'int', rate: 'int', 'heal-timeout': 'string' },
      run: (call) => values(verify(node, call)),
    },
  }
}

/** Sends the figures twice a second. The last line has `Copy`, which is null if blocks are lost. */
async function* verify(node: IpfsNode, { args: [root = ''], options, signal }: Call): AsyncGenerator {
  const pin = { cid: parseCid(root), isRecursive: options.bool('recursive', true) }
  const result = { Blocks: 0, Bytes: 0, Repaired: 0 }
  const lost: string[] = []
  await node.store.check()
  const verification = new Verification(node, {
    signal,
    sinceMs: Math.min(options.int('since', Infinity), Date.now()),
    maxBytesPerSecond: options.int('rate', 0) || undefined,
    fetchMs: options.duration('heal-timeout'),
    onBlock: (cid, state, bytes) => {
      result.Blocks += 1
      result.Bytes += bytes
      if (state === 'repaired') result.Repaired += 1
      if (state === 'lost' && lost.length < MAX_LISTED) lost.push(cid.toString())
    },
  })
  yield* whileRunning(verification.run(pin), () => [result])
  yield { ...result, Lost: lost, Copy: copyToJson(node.pins.copy(pin)) }
}

async function* sizes({ store }: IpfsNode, items: readonly PinItem[], signal: AbortSignal): AsyncGenerator {
  const found: (number | null)[] = []
  const measure = async (): Promise<void> => {
    for (const { Cid, Recursive } of items)
      found.push((await dagSize(store, { cid: parseCid(Cid), isRecursive: Recursive }, signal)) ?? null)
  }
  yield* whileRunning(measure(), () => [{}])
  yield { Sizes: found }
}

function copyToJson(copy: Copy | undefined): unknown {
  return copy === undefined ? null : { Bytes: copy.bytes, CheckedMs: copy.checkedMs }
}

async function itemsOf<Item>({ body }: Call): Promise<readonly Item[]> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of body.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    bytes += chunk.byteLength
    if (bytes > MAX_BODY_BYTES)
      throw new BadCallError(`the body has more than ${MAX_BODY_BYTES} bytes; send fewer items`)
    chunks.push(chunk)
  }
  const items: unknown = JSON.parse(Buffer.concat(chunks).toString())
  if (!Array.isArray(items)) throw new BadCallError('the body must be a JSON array')
  return items as Item[]
}
