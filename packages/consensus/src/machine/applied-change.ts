/** The events that users get for the changes of pins. */
import { type AppliedChange, type PinRecord, type PinsetChange, UNKNOWN_ACTOR } from '@pinset/interface'

type Mutable<Value> = { -readonly [Key in keyof Value]: Value[Key] }

/** A report gives an event only if it publishes a request. */
export function changesToEvents(changes: readonly AppliedChange[]): readonly PinsetChange[] {
  return changes
    .filter(({ isReport, record, before }) => isReport !== true || countForeign(record) > countForeign(before))
    .map((change, at, shown) => changeToEvent(change, shown[at + 1]))
}

function countForeign(record: PinRecord | undefined): number {
  return record?.requests.filter(({ isForeign }) => isForeign).length ?? 0
}

function changeToEvent(change: AppliedChange, next: AppliedChange | undefined): PinsetChange {
  const { cid, record, before, revision, owners, actor, isUpload } = change
  const event: Mutable<PinsetChange> =
    record === undefined
      ? { kind: 'unpin', revision, owners, cid, name: (before as PinRecord).pin.name }
      : { kind: 'pin', revision, owners, pin: record.pin, requests: record.requests, isNew: before === undefined }

  if (isUpload === true && event.kind === 'pin') event.isUpload = true
  if (before !== undefined) event.before = before
  if (actor !== UNKNOWN_ACTOR) event.actor = actor
  if (next?.revision === revision) event.more = true
  return event
}
