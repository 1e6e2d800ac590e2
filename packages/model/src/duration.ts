/** Durations such as `90s`, `1h30m` and `7d`. */
import { InvalidRequestError } from '@pinset/interface'

const UNIT_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 24 * 3_600_000,
}

const DURATION = /^[+-]?(?:0|(?:(?:\d+(?:\.\d*)?|\.\d+)(?:ns|us|µs|μs|ms|s|m|h|d))+)$/u
const PART = /(\d+(?:\.\d*)?|\.\d+)(ns|us|µs|μs|ms|s|m|h|d)/gu

/**
 * Reads a duration in the syntax of Go's `time.ParseDuration`, and days.
 *
 * @returns milliseconds.
 * @throws {InvalidRequestError} when the text is not a duration, or the duration is too long for a safe integer.
 */
export function parseDuration(text: string): number {
  if (text.length > 64 || !DURATION.test(text)) {
    throw new InvalidRequestError(
      `not a duration: ${JSON.stringify(text.slice(0, 64))}; write it like 90s, 15m, 24h or 7d`,
    )
  }

  let milliseconds = 0
  for (const [, amount, unit] of text.matchAll(PART)) {
    milliseconds += Number(amount) * (UNIT_MS[unit ?? ''] ?? 0)
  }

  milliseconds = Math.round(milliseconds)
  if (!Number.isSafeInteger(milliseconds)) throw new InvalidRequestError(`duration too long: ${text}`)
  return text.startsWith('-') && milliseconds !== 0 ? -milliseconds : milliseconds
}

/** Writes a duration in the largest unit that needs no fraction, such as `90m`. */
export function durationText(milliseconds: number): string {
  const unit = ['d', 'h', 'm', 's'].find((each) => milliseconds % (UNIT_MS[each] ?? 1) === 0) ?? 'ms'
  return `${milliseconds / (UNIT_MS[unit] ?? 1)}${unit}`
}
