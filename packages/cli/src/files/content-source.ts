/** Where `get`, `cat` and `ls` read: from a running peer, or from the directory of a stopped peer. */
import type { PinsetClient } from '@pinset/client'
import { type Block, createBlockReader, type GetBlock, IDENTITY } from '@pinset/dag'
import type { Pin } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { setMaxListeners } from 'node:events'

import { CommandError } from '../command-error.ts'
import type { StoppedStore } from '../connection/target.ts'
import type { Context } from '../context.ts'
import type { PinFinder } from '../options/names.ts'
import { UnreadableError } from './unpack.ts'

export interface ContentSource extends PinFinder, Disposable {
  /** What the user can do about blocks that cannot be read. */
  readonly advice: string
  /** See `UnpackOptions`. */
  readonly maxLosses: number
  /** Reads the blocks of a pin. Rejects with `UnreadableError` if a block is missing or damaged. */
  reader(pin: CID): GetBlock
}

export interface StoppedSource extends ContentSource {
  /** Null if neither the pinset nor a backup can be read. */
  allPins(): Promise<readonly Pin[] | null>
  roots(): AsyncIterable<Block>
}

/** @param waitMs - how long the peer waits for blocks from other nodes. */
export function runningSource(context: Context, client: PinsetClient, waitMs: number): ContentSource {
  const done = new AbortController()
  const signal = AbortSignal.any([context.signal, done.signal])
  setMaxListeners(0, signal)
  return {
    advice:
      'Check `pinset status`, and start the peers that have a copy. On a slow network, raise --block-timeout. Then run the command again',
    // Each loss costs a wait.
    maxLosses: 32,
    pins: (options) => client.pins(options),
    reader: (pin) =>
      createBlockReader({
        request: (cids) => client.blocks(cids, { pin, waitMs, signal }),
        unreadable,
        broken: () => new CommandError('the download broke off; run the command again'),
      }),
    [Symbol.dispose]: () => done.abort(),
  }
}

export async function stoppedSource(context: Context, { directory, blocks }: StoppedStore): Promise<StoppedSource> {
  const { signal } = context
  const peer = await context.io.loadPeer()
  const store = await peer.salvageBlocks({ directory: blocks, signal })
  context.note(`no peer is running in ${directory}, so this reads only its disk`)
  let loading: Promise<readonly Pin[] | null> | undefined
  const allPins = (): Promise<readonly Pin[] | null> =>
    (loading ??= peer.salvagePins({ directory, signal }).then((found) => {
      if (found?.backup !== undefined) context.note(`the names come from the backup ${found.backup}`)
      return found?.pins.map((request) => ({ ...request, timestampMs: request.createdMs })) ?? null
    }))
  return {
    advice: 'Run the command again with another peer or disk, and the same target. It fetches only what is missing',
    maxLosses: Infinity,
    allPins,
    roots: () => store.roots(),
    async *pins({ name } = {}) {
      const pins = await allPins()
      if (pins === null)
        throw new CommandError(
          `${directory} has no names of pins; use a CID. \`pinset ls\` finds the CIDs on this disk`,
        )
      yield* name === undefined ? pins : pins.filter((pin) => pin.name === name)
    },
    reader: () => async (cid) => {
      const block = cid.multihash.code === IDENTITY ? cid.multihash.digest : await store.get(cid)
      if (block === undefined) throw unreadable(cid)
      return block
    },
    [Symbol.dispose]: () => store[Symbol.dispose](),
  }
}

function unreadable(cid: CID): Error {
  return new UnreadableError(`block ${cid.toString()} is missing or damaged`)
}
