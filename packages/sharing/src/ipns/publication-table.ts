/** The IPNS names that the cluster signs. A record replaces only the record that its signer has seen. */
import { refused } from '@pinset/consensus/internal'
import { NO_RECORD_VALUE, type Publication } from '@pinset/endpoints'
import { type ChangeOutcome, PIN_LIMITS, USER_LIMITS } from '@pinset/interface'
import { createCodec, field, type ValueOf } from '@pinset/protocol'
import type { ApplyContext } from '@pinset/replica'
import { MAX_RECORD_BYTES } from '@pinset/sources'
import * as z from 'zod'

import { pinset as pb } from '../../generated/messages.js'
import type { GrantingExtension, GrantTable } from '../feature.ts'

/** A publication in the replicated state. */
export interface StoredPublication extends Publication {
  readonly privateKey: string
  /** The log index of the last `Publications.add`. */
  readonly revision: number
  /** The epoch of the cluster when the name was last published. */
  readonly epoch: number
  readonly record: Uint8Array
  /** The CID of the signed version. Empty: none. */
  readonly cid: string
  readonly expiresMs: number
}

/** Each peer keeps all publications in memory. */
export const PUBLICATION_LIMITS = Object.freeze({ maxPublications: 256, maxKeyBytes: 8192 })

const ipnsName = field.text({ min: 1, max: 128 })
const sequence = field.id(/^\d{1,20}$/)
const add = z.object({
  ipnsName,
  owner: field.text({ max: USER_LIMITS.maxNameBytes }),
  name: field.text({ min: 1, max: PIN_LIMITS.maxNameBytes }),
  isList: z.boolean(),
  privateKey: field.text({ min: 1, max: PUBLICATION_LIMITS.maxKeyBytes }),
  epoch: field.int(),
})
const max = MAX_RECORD_BYTES
const signed = {
  record: field.bytes({ max }),
  cid: field.text({ max }),
  value: field.text({ max }),
  sequence,
  expiresMs: field.int(),
}
const sign = z.object({ ipnsName, ifSequence: sequence, ...signed })
const row = add.extend({ revision: field.int(), ...signed })

const publicationRow = createCodec('publication row', pb.Publication, row)
const publicationChange = field.oneof({ add, sign, remove: ['ipnsName', ipnsName] })
export type PublicationChange = ValueOf<typeof publicationChange>

/** By IPNS name. */
export const PUBLICATIONS: GrantTable<StoredPublication> = {
  name: 'publication',
  inMemory: true,
  sync: true,
  ...publicationRow,
}

export const PUBLICATION_EXTENSION: GrantingExtension<PublicationChange> = {
  name: 'publication',
  tables: [PUBLICATIONS],
  namedTables: [PUBLICATIONS],
  grants: [PUBLICATIONS],
  codec: createCodec('publication change', pb.PublicationChange, publicationChange),
  apply: changePublication,
  restricts: (change) => (change.kind === 'remove' ? change.ipnsName : undefined),
}

const UNSIGNED = { record: new Uint8Array(), cid: '', value: NO_RECORD_VALUE, sequence: '0', expiresMs: 0 }

function changePublication(change: PublicationChange, { rows, index }: ApplyContext): ChangeOutcome {
  const { ipnsName } = change
  const present = rows.get(PUBLICATIONS, ipnsName)

  if (change.kind === 'add') {
    if (present && (present.owner !== change.owner || present.name !== change.name)) {
      return refused('this key publishes another name; end that with `pinset unpublish` first')
    }

    // A record names the history of its cluster, so a new epoch needs a new record.
    const { record, expiresMs } = present?.epoch === change.epoch ? present : UNSIGNED
    rows.set(PUBLICATIONS, ipnsName, { ...UNSIGNED, ...present, ...change, record, expiresMs, revision: index })
  } else if (change.kind === 'sign' && present?.sequence === change.ifSequence) {
    rows.set(PUBLICATIONS, ipnsName, { ...present, ...change })
  } else if (change.kind === 'remove' && present !== undefined) {
    rows.set(PUBLICATIONS, ipnsName, undefined)
  } else {
    return refused('the publication has ended or changed')
  }

  return { kind: 'done' }
}
