/**
 * A volunteer polls shortly after the volunteer that it reads. Otherwise, each step in a chain would add up to one
 * interval.
 *
 * With each record, a volunteer sends the header `Pinset-Poll: next=MS, every=MS`: the time until its next poll, and
 * its interval.
 */

export const SCHEDULE_HEADER = 'pinset-poll'

/** The source gets this part of an interval for its poll. If it needs more, it says `next=0`, and is asked again. */
const MARGIN_SHARE = 1 / 30
const MIN_MARGIN_MS = 100

export function scheduleText(nextMs: number, everyMs: number): string {
  return `next=${Math.max(0, Math.ceil(nextMs))}, every=${everyMs}`
}

/**
 * The pause until just after the last poll of the source within `everyMs`. A wrong schedule causes at most 30 polls in
 * an interval.
 */
export function alignPause(schedule: string, everyMs: number): number {
  const match = /^next=(\d{1,15}), every=([1-9]\d{0,14})$/u.exec(schedule)
  if (match === null) return everyMs

  const nextMs = Number(match[1])
  const theirsMs = Number(match[2])
  if (nextMs >= everyMs) return everyMs

  const skipped = Math.ceil((everyMs - nextMs) / theirsMs) - 1
  return nextMs + skipped * theirsMs + Math.max(MIN_MARGIN_MS, everyMs * MARGIN_SHARE)
}
