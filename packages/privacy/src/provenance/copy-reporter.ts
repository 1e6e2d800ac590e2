/**
 * Writes what a complete copy proves into the log: its size, and where its content came from.
 *
 * Invariant: a pin is reported as foreign only when the node of this peer knows each of its blocks as foreign.
 */
import { IDENTITY, RAW } from '@pinset/dag'
import {
  type Consensus,
  type IpfsAccess,
  type IpfsWithoutCollection,
  type Logger,
  type Pin,
  PIN_MANY_LIMITS,
  type PinRecord,
  type PinAmendment,
  type Startable,
} from '@pinset/interface'
import { measurePins } from '@pinset/members'
import { awaitsProvenance, cidKey, isShard } from '@pinset/model'
import { waitBriefly } from '@pinset/resources'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'
import { raceSignal } from 'race-signal'

import type { ProvenanceResult, PrivateContent } from './private-content.ts'

export interface CopyReporterComponents {
  readonly consensus: Pick<Consensus, 'find' | 'isDiverged' | 'logUpdates'>
  readonly ipfs: IpfsWithoutCollection
  /** Undefined with a Kubo, which cannot tell who has sent a block. Then the reports have only sizes. */
  readonly access?: Pick<IpfsAccess, 'fetchUnproven' | 'findUnproven' | 'markForeign' | 'permitSearch'> | undefined
  /** Only needed with `access`. */
  readonly privateContent?: Pick<PrivateContent, 'ask' | 'hasKubo'>
  readonly logger: Logger
}

/** A complete copy in the mode of its pin. */
export interface ReportedCopy {
  readonly record: PinRecord
  /** The exact size, if the caller knows it. */
  readonly bytes?: number | undefined
}

/** `unproven`: outsiders know the root, and may have all blocks. Undefined: a silent member may know more. */
type Verdict = PinAmendment['provenance'] | 'unproven'

/** Bytes of a report in the log, besides those of the CID. */
const UPDATE_BYTES = 20
/** A batch of the tracker needs two entries, which should share their commit. */
const PARALLEL_ENTRIES = 2
/** The most pins whose blocks are fetched again at the same time. */
const MAX_PROOFS = 64
/** `report` waits this long for new proofs. Afterwards they go on, and delay no other report. */
const PROOF_WAIT_MS = 2_000

export class CopyReporter implements Startable {
  readonly #components: CopyReporterComponents
  readonly #stopped = new AbortController()
  /** By `cidKey`. They never reject. */
  readonly #proofs = new Map<string, Promise<void>>()
  /** Pins already reported. Shards and versions of public names stay unchanged, so their reports would repeat. */
  readonly #reportedUploads = new LRUCache<string, number>({ max: 4096 })

  constructor(components: CopyReporterComponents) {
    this.#components = components
  }

  async start(): Promise<void> {}

