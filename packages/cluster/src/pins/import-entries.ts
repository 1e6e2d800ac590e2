/** Stores an upload, protects it until it has its pins, and keeps it private if it gets none. */
import type { AddedEntry, AddSource, ImportOptions, Lease } from '@pinset/interface'
import { entriesFromSource } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'

import type { ClusterComponents } from '../components.ts'
import { gatherBlocks } from './gather-blocks.ts'

/** See `Cluster.createImportStream`. */
export async function* importEntries(
  components: ClusterComponents,
  entries: AddSource,
  options: ImportOptions = {},
): AsyncGenerator<AddedEntry> {
  const { ipfs, privateContent, tracker } = components
  const { uploadId = randomUUID() } = options
  const announcer = options.isFeature === true ? undefined : privateContent.announcer

  let own: AsyncDisposable | undefined
  const keepProtection = (protection: AsyncDisposable): void => {
    own = protection
  }
  const { onProtected = keepProtection } = options

  let isAnnounced = false
  async function* meter(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of options.meter?.(chunks) ?? chunks) {
      if (!isAnnounced) {
        await announcer?.announce(uploadId, options)
        if (options.noPin === true) await announcer?.untilMembersKnow()
        isAnnounced = true
      }
      yield chunk
    }
  }

  let hasLease = false
  let rootsLinkToAll = false
  const endAnnouncement = async (roots: readonly CID[]): Promise<void> => {
    const isCovered = rootsLinkToAll && (await announcer?.end(uploadId, roots))
    if (isCovered === false) await announcer?.untilMembersKnow()
  }
  const onLease = (lease: Lease): void => {
    hasLease = true
    const endLease = tracker.uploads.begin(lease)
    onProtected({
      async [Symbol.asyncDispose]() {
        await Promise.all([endLease(), endAnnouncement(lease.roots)])
      },
    })
  }

  try {
    const gather = (root: CID): AsyncIterable<Uint8Array> => gatherBlocks(components, root, options)
    for await (const entry of ipfs.add(entriesFromSource(entries), { ...options, meter, onLease, gather })) {
      rootsLinkToAll = entry.droppedBlocks === undefined && entry.uncheckedBlocks === undefined
      yield entry
    }
  } finally {
    if (isAnnounced && !hasLease) await announcer?.untilMembersKnow()
    await own?.[Symbol.asyncDispose]()
  }
}
