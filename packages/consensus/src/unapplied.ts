import { DataLossError, type EntrySubject, type PinMode, type UnappliedEntries } from '@pinset/interface'
/**
 * Finds the entries of the log that the state lacks after a start.
 *
 * The state and the commit index are not synced. So after a power cut, this peer may have confirmed such entries already, and only a leader can
 * commit them again.
 */
import { bytesKey } from '@pinset/model'
import type { EntryId } from '@pinset/raft'
import type { CID } from 'multiformats/cid'

import { cidsOf, decodeEntries } from './codec/entry-codec.ts'
import type { PinsetRequest } from './codec/pin-codec.ts'
import type { Replica } from './replica.ts'

const READ_BYTES = 256 << 10

/** See `Consensus.unapplied`. */
export async function readUnapplied(replica: Pick<Replica, 'driver' | 'meta' | 'storage'>): Promise<UnappliedEntries> {
  const { log } = replica.storage
  const last: EntryId = { index: log.boot.lastIndex, term: log.boot.termRuns.at(-1)?.term ?? 0 }
  // Terms never decrease in a log. So after an entry of a newer term, no entry of the old log can be committed.
  const isDecided = (): boolean => replica.meta.appliedIndex >= last.index || replica.meta.appliedTerm > last.term
  let affected = new Affected()
  for (let next = 0; !isDecided() && next <= last.index;) {
    const from = Math.max(next, replica.meta.appliedIndex + 1)
    const entries = await log.read(from, last.index, READ_BYTES).catch(() => [])
    const { decoded, stopped } = decodeEntries(entries)
    for (const { content } of decoded) if (content.kind === 'operations') content.operations.forEach(affected.add)
    next = from + entries.length
    const isCompacted = replica.meta.appliedIndex >= from
    if (stopped !== null || (entries.length === 0 && !isCompacted)) {
      affected.isComplete = false
      break
    }
  }
  const current = (): Affected => (isDecided() && !affected.isEmpty ? (affected = new Affected()) : affected)
  // A damaged log may have had entries that want any content.
  const isLogLost = (): boolean => replica.driver.haltCause instanceof DataLossError
  return {
    pins: () => (current().isComplete && !isLogLost() ? [...affected.pins.values()] : null),
    mayChange: (subject) =>
      !current().isComplete || (affected.subjects.size > 0 && affected.subjects.has(keyOf(subject))),
  }
}

/** The pins, names, users and domains that some operations change. */
class Affected {
  readonly pins = new Map<string, { readonly cid: CID; readonly mode: PinMode | undefined }>()
  readonly subjects = new Set<string>()
  /** False if an entry could not be read. */
  isComplete = true

  get isEmpty(): boolean {
    return this.isComplete && this.pins.size === 0 && this.subjects.size === 0
  }

  readonly add = (operation: PinsetRequest): void => {
    switch (operation.kind) {
      case 'pin':
      case 'pin-many':
        for (const { cid, mode, owner, name, visibility } of operation.kind === 'pin'
          ? [operation.pin]
          : operation.pins) {
          this.#keep(cid, mode)
          this.#change({ kind: 'pin', cid })
          if (visibility === 'private') this.#change({ kind: 'name', owner, name })
        }
        return
      case 'unpin':
      case 'unpin-many':
        return cidsOf(operation).forEach((cid) => this.#change({ kind: 'pin', cid }))
      case 'update-many':
        return cidsOf(operation).forEach((cid) => this.#keep(cid, undefined))
      case 'user':
        if (operation.change.kind === 'rm-user') this.#change({ kind: 'user', name: operation.change.name })
        return
      case 'domain': {
        const { change } = operation
        return this.#change({ kind: 'domain', host: change.kind === 'publish' ? change.domain.domain : change.domain })
      }
    }
  }

  #keep(cid: CID, mode: PinMode | undefined): void {
    const known = this.pins.get(bytesKey(cid.bytes))?.mode
    this.pins.set(bytesKey(cid.bytes), { cid, mode: known === 'recursive' ? known : (mode ?? known) })
  }

  #change(subject: EntrySubject): void {
    this.subjects.add(keyOf(subject))
  }
}

function keyOf(subject: EntrySubject): string {
  switch (subject.kind) {
    case 'pin':
      return `pin ${bytesKey(subject.cid.multihash.bytes)}`
    case 'name':
      return `name ${subject.owner}\0${subject.name}`
    case 'user':
      return `user ${subject.name}`
    case 'domain':
      return `domain ${subject.host}`
  }
}