  async stop(): Promise<void> {
    this.#stopped.abort(new Error('the peer is stopping'))
    await Promise.all(this.#proofs.values())
  }

  /** Whether the log lacks something that a complete copy on this peer can tell. */
  isNeeded(record: PinRecord): boolean {
    return record.pin.bytes === undefined || this.mayPublish(record)
  }

  /** Whether a report of this peer may make a request public. The bytes in an inline CID come from its caller. */
  mayPublish({ pin, requests }: PinRecord): boolean {
    if (this.#components.access === undefined || pin.cid.multihash.code === IDENTITY) return false
    // A Kubo may have cut the pin. Its lists would look like uploads, and a private shard is never searched.
    if (isShard({ requests }) && this.#components.privateContent?.hasKubo === true) return false
    return pin.visibility !== 'private' && requests.some(awaitsProvenance)
  }

  /**
   * Reports any number of copies, in few log entries. Throws the errors of the node and of `Consensus.logUpdates`.
   *
   * @returns for each copy, whether it needs nothing more. Otherwise repeat the call later, with a fresh record.
   */
  async report(copies: readonly ReportedCopy[], signal: AbortSignal): Promise<boolean[]> {
    const records = copies.map(({ record }) => record)
    const [sizes, verdicts] = await Promise.all([this.#measure(copies, signal), this.#judge(records, signal)])

    const reports = records.map((record, at) => {
      const verdict = verdicts.get(record)
      return toReport(record.pin, verdict === 'unproven' ? undefined : verdict, sizes[at])
    })
    const refused = await this.#write(reports, signal)

    const proofs = records.flatMap((record) => (verdicts.get(record) === 'unproven' ? this.#beginProof(record) : []))
    if (proofs.length > 0) await waitBriefly(raceSignal(Promise.all(proofs), signal), PROOF_WAIT_MS)

    return records.map((record, at) => {
      const { cid, bytes = record.pin.bytes, provenance } = reports[at] as PinAmendment
      const isSettled = provenance !== undefined || !this.mayPublish(record)
      return isSettled && bytes !== undefined && !refused.has(cidKey(cid))
    })
  }

  /** Makes the pins private whose first block is an upload. They need no complete copy. */
  async reportUploads(records: readonly PinRecord[], signal: AbortSignal): Promise<void> {
    const open = records.filter(
      ({ pin, modifiedIndex }) => this.#reportedUploads.get(cidKey(pin.cid)) !== modifiedIndex,
    )
    const uploads = [...(await this.#judgeRoots(open, signal))].filter(([, verdict]) => verdict === 'uploaded')
    const reports = uploads.map(([{ pin }]) => toReport(pin, 'uploaded'))
    await this.#write(reports, signal)

    for (const [{ pin, modifiedIndex }] of uploads) this.#reportedUploads.set(cidKey(pin.cid), modifiedIndex)
  }

  /** The sizes that the log lacks. */
  async #measure(copies: readonly ReportedCopy[], signal: AbortSignal): Promise<readonly (number | undefined)[]> {
    const unknown = copies.flatMap(({ record: { pin }, bytes = pin.bytes }) => (bytes === undefined ? pin : []))
    const measured = await measurePins(this.#components.ipfs, unknown, signal)
    return copies.map(({ record: { pin }, bytes }) =>
      pin.bytes === undefined ? (bytes ?? measured.get(pin)) : undefined,
    )
  }

  async #judge(records: readonly PinRecord[], signal: AbortSignal): Promise<ReadonlyMap<PinRecord, Verdict>> {
    const verdicts = await this.#judgeRoots(records, signal)
    const open = records.filter((each) => verdicts.get(each) === 'unproven' && !this.#proofs.has(cidKey(each.pin.cid)))
    const pins = open.map(({ pin }) => pin)

    let unproven = await this.#findUnproven(pins, signal)
    if (await this.#copyProvenance(unproven.flat(), signal)) unproven = await this.#findUnproven(pins, signal)

    for (const [at, record] of open.entries()) {
      if (unproven[at]?.length === 0) verdicts.set(record, 'foreign')
    }
    return verdicts
  }

  /** Looks only at the first blocks. The peer that has got a block from a user or an outsider asks no member. */
  async #judgeRoots(all: readonly PinRecord[], signal: AbortSignal): Promise<Map<PinRecord, Verdict>> {
    const { consensus, ipfs, privateContent } = this.#components
    const verdicts = new Map<PinRecord, Verdict>()
    const records = all.filter((record) => this.mayPublish(record))
    if (records.length === 0 || privateContent === undefined || consensus.isDiverged()) return verdicts

    const own = await ipfs.stat(listCids(records), { needs: 'provenance', signal })
    for (const [at, record] of records.entries()) {
      if (own[at]?.provenance === 'uploaded') verdicts.set(record, 'uploaded')
      if (own[at]?.provenance === 'foreign') verdicts.set(record, record.pin.cid.code === RAW ? 'foreign' : 'unproven')
    }

    const open = records.filter((record) => !verdicts.has(record))
    const findings = await privateContent.ask(listCids(open), { asksKubos: true, signal })
    for (const [at, record] of open.entries()) verdicts.set(record, judgeRoot(findings[at] as ProvenanceResult))
    return verdicts
  }

  async #findUnproven(pins: readonly Pin[], signal: AbortSignal): Promise<readonly (readonly CID[])[]> {
    return pins.length === 0 ? [] : ((await this.#components.access?.findUnproven(pins, { signal })) ?? [])
  }

  /** @returns whether a member knows any of these blocks as foreign. Then the node of this peer knows that too. */
  async #copyProvenance(blocks: readonly CID[], signal: AbortSignal): Promise<boolean> {
    const { access, privateContent } = this.#components
    const findings = await privateContent?.ask(blocks, { signal })
    const foreign = blocks.filter((_, at) => findings?.[at]?.provenance === 'foreign')

    if (foreign.length > 0) await access?.markForeign(foreign, { signal })
    return foreign.length > 0
  }

  #beginProof(record: PinRecord): Promise<void> | [] {
    const key = cidKey(record.pin.cid)
    if (this.#proofs.has(key) || this.#proofs.size === MAX_PROOFS) return []

    const proof = this.#prove(record, this.#stopped.signal)
      .catch((err: unknown) => this.#components.logger.debug('A pin has blocks that no outsider has sent', { err }))
      .finally(() => this.#proofs.delete(key))
    this.#proofs.set(key, proof)
    return proof
  }

  /** Asks the members about the other blocks, and then the outsiders. */
  async #prove({ pin }: PinRecord, signal: AbortSignal): Promise<void> {
    const { access, consensus } = this.#components

    // A damaged copy lists the same blocks again.
    for (let last: CID | undefined; ;) {
      const [blocks = []] = await this.#findUnproven([pin], signal)
      if (last?.equals(blocks.at(-1)) === true || !(await this.#copyProvenance(blocks, signal))) break
      last = blocks.at(-1)
    }

    const [current] = (await consensus.find([pin.cid], { signal })).records
    if (current === undefined || !this.mayPublish(current)) return

    await access?.permitSearch([pin.cid], { signal })
    await access?.fetchUnproven(pin, { signal })
    const [rest] = await this.#findUnproven([pin], signal)
    if (rest?.length === 0) await this.#write([toReport(pin, 'foreign')], signal)
  }

  /** @returns the `cidKey` of each pin whose report the log has refused. */
  async #write(reports: readonly PinAmendment[], signal: AbortSignal): Promise<ReadonlySet<string>> {
    const news = reports.filter(({ bytes, provenance }) => bytes !== undefined || provenance !== undefined)
    const refused = new Set<string>()

    await pLimit(PARALLEL_ENTRIES).map(splitIntoEntries(news), async (updates) => {
      const { outcome } = await this.#components.consensus.logUpdates(updates, { signal })
      for (const { cid } of outcome.kind === 'refused' ? updates : outcome.refused) refused.add(cidKey(cid))
    })
    return refused
  }
}

function toReport({ cid, mode }: Pin, provenance: PinAmendment['provenance'], bytes?: number): PinAmendment {
  return { cid, bytes, provenance, ifMode: mode }
}

function judgeRoot({ provenance, isCertain, isOnKubo }: ProvenanceResult): Verdict {
  if (provenance === 'uploaded') return 'uploaded'
  if (provenance === 'foreign' || provenance === 'exposed') return 'unproven'
  if (provenance === 'unknown' || !isCertain) return undefined

  // A Kubo may have fetched the content first. It tells everybody its CIDs in any case.
  return isOnKubo && provenance === 'untraced' ? 'unproven' : 'uploaded'
}

function listCids(records: readonly PinRecord[]): readonly CID[] {
  return records.map(({ pin }) => pin.cid)
}

function* splitIntoEntries(reports: readonly PinAmendment[]): Generator<readonly PinAmendment[]> {
  const part: PinAmendment[] = []
  let partBytes = 0
  for (const report of reports) {
    const bytes = report.cid.bytes.length + UPDATE_BYTES
    if (partBytes + bytes > PIN_MANY_LIMITS.maxBytes || part.length === PIN_MANY_LIMITS.maxPins) {
      yield part.splice(0)
      partBytes = 0
    }
    part.push(report)
    partBytes += bytes
  }
  if (part.length > 0) yield part
}
