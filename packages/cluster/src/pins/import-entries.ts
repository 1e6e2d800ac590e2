/** Stores an upload, protects it until it has its pins, and keeps it private if it gets none. */
import type {
  AddedEntry,
  AddSource,
  BlockImport,
  ImportBlocks,
  ImportedBlocks,
  ImportOptions,
  IpfsConnector,
  Lease,
  Placement,
} from '@pinset/interface'
import { entriesFromSource } from '@pinset/model'
import { PendingEntries } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

import type { PrivateContent } from '../privacy/private-content.ts'
import { UploadPrivacy } from '../privacy/upload-privacy.ts'
import type { PinTracker } from '../tracker/pin-tracker.ts'
import { gatherBlocks, type GatherComponents } from './gather-blocks.ts'

export interface ImportComponents extends GatherComponents {
  readonly ipfs: IpfsConnector
  readonly privateContent: Pick<PrivateContent, 'announcer'>
  readonly tracker: PinTracker
}

/** Decides which members store the blocks of one request. */
export interface UploadRoute {
  /** The route protects the roots, and not this peer, because other members may have their blocks. */
  readonly isSpread: boolean
  importBlocks(upload: BlockImport, importHere: ImportBlocks): Promise<ImportedBlocks>
  placementOf(root: CID): Placement | undefined
  /** Ends the upload on all members. `isCovered`: pins contain all its blocks. Never rejects. */
  end(result: { readonly isCovered: boolean }): Promise<void>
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
  const announcer = options.isFeature === true ? undefined : privateContent.announcer
  const privacy = announcer && new UploadPrivacy(announcer, options)

  let own: AsyncDisposable | undefined
  const keepProtection = (protection: AsyncDisposable): void => {
    own = protection
  }
  const { onProtected = keepProtection } = options

  async function* meter(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of options.meter?.(chunks) ?? chunks) {
      await privacy?.announce()
      yield chunk
    }
  }

  let hasRoots = false
  let rootsLinkToAll = false
  const onLease = (lease: Lease): void => {
    hasRoots = true
    const endLease = route?.isSpread === true ? undefined : tracker.uploads.begin(lease)
    onProtected({
      async [Symbol.asyncDispose]() {
        const [, isCovered = false] = await Promise.all([
          endLease?.(),
          privacy?.endWithRoots(lease.roots, { rootsLinkToAll }),
        ])
        if (route?.isSpread === true) await route.end({ isCovered })
      },
    })
  }

  const pending = new PendingEntries()
  const hasBlocks = (cids: readonly CID[]): Promise<readonly boolean[]> =>
    content.has(cids, { blocks: true, members: route?.isSpread, signal: options.signal })

  try {
    if (options.noPin === true) await privacy?.announceToAll()

    const gather = (root: CID): AsyncIterable<Uint8Array> => gatherBlocks(components, root, options)
    const routing = route && { route: route.importBlocks.bind(route), mayGather: () => !route.isSpread }
    for await (const entry of ipfs.add(entriesFromSource(entries), {
      ...options,
      ...routing,
      meter,
      onLease,
      gather,
    })) {
      rootsLinkToAll = entry.droppedBlocks === undefined && entry.uncheckedBlocks === undefined
      const placement = hasRoots ? route?.placementOf(entry.cid) : undefined
      pending.add(placement === undefined ? entry : { ...entry, placement })
      // The roots get their lease when the node has all blocks. Only an announced upload holds its entries back.
      yield* hasRoots || privacy === undefined ? pending.takeAll() : await pending.takeStored(hasBlocks)
    }

    const hasEnded = !hasRoots && privacy?.endWithoutRoots() === true
    if (hasEnded && options.uploadId !== undefined) await route?.end({ isCovered: true })
  } finally {
    if (!hasRoots) await privacy?.untilMembersKnow()
    await own?.[Symbol.asyncDispose]()
  }
}
