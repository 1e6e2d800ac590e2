/** Stores an upload, protects it until it has its pins, and keeps it private if it gets none. */
import type { AddedEntry, AddSource, ImportOptions, ImportStats, Lease } from '@pinset/interface'
import { entriesFromSource } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { ClusterComponents } from '../components.ts'
import { gatherBlocks } from './gather-blocks.ts'

/** See `Cluster.createImportStream`. */
export async function* importEntries(
  components: ClusterComponents,
  entries: AddSource,
  options: ImportOptions = {},
): AsyncGenerator<AddedEntry> {
  const { ipfs, privateContent, tracker } = components
  const announcer = options.isFeature === true ? undefined : privateContent.announcer
  if (options.noPin === true) await announcer?.announce(options)

  let own: AsyncDisposable | undefined
  const keepProtection = (protection: AsyncDisposable): void => {
    own = protection
  }
  const { onProtected = keepProtection } = options

  /** True while the node may have blocks that the roots of the upload will not cover. */
  let hasLooseBlocks = false
  async function* meter(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of options.meter?.(chunks) ?? chunks) {
      hasLooseBlocks = true
      yield chunk
    }
  }
  // This includes a CAR file without roots, because a later request usually names its root.
  const onImported = (stats: ImportStats): void => {
    hasLooseBlocks = false
    options.onImported?.(stats)
  }

  const onLease = (lease: Lease): void => {
    const endLease = tracker.uploads.begin(lease)
    onProtected({
      async [Symbol.asyncDispose]() {
        await Promise.all([endLease(), announcer?.announceUnlessPinned(lease.roots)])
      },
    })
  }

  try {
    const gather = (root: CID): AsyncIterable<Uint8Array> => gatherBlocks(components, root, options)
    for await (const entry of ipfs.add(entriesFromSource(entries), {
      ...options,
      meter,
      onImported,
      onLease,
      gather,
    })) {
      if (entry.droppedBlocks) hasLooseBlocks = true
      yield entry
    }
  } finally {
    if (hasLooseBlocks) await announcer?.announceLate()
    await own?.[Symbol.asyncDispose]()
  }
}
