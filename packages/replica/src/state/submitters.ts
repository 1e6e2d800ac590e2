/**
 * Makes sure that a command is applied at most once, however often its submitter sends it. A submitter is a peer with
 * its database; it received the command from its caller, and gave it a serial.
 *
 * The state keeps each applied serial until the submitter needs no response any more: the low-water mark that comes
 * with later commands says so. A command at or below the mark is not applied. The mark never goes back.
 *
 * The rows of former members stay: the same database may be added again, and then the peer repeats its open requests.
 */
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import * as z from 'zod'

import type { CommandGroup } from '../codec/entry-codec.ts'
import { LOG_LIMITS } from '../codec/limits.ts'
import type { Rows } from '../state-machine.ts'
import type { TunedTable } from './tuning.ts'

const { maxOpenRequests } = LOG_LIMITS
const submitterRow = createCodec(
  'submitter row',
  pb.SubmitterRow,
  z.object({
    lowWater: field.int(),
    /** The applied serials above the mark, as distances from it. Small numbers need fewer bytes. */
    offsets: field.list(field.int({ min: 1, max: maxOpenRequests }), maxOpenRequests),
  }),
)
type SubmitterRow = ValueOf<typeof submitterRow>

export const SUBMITTERS: TunedTable<SubmitterRow> = {
  name: 'origin',
  encodeLater: true,
  survivesRollback: true,
  ...submitterRow,
}

export function submitterKey({ peerId, storageId }: Pick<CommandGroup<unknown>, 'peerId' | 'storageId'>): string {
  return `${peerId}\0${storageId}`
}

/** Records the serials of a group. Returns for each one whether it is new. */
export function claimSerials(rows: Rows, group: CommandGroup<unknown>): readonly boolean[] {
  const key = submitterKey(group)
  const before = rows.get(SUBMITTERS, key) ?? { lowWater: 0, offsets: [] }

  // Move the mark, and forget the serials that it passes.
  const lowWater = Math.max(before.lowWater, group.lowWater)
  const offsets = before.offsets.map((offset) => before.lowWater + offset - lowWater).filter((offset) => offset > 0)

  // Serials usually ascend, so a comparison with the highest one saves the search.
  let highest = Math.max(0, ...offsets)
  const areNew = group.serials.map((serial) => {
    const offset = serial - lowWater
    if (offset <= 0 || (offset <= highest && offsets.includes(offset))) return false

    offsets.push(offset)
    highest = Math.max(highest, offset)
    return true
  })

  rows.set(SUBMITTERS, key, { lowWater, offsets })
  return areNew
}

/** The highest serial that the row of a submitter contains. 0 when there is no row. */
export function highestSerial(row: SubmitterRow | undefined): number {
  return row === undefined ? 0 : row.lowWater + Math.max(0, ...row.offsets)
}
