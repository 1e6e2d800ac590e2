/** The rules that block content. Only the leader matches pins against them, before the log. */
import { type DenyRule, DenyRows, listHashKinds, splitDenyLine } from '@pinset/dag'
import { type Denylist, RefusedError, type UserOutcome } from '@pinset/interface'
import { createCodec, field, pb } from '@pinset/protocol'
import type { PrepareContext, Rows, Table } from '@pinset/replica'

import { REFUSALS, refused } from './refusals.ts'

/** Each peer and its node keep all rules in memory, and hash each CID twice for each kind of double hash. */
const LIMITS = { maxCharacters: 100_000_000, maxRowBytes: 128 * 1024, maxHashKinds: 4 }
const denyRow = createCodec('deny row', pb.DenyRow, field.single('lines', field.text()))
const denylists = new WeakMap<object, Denylist>()

/** Synced, because a peer serves its domains after a crash before it has a leader. */
export const DENY: Table<string> = { name: 'deny', inMemory: true, sync: true, ...denyRow }

/** Returns the same object until the rules change. */
export function readDenylist(state: Pick<PrepareContext, 'all'>): Denylist {
  const rows = state.all(DENY)
  if (!denylists.has(rows)) denylists.set(rows, new DenyRows(rows))
  return denylists.get(rows) as Denylist
}

/** @throws {RefusedError} */
export function checkRoomForRules({ rows }: Denylist, rules: readonly DenyRule[]): void {
  if ([...rows.values()].reduce((sum, { length }) => sum + length, 0) >= LIMITS.maxCharacters) {
    throw new RefusedError(`the deny rules fill ${LIMITS.maxCharacters / 1e6} MB; remove some with \`pinset deny rm\``)
  }
  if (listHashKinds([...rows.keys(), ...rules.map(({ row }) => row)]).length > LIMITS.maxHashKinds) {
    throw new RefusedError(`the deny rules may use only ${LIMITS.maxHashKinds} hash functions; use sha2-256`)
  }
}

export function changeDenyRules(rows: Rows, rules: readonly DenyRule[], remove: boolean): UserOutcome {
  const changed = new Map<string, string>()
  for (const [key, group] of Map.groupBy(rules, ({ row }) => row)) {
    const present = (rows.get(DENY, key) ?? '').split('\n').slice(1)
    const lines = new Map(present.map((line) => [splitDenyLine(line).id, line]))
    for (const { line } of group) {
      const { id, isException } = splitDenyLine(line)
      if (!remove || splitDenyLine(lines.get(id) ?? '').isException === isException) lines.delete(id)
      if (!remove) lines.set(id, line)
    }
    const text = ['', ...lines.values()].join('\n')
    if (Buffer.byteLength(text) > LIMITS.maxRowBytes) return refused(REFUSALS.tooManyRules)
    if (text !== (rows.get(DENY, key) ?? '')) changed.set(key, text)
  }
  for (const [key, text] of changed) rows.set(DENY, key, text || undefined)
  return remove && changed.size === 0 ? refused(REFUSALS.unknownRules) : { kind: 'done' }
}
