/** The table of the peers that have stored uploads. `UploadAnnouncer` writes it, and `PrivateContent` reads it. */
import type { Extension, ExtensionHost } from '@pinset/consensus/internal'
import type { PeerId } from '@pinset/interface'
import { createCodec, field, type ValueOf } from '@pinset/protocol'
import type { Table } from '@pinset/replica'
import * as z from 'zod'

import { pinset as pb } from '../../generated/messages.js'

const MAX_UPLOADERS = 512

const peer = z.object({ peerId: field.text({ max: 128 }) })
const announcement = peer.extend({ isUnpinned: z.boolean() })
const uploader = peer.extend({ unpinnedMs: field.int().nullable() })
const row = createCodec('uploaders', pb.Uploaders, z.object({ peers: field.list(uploader, MAX_UPLOADERS) }))

type Uploader = ValueOf<typeof uploader>

const NOBODY: readonly Uploader[] = []
/** Has one row, with an empty key. */
const UPLOADERS: Table<ValueOf<typeof row>> = { name: 'uploaders', inMemory: true, ...row }

export const UPLOADERS_EXTENSION: Extension<ValueOf<typeof announcement>> = {
  name: 'uploaders',
  tables: [UPLOADERS],
  codec: createCodec('announce upload', pb.AnnounceUpload, announcement),

  apply({ peerId, isUnpinned }, { rows, timeMs }) {
    const peers = rows.get(UPLOADERS, '')?.peers ?? []
    const before = peers.find((each) => each.peerId === peerId)
    const others = peers.filter((each) => each !== before)

    const unpinnedMs = isUnpinned ? timeMs : (before?.unpinnedMs ?? null)
    rows.set(UPLOADERS, '', { peers: [...others, { peerId, unpinnedMs }].slice(-MAX_UPLOADERS) })
    return { kind: 'done' }
  },
}

/** The peers that have stored an upload. A change replaces the array. */
export function listUploaders(consensus: Pick<ExtensionHost, 'all'>): readonly Uploader[] {
  return consensus.all(UPLOADERS).get('')?.peers ?? NOBODY
}

/** Whether this peer has announced an upload without a pin within the last `maxAgeMs`. */
export function hasUnpinnedUpload(consensus: Pick<ExtensionHost, 'all'>, peerId: PeerId, maxAgeMs: number): boolean {
  const unpinnedMs = listUploaders(consensus).find((each) => each.peerId === peerId)?.unpinnedMs ?? -Infinity
  return Date.now() - unpinnedMs < maxAgeMs
}
