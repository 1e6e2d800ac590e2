/** The rule for the lists of other programs, in JSON or CSV: take CID, name and date, and ignore the rest. */

/** The spellings of each field, the best one first. Case, spaces and underscores do not count. */
const SPELLINGS = {
  cid: ['cid', 'ipfspinhash', 'ipfshash', 'root'],
  name: ['name', 'filename'],
  date: ['created', 'createdat', 'datepinned', 'insertedat', 'date', 'timestamp'],
}

/** Other forms are ambiguous, such as 01/02/2026. */
const ISO_DATE = /^\d{4}-\d\d-\d\d/u
/** As milliseconds, a smaller number would be before 1974. So it counts seconds. */
const MIN_UNIX_MS = 1e11
const GO_ESCAPE = /\\(?:\\|u([\da-f]{4})|U(000[\da-f]{5}))/gu

/** Returns the key or the column that has each field, or undefined if the record lacks the field. */
export function findThirdPartyKeys(keys: readonly string[]): Record<keyof typeof SPELLINGS, string | undefined> {
  const bySpelling = new Map(keys.map((key) => [key.toLowerCase().replaceAll(/[\s_]/gu, ''), key]))
  const find = (spellings: readonly string[]): string | undefined =>
    spellings.map((spelling) => bySpelling.get(spelling)).find((key) => key !== undefined)

  return { cid: find(SPELLINGS.cid), name: find(SPELLINGS.name), date: find(SPELLINGS.date) }
}

/** Converts an ISO date or a Unix time to an ISO text. Undefined for any other value, which must not cost the pin. */
export function readThirdPartyDate(value: unknown): string | undefined {
  if (typeof value === 'string') return ISO_DATE.test(value) && Date.parse(value) > 0 ? value : undefined
  if (typeof value !== 'number') return undefined

  const date = new Date(value < MIN_UNIX_MS ? value * 1000 : value)
  return date.getTime() > 0 ? date.toISOString() : undefined
}

/** In the text of `ipfs add` and `ipfs pin remote ls`, Kubo escapes backslashes and invisible characters as Go does. */
export function unescapeKuboName(name: string): string {
  return name.replaceAll(GO_ESCAPE, (_, short?: string, long?: string) =>
    String.fromCodePoint(Number.parseInt(short ?? long ?? '5c', 16)),
  )
}
