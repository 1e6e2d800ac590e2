/** Says which machines may fail or go, and why the others must stay. */
import type { Departures, DepartureVerdict } from '@pinset/interface'

import { countText } from '../amounts.ts'
import { nameOf } from '../members.ts'

const REASONS: Readonly<Record<Exclude<DepartureVerdict, 'may-go'>, string>> = {
  votes: 'the other voters would be too few to write; add a peer, or start any that are off',
  'last-copy':
    'some pins may have no other copy; start any peers that are off, and see `pinset status`. For a pin with one copy by choice, run `pinset pin set NAME --replication 2`',
  'few-copies': 'some pins lack copies already; wait for them, or start the missing peers',
  unknown: 'the copies cannot be counted while many of them move, or without a leader; try again',
}

/** One sentence for each reason, such as `attic, nas must stay: some pins …`. Empty if all these members may go. */
export function mustStayTexts(members: Departures['members']): readonly string[] {
  return Object.entries(REASONS).flatMap(([reason, text]) => {
    const names = members.filter(({ verdict }) => verdict === reason).map(nameOf)
    return names.length === 0 ? [] : `${names.sort().join(', ')} must stay: ${text}`
  })
}

/** For example `1 machine may fail without the loss of a file`. */
export function copyToleranceText(machines: number): string {
  if (machines === 0) return 'some files depend on a single machine'
  return `${countText(machines, 'machine')} may fail without the loss of a file`
}
