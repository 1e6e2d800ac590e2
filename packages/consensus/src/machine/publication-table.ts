/** The IPNS names that the cluster signs. A record replaces only the record that its signer has seen. */
import type { PublicationChange, StoredPublication, ChangeOutcome } from '@pinset/interface'
import type { ApplyContext, Table } from '@pinset/replica'

import { publicationRow } from '../codec/publication-codec.ts'
import { REFUSALS, refused } from './refusals.ts'

/** By IPNS name. */
export const PUBLICATIONS: Table<StoredPublication> = { name: 'publication', inMemory: true, ...publicationRow }

const UNSIGNED = { record: new Uint8Array(), value: '', sequence: '0', expiresMs: 0 }

export function changePublication({ rows, index }: ApplyContext, change: PublicationChange): ChangeOutcome {
  const { ipnsName } = change
  const present = rows.get(PUBLICATIONS, ipnsName)
  if (change.kind === 'add') {
    if (present && (present.owner !== change.owner || present.name !== change.name)) return refused(REFUSALS.keyInUse)
    rows.set(PUBLICATIONS, ipnsName, { ...UNSIGNED, ...present, ...change, revision: index })
  } else if (change.kind === 'sign' && present?.sequence === change.ifSequence) {
    rows.set(PUBLICATIONS, ipnsName, { ...present, ...change })
  } else if (change.kind === 'remove' && present !== undefined) {
    rows.set(PUBLICATIONS, ipnsName, undefined)
  } else {
    return refused(REFUSALS.unknownPublication)
  }
  return { kind: 'done' }
}
