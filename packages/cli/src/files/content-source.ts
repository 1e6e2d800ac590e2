/** Where `get`, `cat` and `ls` read: from a running peer, or from the directory of a stopped peer. */
import type { PinsetClient } from '@pinset/client'
import { type Block, createBlockReader, type GetBlock, IDENTITY } from '@pinset/dag'
import { ADMIN_OWNER, type ExportedRequest, type ListedRequest, UNNAMED, UNNUMBERED } from '@pinset/interface'
import { toListedRequest, toPlacement, versionNumbers } from '@pinset/model'
import { freeAfterUse } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import { CommandError } from '../command-error.ts'
import type { StoppedStore } from '../connection/target.ts'
import type { Context } from '../context.ts'
import type { PinFinder } from '../options/pin-names.ts'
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
  allRequests(): Promise<readonly ListedRequest[] | null>
  roots(): AsyncIterable<Block>
}

/**
 * Returns a source that reads through the API. Disposing of it ends its requests.
 *
 * @param waitMs - how long the peer waits for blocks from other nodes.
 */
export function runningSource(client: PinsetClient, waitMs: number): ContentSource {
  const done = new AbortController()
  const { signal } = done
  return {
    advice:
      'Check `pinset status`, and start the peers that have a copy. While content may be private, only members are asked for it. On a slow network, raise --block-timeout. Then run the command again',
    // Each loss costs a wait.
    maxLosses: 32,
    pins: (filters) => client.pins(filters),
    requests: (filters) => client.requests(filters),
    me: () => client.me(),
    reader: (pin) =>
      createBlockReader({
        request: (cids) => freeAfterUse(client.blocks(cids, { pin, waitMs, signal })),
        requestUnchecked: (cids) => freeAfterUse(client.blocks(cids, { pin, waitMs, unchecked: true, signal })),
        unreadable: (cid) => new UnreadableError(`block ${cid.toString()} did not arrive`),
        broken: () =>
          new CommandError('the download broke off; run the command again. If this repeats, see the log of the peer'),
        mismatched: (cid) =>
          new CommandError(
            `block ${cid.toString()} arrived damaged: it does not match its hash. Run \`pinset verify --content\`, and check any proxy in front of the peer. Or use another peer with --api`,
          ),
      }),
    [Symbol.dispose]: () => done.abort(),
  }
}

/** Returns a source that only reads the disk. It loads the pinset when a name is first needed. */
export async function stoppedSource(context: Context, { directory, blocks }: StoppedStore): Promise<StoppedSource> {
  const { signal } = context
  const peer = await context.io.loadPeer()
  const store = await peer.salvageBlocks({ directory: blocks, signal })
  context.note(`no peer is running in ${directory}, so this reads only its disk`)

  const warn = (warning: string): void => context.note(warning)
  let loading: Promise<readonly ListedRequest[] | null> | undefined
  const allRequests = (): Promise<readonly ListedRequest[] | null> => {
    loading ??= peer.salvagePins({ directory, signal, warn }).then((found) => {
      if (found?.backup !== undefined) context.note(`the names come from the backup ${found.backup}`)
      return found === null ? null : numbered(found.pins)
    })
    return loading
  }

  const requests: PinFinder['requests'] = async function* ({ name, owner } = {}) {
    const all = await allRequests()
    if (all === null) {
      throw new CommandError(`${directory} has no names of pins; use a CID. \`pinset ls\` finds the CIDs on this disk`)
    }
    yield* all.filter((each) => (name ?? each.name) === each.name && (owner ?? each.owner) === each.owner)
  }

  return {
    advice: 'Run the command again with another peer or disk, and the same target. It fetches only what is missing',
    maxLosses: Infinity,
    allRequests,
    roots: () => store.roots(),
    requests,
    pins: () => requests(),
    me: async () => ({ owner: ADMIN_OWNER }),
    reader: () => async (cid) => {
      const block = cid.multihash.code === IDENTITY ? cid.multihash.digest : await store.get(cid)
      if (block === undefined) throw new UnreadableError(`block ${cid.toString()} cannot be read from this disk`)
      return block
    },
    [Symbol.dispose]: () => store[Symbol.dispose](),
  }
}

/** The versions of each name together, the newest first, as a running peer lists them. */
function numbered(requests: readonly ExportedRequest[]): ListedRequest[] {
  const newestFirst = requests.toReversed().sort((a, b) => b.createdMs - a.createdMs)
  return [...Map.groupBy(newestFirst, ({ owner, name }) => `${owner} ${name}`).values()].flatMap((versions) => {
    const numbers = versionNumbers(versions.map(({ version }) => version))
    return versions.map((request, at) => {
      const record = { pin: { ...request, placement: toPlacement(request), timestampMs: request.createdMs } }
      return toListedRequest({ request, record }, request.name === UNNAMED ? UNNUMBERED : (numbers[at] ?? UNNUMBERED))
    })
  })
}
