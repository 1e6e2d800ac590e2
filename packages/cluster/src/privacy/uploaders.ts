/** The table of the peers that have stored an upload without a pin. `UploadAnnouncer` writes it. */
import type { Extension, ExtensionHost } from '@pinset/consensus/internal'
import type { PeerId } from '@pinset/interface'
import { createCodec, field, type ValueOf } from '@pinset/protocol'
import type { Table } from '@pinset/replica'
import * as z from 'zod'

import { pinset as pb } from '../../generated/messages.js'

const MAX_UPLOADERS = 512

const announcement = z.object({ peerId: field.text({ max: 128 }) })
const uploader = announcement.extend({ timeMs: field.int() })
const row = createCodec('uploaders', pb.Uploaders, z.object({ peers: field.list(uploader, MAX_UPLOADERS) }))

type Uploader = ValueOf<typeof uploader>

const NOBODY: readonly Uploader[] = []
/** Has one row, with an empty key. */
const UPLOADERS: Table<ValueOf<typeof row>> = { name: 'uploaders', inMemory: true, ...row }

export const UPLOADERS_EXTENSION: Extension<ValueOf<typeof announcement>> = {
  name: 'uploaders',
  tables: [UPLOADERS],
  codec: createCodec('announce upload', pb.AnnounceUpload, announcement),

  apply({ peerId }, { rows, timeMs }) {
    const others = rows.get(UPLOADERS, '')?.peers.filter((each) => each.peerId !== peerId) ?? []
    rows.set(UPLOADERS, '', { peers: [...others, { peerId, timeMs }].slice(-MAX_UPLOADERS) })
    return { kind: 'done' }
  },
}

/** The peers that have stored an upload without a pin, and when they last said so. A change replaces the array. */
export function listUploaders(consensus: Pick<ExtensionHost, 'all'>): readonly Uploader[] {
  return consensus.all(UPLOADERS).get('')?.peers ?? NOBODY
}

/** Whether this peer has announced an upload within the last `maxAgeMs`. */
export function hasAnnounced(consensus: Pick<ExtensionHost, 'all'>, peerId: PeerId, maxAgeMs: number): boolean {
  return listUploaders(consensus).some((each) => each.peerId === peerId && Date.now() - each.timeMs < maxAgeMs)
}
