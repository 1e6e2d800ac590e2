/** The rules that block content. Only the leader matches pins against them, before the log. */
import { type Extension, type ExtensionHost, refused } from '@pinset/consensus/internal'
import {
  batchDenyRules,
  DenyRows,
  type DenyRule,
  findNewDenyRules,
  listHashKinds,
  parseDenyRule,
  splitDenyLine,
} from '@pinset/dag'
import {
  type AbortOptions,
  type ChangeOutcome,
  type Consensus,
  type DenyChange,
  type Denylist,
  InvalidRequestError,
  messageOf,
  NotFoundError,
  RefusedError,
  type Written,
} from '@pinset/interface'
import { sumBy } from '@pinset/model'
import { createCodec, field, type ValueOf } from '@pinset/protocol'
import type { Rows, Table } from '@pinset/replica'
import * as z from 'zod'

import { pinset as pb } from '../../generated/messages.js'

/** Each peer and its node keep all rules in memory, and hash each CID twice for each kind of double hash. */
const LIMITS = { maxCharacters: 100_000_000, maxRowBytes: 128 * 1024, maxHashKinds: 4 }
const denyRow = createCodec('deny row', pb.DenyRow, field.single('lines', field.text()))
const denyRule = z.object({ row: field.id(/^[\w-]{1,16}\/\d{1,4}$/), line: field.id(/^\S+(?: \S+)?$/) })
const denyChange = createCodec(
  'deny change',
  pb.DenyChange,
  z.object({ rules: field.list(denyRule, 2048), remove: z.boolean() }),
)

const TOO_MANY_RULES = 'one CID or name has too many deny rules; replace some by a prefix, such as /ipfs/CID/folder/*'
const UNKNOWN_RULES = 'there is no such rule; `pinset deny ls` lists the rules'

/** Synced, because a peer serves some content after a crash before it has a leader. */
const DENY: Table<string> = { name: 'deny', inMemory: true, sync: true, ...denyRow }

/** For `UnappliedEntries.mayChange`. */
export const ANY_DENY_RULE = { kind: 'extension', name: 'deny', key: 'any' } as const

export const DENY_EXTENSION: Extension<ValueOf<typeof denyChange>> = {
  name: 'deny',
  tables: [DENY],
  codec: denyChange,
  // A long list has a thousand commands with large rows, and each check would decode and encode them again.
  unchecked: true,
  apply: ({ rules, remove }, { rows }) => applyRules(rows, rules, remove),
  check({ rules, remove }, context) {
    if (!remove) checkRoomForRules(readDenylist(context), rules)
  },
  denies: (cid, context) => readDenylist(context).denies(cid),
  restricts: () => ANY_DENY_RULE.key,
}

const denylists = new WeakMap<object, Denylist>()

/** The applied rules. Returns the same object until they change. */
export function readDenylist(state: Pick<ExtensionHost, 'all'>): Denylist {
  const rows = state.all(DENY)
  if (!denylists.has(rows)) denylists.set(rows, new DenyRows(rows))
  return denylists.get(rows) as Denylist
}

/**
 * Calls `onChange` when the rules may have changed. A long list causes about a thousand calls.
 *
 * @returns the function that stops watching.
 */
export function watchDenylist(
  consensus: Pick<Consensus & ExtensionHost, 'all' | 'events'>,
  onChange: () => void,
): () => void {
  let known = consensus.all(DENY)
  const compare = (): void => {
    if (known === consensus.all(DENY)) return
    known = consensus.all(DENY)
    onChange()
  }

  const ends = [consensus.events.on('entries:apply', compare), consensus.events.on('snapshot:install', compare)]
  return () => ends.forEach((end) => end())
}

/** See `Cluster.changeDenyRules`. */
export async function changeDenyRules(
  consensus: ExtensionHost & Pick<Consensus, 'waitForSync'>,
  { rules: texts, remove = false }: DenyChange,
  options?: AbortOptions,
): Promise<Written> {
  let wanted = parseRules(texts)
  let written: Written | undefined
  if (!remove) {
    // A peer that is behind may still have a rule that somebody has removed.
    const revision = await consensus.waitForSync(options)
    wanted = findNewDenyRules(consensus.all(DENY), wanted)
    written = { revision }
  }

  for (const rules of batchDenyRules(wanted)) {
    const { outcome, revision } = await consensus.logChange(DENY_EXTENSION, { rules, remove }, options)
    if (outcome.kind === 'done') written = { revision }
    else if (!remove) throw new RefusedError(outcome.reason)
  }

  if (written === undefined) throw new NotFoundError(UNKNOWN_RULES)
  return written
}

function parseRules(texts: readonly string[]): readonly DenyRule[] {
  if (texts.length === 0) throw new InvalidRequestError('give at least one rule')
  try {
    return texts.map(parseDenyRule)
  } catch (cause) {
    throw new InvalidRequestError(messageOf(cause), { cause })
  }
}

/** @throws {RefusedError} when the rules would need too much memory or hashing. */
function checkRoomForRules({ rows }: Denylist, rules: readonly DenyRule[]): void {
  if (sumBy(rows.values(), ({ length }) => length) >= LIMITS.maxCharacters) {
    throw new RefusedError(`the deny rules fill ${LIMITS.maxCharacters / 1e6} MB; remove some with \`pinset deny rm\``)
  }
  if (listHashKinds([...rows.keys(), ...rules.map(({ row }) => row)]).length > LIMITS.maxHashKinds) {
    throw new RefusedError(`the deny rules may use only ${LIMITS.maxHashKinds} hash functions; use sha2-256`)
  }
}

/** Changes all rows or none. A rule that is added again moves to the end of its row, because the last rule wins. */
function applyRules(rows: Rows, rules: readonly DenyRule[], remove: boolean): ChangeOutcome {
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
    if (Buffer.byteLength(text) > LIMITS.maxRowBytes) return refused(TOO_MANY_RULES)
    if (text !== (rows.get(DENY, key) ?? '')) changed.set(key, text)
  }

  for (const [key, text] of changed) rows.set(DENY, key, text || undefined)
  return remove && changed.size === 0 ? refused(UNKNOWN_RULES) : { kind: 'done' }
}
