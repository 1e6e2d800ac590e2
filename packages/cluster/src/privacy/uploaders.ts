/**
 * An upload without a pin is private, but only one IPFS node knows its blocks. So its peer first tells the cluster that
 * it has such content. Other members then ask this peer before they take a CID for foreign.
 */
import type { Extension, ExtensionHost } from '@pinset/consensus/internal'
import type { AbortOptions, PeerId } from '@pinset/interface'
import { createCodec, field, type ValueOf } from '@pinset/protocol'
import type { Table } from '@pinset/replica'
import * as z from 'zod'

import { pinset as pb } from '../../generated/messages.js'

const MAX_UPLOADERS = 512
/** One announcement covers the uploads of this time. */
const RENEW_MS = 3_600_000

const announcement = z.object({ peerId: field.text({ max: 128 }) })
const uploader = announcement.extend({ timeMs: field.int() })
const row = createCodec('uploaders', pb.Uploaders, z.object({ peers: field.list(uploader, MAX_UPLOADERS) }))

export type Uploader = ValueOf<typeof uploader>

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

/** Call this before the first block of an upload without a pin. Throws the same errors as `Consensus.logPin`. */
export async function announceUpload(consensus: ExtensionHost, self: PeerId, { signal }: AbortOptions): Promise<void> {
  const last = listUploaders(consensus).find(({ peerId }) => peerId === self)
  if (last !== undefined && Date.now() - last.timeMs < RENEW_MS) return

  await consensus.logChange(UPLOADERS_EXTENSION, { peerId: self }, { signal })
}
