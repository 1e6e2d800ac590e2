/** Stores an upload, protects it until it has its pins, and keeps it private if it gets none. */
import type { AddedEntry, AddSource, ImportOptions, Lease } from '@pinset/interface'
import { entriesFromSource } from '@pinset/model'
import { PendingEntries } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

import type { ClusterComponents } from '../components.ts'
import { UploadPrivacy } from '../privacy/upload-privacy.ts'
import { gatherBlocks } from './gather-blocks.ts'

/** See `Cluster.createImportStream`. */
export async function* importEntries(
  components: ClusterComponents,
  entries: AddSource,
  options: ImportOptions = {},
): AsyncGenerator<AddedEntry> {
  const { ipfs, privateContent, tracker } = components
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
    const endLease = tracker.uploads.begin(lease)
    onProtected({
      async [Symbol.asyncDispose]() {
        await Promise.all([endLease(), privacy?.endWithRoots(lease.roots, { rootsLinkToAll })])
      },
    })
  }

  const pending = new PendingEntries()
  const hasBlocks = (cids: readonly CID[]): Promise<readonly boolean[]> =>
    ipfs.has(cids, { blocks: true, signal: options.signal })

  try {
    if (options.noPin === true) await privacy?.announceToAll()

    const gather = (root: CID): AsyncIterable<Uint8Array> => gatherBlocks(components, root, options)
    for await (const entry of ipfs.add(entriesFromSource(entries), { ...options, meter, onLease, gather })) {
      rootsLinkToAll = entry.droppedBlocks === undefined && entry.uncheckedBlocks === undefined
      pending.add(entry)
      // The roots get their lease when the node has all blocks. Only an announced upload holds its entries back.
      yield* hasRoots || privacy === undefined ? pending.takeAll() : await pending.takeStored(hasBlocks)
    }
    if (!hasRoots) privacy?.endWithoutRoots()
  } finally {
    if (!hasRoots) await privacy?.untilMembersKnow()
    await own?.[Symbol.asyncDispose]()
  }
}
