/** The table of the peers that may have uploaded blocks without a pin. `UploadAnnouncer` writes it. */
import type { Extension, ExtensionHost } from '@pinset/consensus/internal'
import type { PeerId } from '@pinset/interface'
import { createCodec, field, type ValueOf } from '@pinset/protocol'
import type { Table } from '@pinset/replica'
import * as z from 'zod'

import { pinset as pb } from '../../generated/messages.js'
import { REMOVED_MS } from './private-copies.ts'

const MAX_UPLOADERS = 512
/** A peer may still withdraw its two newest announcements. The third covers all its older uploads without a pin. */
const MAX_PER_PEER = 3

const announcement = z.object({ peerId: field.text({ max: 128 }), id: field.text({ max: 64 }) })
const command = announcement.extend({ isWithdrawn: z.boolean() })
const uploader = announcement.extend({ timeMs: field.int() })
const row = createCodec('uploaders', pb.Uploaders, z.object({ peers: field.list(uploader, MAX_UPLOADERS) }))

type Uploader = ValueOf<typeof uploader>

const NOBODY: readonly Uploader[] = []
/** Has one row, with an empty key. */
const UPLOADERS: Table<ValueOf<typeof row>> = { name: 'uploaders', inMemory: true, ...row }

export const UPLOADERS_EXTENSION: Extension<ValueOf<typeof command>> = {
  name: 'uploaders',
  tables: [UPLOADERS],
  codec: createCodec('announce upload', pb.AnnounceUpload, command),

  apply({ peerId, id, isWithdrawn }, { rows, timeMs }) {
    const rest = listWithout(rows.get(UPLOADERS, '')?.peers ?? NOBODY, id)
    const dropped = rest.filter((each) => each.peerId === peerId).at(-MAX_PER_PEER)
    const peers = isWithdrawn ? rest : [...listWithout(rest, dropped?.id), { peerId, id, timeMs }].slice(-MAX_UPLOADERS)
    rows.set(UPLOADERS, '', peers.length === 0 ? undefined : { peers })
    return { kind: 'done' }
  },
}

/** The announcements that were not withdrawn. A change replaces the array. */
export function listUploaders(consensus: Pick<ExtensionHost, 'all'>): readonly Uploader[] {
  return consensus.all(UPLOADERS).get('')?.peers ?? NOBODY
}

/** Whether this peer may have uploaded blocks without a pin. Such blocks count as long as a removed pin. */
export function hasAnnounced(consensus: Pick<ExtensionHost, 'all'>, peerId: PeerId): boolean {
  return listUploaders(consensus).some((each) => each.peerId === peerId && Date.now() - each.timeMs < REMOVED_MS)
}

function listWithout(uploaders: readonly Uploader[], id: string | undefined): readonly Uploader[] {
  return uploaders.filter((each) => each.id !== id)
}
