/** Stores an upload, protects it until it has its pins, and keeps it private if it gets none. */
import type { AddedEntry, AddSource, ImportOptions, Lease } from '@pinset/interface'
import { entriesFromSource } from '@pinset/model'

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
  await announcer?.begin(options)

  let own: AsyncDisposable | undefined
  const keepProtection = (protection: AsyncDisposable): void => {
    own = protection
  }
  const { onProtected = keepProtection } = options

  let isStored = false
  const onLease = (lease: Lease): void => {
    isStored = true
    const endLease = tracker.uploads.begin(lease)
    onProtected({
      async [Symbol.asyncDispose]() {
        await Promise.all([endLease(), announcer?.end(lease.roots)])
      },
    })
  }

  try {
    yield* ipfs.add(entriesFromSource(entries), {
      ...options,
      onLease,
      gather: (root) => gatherBlocks(components, root, options),
    })
    // A CAR file without roots has no lease. It is a part, and a later upload names its root.
    isStored = true
  } finally {
    if (!isStored) await announcer?.fail()
    await own?.[Symbol.asyncDispose]()
  }
}
