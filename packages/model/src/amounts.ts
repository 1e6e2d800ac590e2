/** Numbers and sizes as text for people. */
import type { OwnerUsage, PinCounts, SizeSum } from '@pinset/interface'

const UNITS = ['B', 'kB', 'MB', 'GB', 'TB', 'PB']

/** Writes a number with separators, such as `1,000`. */
export function numberText(value: number): string {
  return value.toLocaleString('en')
}

/** Writes a number with its noun, such as `1 pin` or `1,000 pins`. */
export function countText(count: number, what: string, many = `${what}s`): string {
  return `${numberText(count)} ${count === 1 ? what : many}`
}

/** Writes a size with powers of 1000, such as `4.1 MB` or `120 GB`. */
export function bytesText(bytes: number): string {
  let value = bytes
  let unit = 0
  while (value >= 999.5 && unit < UNITS.length - 1) {
    value /= 1000
    unit += 1
  }
  return `${unit === 0 || value >= 99.5 ? Math.round(value) : value.toFixed(1)} ${UNITS[unit]}`
}

/** The size of a pin, or `unknown`. */
export function sizeText(bytes: number | null | undefined): string {
  return bytes === null || bytes === undefined ? 'unknown' : bytesText(bytes)
}

/** A sum of sizes: `4.1 MB`, `4.1 MB + 2 unknown`, or `unknown` if no bytes are known. */
export function sumText({ bytes, unknownSizes }: SizeSum): string {
  if (unknownSizes === 0) return bytesText(bytes)
  return bytes === 0 ? 'unknown' : `${bytesText(bytes)} + ${numberText(unknownSizes)} unknown`
}

/** For example `3 of 100 pins and 4.1 MB of 10.0 GB`, or `3 pins and 4.1 MB` without a quota. */
export function usageText({ pins, bytes, maxPins, maxBytes }: OwnerUsage): string {
  const count = maxPins === null ? countText(pins, 'pin') : `${numberText(pins)} of ${countText(maxPins, 'pin')}`
  return `${count} and ${bytesText(bytes)}${maxBytes === null ? '' : ` of ${bytesText(maxBytes)}`}`
}

/**
 * Reads a size such as `500GB`, `1.5 TB` or `64GiB`.
 *
 * @returns bytes, or NaN if the text is no size.
 */
export function parseBytes(text: string): number {
  const [, value, prefix = '', binary] = /^(\d+(?:\.\d+)?) ?(?:([kmgtp])(i)?)?b$/iu.exec(text) ?? []
  const power = prefix === '' ? 0 : 'kmgtp'.indexOf(prefix.toLowerCase()) + 1
  return Math.round(Number(value) * (binary === undefined ? 1000 : 1024) ** power)
}

/** For example `2 copies to repair`, or empty. The counts do not tell a wrong hash from a lost block. */
export function damageText({ damaged = 0, missing = 0 }: Pick<PinCounts, 'damaged' | 'missing'>): string {
  const count = damaged + missing
  return count === 0 ? '' : `${countText(count, 'copy', 'copies')} to repair`
}

/** For example `45 s`, `3 min`, `5 h` or `12 days`. */
export function ageText(ms: number): string {
  const seconds = Math.max(1, Math.round(ms / 1000))
  if (seconds < 60) return `${seconds} s`

  const hours = Math.floor(seconds / 3600)
  if (hours < 2) return `${Math.floor(seconds / 60)} min`
  return hours < 48 ? `${hours} h` : `${Math.floor(hours / 24)} days`
}
