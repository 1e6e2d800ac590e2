/**
 * Finds the best IPNS record of a key. No source is trusted.
 *
 * @see https://specs.ipfs.tech/ipns/ipns-record/
 */
import { messageOf, type NameRecord, NotFoundError, SourceError } from '@pinset/interface'
import { parseCid } from '@pinset/model'
import { pause } from '@pinset/resources'

/** A routing server, a gateway or an IPFS node. */
export interface RecordSource {
  readonly label: string
  /** The unverified records of a key such as `k51…`. Empty if the source has none. */
  find(name: string, signal: AbortSignal): Promise<readonly Uint8Array[]>
}

/** A source that also takes records. */
export interface RecordStore extends RecordSource {
  put(record: NameRecord, signal: AbortSignal): Promise<unknown>
}

interface VerifiedRecord extends NameRecord {
  readonly value: string
  /** The part of the expiry below a millisecond. */
  readonly expiresNs: number
}

/** Why sources have given no valid record, as texts for people. */
type Reasons = Readonly<Record<'invalid' | 'missing' | 'failed', string[]>>

/** From the IPNS specification. */
export const MAX_RECORD_BYTES = 10 << 10
/** The API waits for 30 seconds. */
const TIMEOUT_MS = 25_000
/** After the first valid record, the other sources have this time to send a better record. */
const GRACE_MS = 5_000
/** By the names of the errors of `ipns`. */
const FAULTS: Readonly<Record<string, string>> = {
  RecordExpiredError: 'an expired record',
  SignatureVerificationError: 'a wrongly signed record',
  InvalidEmbeddedPublicKeyError: 'a wrongly signed record',
  InvalidValueError: 'a record with an empty or invalid value',
}

/** Returns the key under which the DHT stores the record of a name such as `k51…`. */
export function nameToRoutingKey(name: string): Uint8Array {
  return Buffer.concat([Buffer.from('/ipns/'), parseCid(name).multihash.bytes])
}

/**
 * Asks all sources side by side, and returns the newest valid record. An error tells what each source has said.
 *
 * @param advice - what to do if no source has a record.
 * @throws {NotFoundError} when the sources that respond have no record.
 * @throws {SourceError} when there are only invalid records, or no source responds.
 */
export async function findRecord(
  name: string,
  sources: readonly RecordSource[],
  advice: string,
  wanted: AbortSignal,
): Promise<VerifiedRecord> {
  const limit = AbortSignal.timeout(TIMEOUT_MS)
  const enough = new AbortController()
  const signal = AbortSignal.any([wanted, limit, enough.signal])

  const valid: VerifiedRecord[] = []
  const reasons: Reasons = { invalid: [], missing: [], failed: [] }
  let grace: NodeJS.Timeout | undefined

  const ask = async (source: RecordSource): Promise<void> => {
    const found = await source.find(name, signal).catch((err: unknown) => {
      const reason = limit.aborted ? `no response within ${TIMEOUT_MS / 1000} s` : messageOf(err)
      reasons.failed.push(reason.includes(source.label) ? reason : `${source.label}: ${reason}`)
    })
    if (found?.length === 0) reasons.missing.push(`${source.label} has none`)

    for (const bytes of found ?? []) {
      await verify(name, bytes).then(
        (record) => valid.push(record),
        (err: Error) => reasons.invalid.push(`${source.label} has ${FAULTS[err.name] ?? 'a malformed record'}`),
      )
    }
    if (valid.length > 0) grace ??= setTimeout(() => enough.abort(), GRACE_MS)
  }

  await Promise.all(sources.map(ask))
  clearTimeout(grace)
  wanted.throwIfAborted()

  const best = valid.toSorted(compareRecords).at(-1)
  if (best === undefined) throw reasonsToError(name, reasons, advice)
  return best
}

function reasonsToError(name: string, { invalid, missing, failed }: Reasons, advice: string): Error {
  const details = [...new Set([...invalid, ...missing, ...failed])].toSorted().join('; ') || 'routing is off'

  if (invalid.length > 0) {
    return new SourceError(`${name} has no valid record (${details}); its owner must publish it again`)
  }
  if (missing.length > 0) return new NotFoundError(`no record of ${name} was found (${details}); ${advice}`)
  return new SourceError(`nobody can be asked for the record of ${name} (${details}); ${advice}`)
}

async function verify(name: string, bytes: Uint8Array): Promise<VerifiedRecord> {
  const [{ unmarshalIPNSRecord }, { ipnsValidator }] = await Promise.all([import('ipns'), import('ipns/validator')])
  await pause()
  await ipnsValidator(nameToRoutingKey(name), bytes)
  await pause()

  const { value, sequence, validity } = unmarshalIPNSRecord(bytes)
  const expiresMs = Date.parse(validity)
  if (Number.isNaN(expiresMs) || BigInt.asUintN(64, sequence) !== sequence) throw new RangeError('malformed record')

  const expiresNs = Number(/\.\d{3}(\d{1,6})/u.exec(validity)?.[1]?.padEnd(6, '0') ?? 0)
  return { name, value, sequence, expiresMs, expiresNs, bytes }
}

/** The order of Kubo. With `ipnsSelector`, peers could disagree: see findings/ipns-selector-depends-on-order.sh. */
function compareRecords(one: VerifiedRecord, other: VerifiedRecord): number {
  const byExpiry = one.expiresMs - other.expiresMs || one.expiresNs - other.expiresNs
  return Number(one.sequence - other.sequence) || byExpiry || Buffer.compare(one.bytes, other.bytes)
}
