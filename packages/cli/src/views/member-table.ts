/** The table of the members in `pinset cluster status`. */
import type { ClusterStatus, MemberLog, MemberStatus } from '@pinset/interface'

import type { Output } from '../io.ts'
import { byName, stateText, voteText, withoutPeerId } from '../output/format.ts'
import { type Column, fitsWindow, tableLines } from '../output/table.ts'

/** `log` is undefined if the member has not responded. */
type Row = MemberStatus & { readonly log: MemberLog | undefined; readonly isKnownLeader: boolean }

/** All peer ids begin with the same characters, so the table shows their ends. */
const SHORT_ID_LENGTH = 6

const NAME: Column<Row> = { title: 'NAME', least: 12, cell: ({ name }) => name }
const ID: Column<Row> = { title: 'ID', least: Infinity, cell: ({ peerId }) => `…${peerId.slice(-SHORT_ID_LENGTH)}` }
const ADDRESS: Column<Row> = {
  title: 'ADDRESS',
  least: 26,
  cell: ({ addresses }) => withoutPeerId(addresses[0] ?? '-'),
}
const RAFT: readonly Column<Row>[] = [
  { title: 'ROLE', least: 8, cell: roleText },
  { title: 'STATE', least: 15, cell: (row) => (row.log?.role === 'halted' ? 'halted' : stateText(row)) },
  createNumberColumn('TERM', ({ term }) => term),
  createNumberColumn('INDEX', ({ lastIndex }) => lastIndex),
  createNumberColumn('LAG', ({ lag }) => lag),
  createNumberColumn('SNAPSHOT', ({ snapshotIndex }) => snapshotIndex ?? 'none'),
]

/** A narrow window gets the ids and addresses in a second table, because a cut address is of no use. */
export function memberTableLines(
  { members, leader }: ClusterStatus,
  logs: readonly MemberLog[],
  output: Output,
): string[] {
  const findLog = (member: MemberStatus): MemberLog | undefined => logs.find(({ peerId }) => peerId === member.peerId)
  const rows = Array.from(members.toSorted(byName), (member) => ({
    ...member,
    log: findLog(member),
    isKnownLeader: member.peerId === leader,
  }))

  const all = [NAME, ...RAFT, ID, ADDRESS]
  if (fitsWindow(all, rows, output)) return tableLines(all, rows, output)
  return [...tableLines([NAME, ...RAFT], rows, output), '', ...tableLines([NAME, ID, ADDRESS], rows, output)]
}

function roleText(row: Row): string {
  const role = row.log?.role ?? (row.isKnownLeader ? 'leader' : undefined)
  return role === 'leader' || role === 'candidate' || role === 'pre-candidate' ? role : voteText(row)
}

function createNumberColumn(title: string, read: (log: MemberLog) => number | string): Column<Row> {
  return { title, least: Infinity, cell: ({ log }) => (log === undefined ? '-' : String(read(log))) }
}
