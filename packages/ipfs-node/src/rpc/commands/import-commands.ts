/** Commands that store many blocks: `dag/import`, and `pinset/import`, which Kubo does not have. */
import { type Block, blockLinks, checkHash, isBlockOf, readCar, storedLinks } from '@pinset/dag'
import type { CID } from 'multiformats/cid'

import type { Transfer } from '../../blockstore/block-store.ts'
import { NodeError } from '../../errors.ts'
import type { IpfsNode } from '../../node.ts'
import type { Call, Command } from '../command.ts'
import { value } from './responses.ts'

const MAX_MISSING = 1000

export function importCommands(node: IpfsNode): Record<string, Command> {
  return {
    // The body is one CAR file. Nothing is pinned.
    'dag/import': {
      run: async (call) => {
        const { Stats } = await withTransfer(node, (transfer) => storeCar(transfer, call))
        await node.store.sync()
        return value({ Stats })
      },
    },
    // As `dag/import`, but pins the last block if it has links. Fetches nothing: `Missing` names a block that this pin lacks.
    'pinset/import': {
      options: { name: 'string' },
      run: async (call) => value(await withTransfer(node, (transfer) => importAndPin(node, transfer, call))),
    },
  }
}

async function withTransfer<Result>(
  { store }: IpfsNode,
  work: (transfer: Transfer) => Promise<Result>,
): Promise<Result> {
  const transfer = store.begin()
  try {
    return await work(transfer)
  } finally {
    transfer.end()
  }
}

async function importAndPin(node: IpfsNode, transfer: Transfer, call: Call): Promise<unknown> {
  const { last, Stats } = await storeCar(transfer, call)
  if (last === undefined || blockLinks(last.cid, last.bytes).length === 0) {
    await node.store.sync()
    return { Stats }
  }
  const pin = { cid: last.cid, isRecursive: true, name: call.options.string('name', '') }
  // A read or a failed sync may find new damage in the meantime.
  for (;;) {
    call.signal.throwIfAborted()
    const missing = await findMissing(node, transfer, pin.cid)
    if (missing !== undefined) return { Missing: missing.toString() }
    const [copy] = await node.pins.addPresent([pin])
    if (copy !== undefined) return { Stats }
  }
}

async function storeCar(
  transfer: Transfer,
  call: Call,
): Promise<{ readonly last: Block | undefined; readonly Stats: unknown }> {
  const Stats = { BlockCount: 0, BlockBytesCount: 0 }
  let last: Block | undefined
  // After an error, the client still gets its response over this connection.
  const body = call.body.iterator({ destroyOnReturn: false })
  await using _ = { [Symbol.asyncDispose]: async () => void (await body.return?.()) }
  for await (last of (await readCar(body)).blocks) {
    const { cid, bytes } = last
    call.signal.throwIfAborted()
    checkHash(cid)
    if (!isBlockOf(cid, bytes)) throw new NodeError(`block ${cid.toString()} in the archive is damaged`)
    await transfer.put(cid, bytes)
    Stats.BlockCount += 1
    Stats.BlockBytesCount += bytes.byteLength
  }
  await transfer.flush()
  return { last, Stats }
}

/** A block of the DAG that the store lacks. @throws {Error} when a block cannot be decoded. */
async function findMissing({ store }: IpfsNode, transfer: Transfer, root: CID): Promise<CID | undefined> {
  for (;;) {
    const unusable = store.index.missing(root, MAX_MISSING)
    if (unusable.length === 0) return undefined
    // The index may know the bytes only with another codec.
    for (const cid of unusable) {
      checkHash(cid)
      const bytes = await store.get(cid)
      if (bytes === undefined) return cid
      storedLinks(cid, bytes)
      await transfer.put(cid, bytes)
    }
    await transfer.flush()
  }
}
