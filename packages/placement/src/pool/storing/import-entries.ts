/** Stores an upload, and protects it until it has its pins. */
import type {
  AddedEntry,
  AddSource,
  BlockImport,
  ImportBlocks,
  ImportedBlocks,
  ImportOptions,
  IpfsWithoutCollection,
  Lease,
  StoredContent,
} from '@pinset/interface'
import { entriesFromSource } from '@pinset/model'
import type { PrivateContent } from '@pinset/privacy'
import type { PinTracker } from '@pinset/tracker'
import { PendingEntries } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

import { gatherBlocks, type GatherComponents } from './gather-blocks.ts'

export interface ImportComponents extends GatherComponents {
  readonly ipfs: IpfsWithoutCollection
  readonly privateContent: Pick<PrivateContent, 'isKeptHere'>
  readonly tracker: Pick<PinTracker, 'onNoSpace' | 'uploads'>
}

/** Decides which members store the blocks of one request. */
export interface UploadRoute {
  /** The route protects the roots, and not this peer, because other members may have their blocks. */
  readonly isSpread: boolean
  importBlocks(upload: BlockImport, importHere: ImportBlocks): Promise<ImportedBlocks>
  placementOf(root: CID): StoredContent | undefined
  /** Ends the upload on all members. Never rejects. */
  end(): Promise<void>
}

/**
 * See `Cluster.createImportStream`.
 *
 * @param route - without it, this peer stores all blocks.
 */
export async function* importEntries(
  components: ImportComponents,
  entries: AddSource,
  options: ImportOptions = {},
  route?: UploadRoute,
): AsyncGenerator<AddedEntry> {
  const { content, ipfs, privateContent, tracker } = components

  let own: AsyncDisposable | undefined
  const keepProtection = (protection: AsyncDisposable): void => {
    own = protection
  }
  const { onProtected = keepProtection } = options

  let hasRoots = false
  const onLease = (lease: Lease): void => {
    hasRoots = true
    const endLease = route?.isSpread === true ? undefined : tracker.uploads.begin(lease)
    onProtected({
      async [Symbol.asyncDispose]() {
        await endLease?.()
        if (route?.isSpread === true) await route.end()
      },
    })
  }

  const pending = new PendingEntries()
  const hasBlocks = (cids: readonly CID[]): Promise<readonly boolean[]> =>
    content.has(cids, { blocks: true, members: route?.isSpread, signal: options.signal })

  try {
    const gather = (root: CID): AsyncIterable<Uint8Array> => gatherBlocks(components, root, options)
    const routing = route && { route: route.importBlocks.bind(route), mayGather: () => !route.isSpread }
    for await (const entry of ipfs.add(entriesFromSource(entries), {
      ...options,
      ...routing,
      onLease,
      gather,
    })) {
      const placement = hasRoots ? route?.placementOf(entry.cid) : undefined
      pending.add(placement === undefined ? entry : { ...entry, placement })
      // The roots get their lease when the node has all blocks. A Kubo keeps no CID private.
      yield* hasRoots || !privateContent.isKeptHere ? pending.takeAll() : await pending.takeStored(hasBlocks)
    }
  } finally {
    await own?.[Symbol.asyncDispose]()
  }
}
