/**
 * Reads and checks the whole log at the start of a peer.
 *
 * Every write to the log is one atomic batch, so a crash never leaves a part of a write. Anything that is wrong is
 * therefore damage, also at the end of the log (P18). Damage is not repaired.
 */
import { CorruptError, type DatabaseIdentity, type StateMeta } from '@pinset/interface'
import type { EntryId, Index, RaftLogStore, Term } from '@pinset/raft'

import type { KeyValueStore } from '../key-value.ts'
import { mustReadPayload, checksumOf } from '../record/record.ts'
import {
  BASE_KEY,
  ENTRY_RANGE,
  HEAD_KEY,
  IDENTITY_KEY,
  decodeBase,
  decodeEntry,
  decodeHead,
  decodeIdentity,
  indexOfEntryKey,
} from './log-records.ts'
import type { EntryRecord, LogHead, LogState } from './log-records.ts'

/** The records of the log that are not entries. */
export interface LogRoots {
  readonly head: LogHead
  readonly base: LogState['base']
  readonly identity: DatabaseIdentity
}

export interface BootedLog {
  readonly state: LogState
  readonly boot: RaftLogStore['boot']
  /** The index of the first entry on disk. It may be compacted. */
  readonly lowestStored: Index
}

/** @throws {CorruptError} when one of these records is damaged or missing. */
export async function readRoots(store: KeyValueStore): Promise<LogRoots> {
  const { path } = store
  const [headValue, baseValue, identityValue] = await store.getMany([HEAD_KEY, BASE_KEY, IDENTITY_KEY])
  const head = decodeHead(mustReadPayload(HEAD_KEY, headValue, 'the head of the log with term and vote', path), path)
  const base = decodeBase(mustReadPayload(BASE_KEY, baseValue, 'the base of the log', path), path)
  const identity = decodeIdentity(mustReadPayload(IDENTITY_KEY, identityValue, 'the identity', path), path)

  // A record with a valid checksum may still be an old one.
  if (checksumOf(baseValue as Uint8Array) !== head.baseChecksum) {
    throw new CorruptError(`the base of the log in ${path} (index ${base.index}) does not match the head of the log`)
  }
  if (checksumOf(identityValue as Uint8Array) !== head.identityChecksum) {
    throw new CorruptError(`the identity in ${path} does not match the head of the log`)
  }
  if (base.index > head.lastIndex) {
    throw new CorruptError(
      `the base of the log in ${path} (index ${base.index}) is above its end (index ${head.lastIndex})`,
    )
  }
  return { head, base, identity }
}

/**
 * Checks the whole log, and compares it with the state.
 *
 * @throws {CorruptError} when the log is damaged.
 */
export async function bootLog(store: KeyValueStore, roots: LogRoots, meta: StateMeta): Promise<BootedLog> {
  const { head, base, identity } = roots
  const { lastTerm, termRuns, memberships, lowestStored } = await scanLog(store, head, base)

  // A log that has lost whole batches looks sound. The state may show that there was more.
  if (head.lastIndex < meta.appliedIndex) {
    throw new CorruptError(
      `the log in ${store.path} ends with entry ${head.lastIndex}, but entries up to ${meta.appliedIndex} were applied: its end is lost`,
    )
  }
  const term = Math.max(lastTerm, meta.appliedTerm)
  if (head.hardState.term < term) {
    throw new CorruptError(
      `the hard state in ${store.path} is at term ${head.hardState.term}, the log at term ${term}: a vote is lost`,
    )
  }

  const { hardState, lastIndex, commitIndex } = head
  return {
    state: { head, base, identity, lastTerm },
    boot: { hardState, base, termRuns, lastIndex, memberships, commitIndex },
    lowestStored,
  }
}

interface LogScan {
  readonly lastTerm: Term
  readonly termRuns: readonly EntryId[]
  readonly memberships: readonly { readonly index: Index; readonly data: Uint8Array }[]
  readonly lowestStored: Index
}

/** @throws {CorruptError} when an entry is damaged or missing. */
async function scanLog(store: KeyValueStore, head: LogHead, base: EntryId): Promise<LogScan> {
  const termRuns: EntryId[] = []
  const memberships: { readonly index: Index; readonly data: Uint8Array }[] = []
  let lowestStored = base.index + 1
  let lastTerm = base.term
  let expected = base.index + 1
  let previous: EntryRecord | null = null

  for await (const chunk of store.range({ ...ENTRY_RANGE, chunkBytes: 1024 * 1024, chunkEntries: 4096 })) {
    for (const { key, value } of chunk) {
      // Compacted entries are deleted in the background, so some may be left.
      const index = indexOfEntryKey(key)
      if (index !== null && index <= base.index) {
        lowestStored = Math.min(lowestStored, index)
        continue
      }

      const record = index === expected ? decodeEntry(index, value) : 'missing'
      const damage = typeof record === 'string' ? record : findDamage(record, previous, head)
      if (typeof record === 'string' || damage !== null) {
        throw new CorruptError(`entry ${expected} in ${store.path} is damaged: ${damage}`)
      }

      const { entry } = record
      if (entry.term !== lastTerm || previous === null) termRuns.push({ term: entry.term, index: entry.index })
      if (entry.kind === 'membership') memberships.push({ index: entry.index, data: entry.data })
      lastTerm = entry.term
      previous = record
      expected += 1
    }
  }

  if (expected <= head.lastIndex) {
    throw new CorruptError(
      `entry ${expected} in ${store.path} is missing; the log must end with entry ${head.lastIndex}`,
    )
  }
  return { lastTerm, termRuns, memberships, lowestStored }
}

/** Why an entry with a valid checksum does not fit the head or the entry before it. Null: it fits. */
function findDamage(
  { entry, seq, previousChecksum, checksum }: EntryRecord,
  previous: EntryRecord | null,
  head: LogHead,
): string | null {
  if (entry.index > head.lastIndex) {
    return `it is after the end of the log, ${head.lastIndex}: the newest head is lost`
  }
  if (seq > head.seq) return `it was written by batch ${seq}, but the newest batch is ${head.seq}`
  if (entry.index === head.lastIndex && checksum !== head.lastChecksum) return 'it does not match the head of the log'

  if (previous === null) return null
  if (previousChecksum !== previous.checksum) {
    return 'it does not follow the entry before it: a batch is lost'
  }
  if (seq < previous.seq) return `it was written earlier than the entry before it`
  if (entry.term < previous.entry.term) {
    return `it has term ${entry.term}, but the entry before it has term ${previous.entry.term}`
  }
  return null
}
