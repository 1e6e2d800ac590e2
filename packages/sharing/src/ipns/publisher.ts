/**
 * Signs IPNS records and sends them. A record leaves a peer only after its commit, so no later leader signs a lower
 * sequence number.
 *
 * One worker signs, and a job for each name sends. So a slow DHT does not delay the records at the public gateway.
 */
import { NO_RECORD_VALUE, type PublicationStatus } from '@pinset/endpoints'
import {
  type AbortOptions,
  type Cluster,
  type IpfsConnector,
  type ListedRequest,
  messageOf,
  NO_PROBLEM,
  type PeerId,
  RefusedError,
  type Startable,
} from '@pinset/interface'
import { declareCall } from '@pinset/protocol'
import { Worker } from '@pinset/resources'
import * as z from 'zod'

import type { FeatureConsensus } from '../feature.ts'
import { jobResults, LeaderJobs, type LeaderJobsComponents, MAX_PROBLEM_CHARACTERS } from '../leader-jobs.ts'
import type { ListBuilder } from '../public-list/list-builder.ts'
import { versionToPath } from '../public-list/list-paths.ts'
import { untilUsed } from '../until-used.ts'
import { nameCommand } from '../versions/name-command.ts'
import type { NameProblems } from '../versions/name-problems.ts'
import type { ServedVersions } from '../versions/served-versions.ts'
import { signRecord } from './keys.ts'
import { PUBLICATION_EXTENSION, PUBLICATIONS, type StoredPublication } from './publication-table.ts'

const RENEW_MS = 86_400_000
/** Volunteers pass a record on after the cluster is gone. */
const LIFETIME_MS = 365 * 86_400_000
/** The nodes of the DHT forget a record after 48 hours. */
const RESEND_MS = 4 * 3_600_000
const RETRY_MS = 60_000
/** A routing server may respond from its cache for this time after a change. */
const CACHED_MS = 300_000
const ROUND_MS = 500
const MAX_SEQUENCE = 2n ** 63n - 1n

const RESULTS = declareCall('publications.results', z.null(), jobResults)

export interface PublisherComponents extends LeaderJobsComponents {
  readonly consensus: LeaderJobsComponents['consensus'] & Pick<FeatureConsensus, 'isOnHold' | 'logChange'>
  readonly ipfs: Pick<IpfsConnector, 'publishRecord'>
  readonly cluster: Pick<Cluster, 'content'>
  readonly served: ServedVersions
  readonly names: Pick<NameProblems, 'find'>
  readonly list: Pick<ListBuilder, 'problem' | 'hasBuilt'>
}

export class Publisher implements Startable {
  readonly #components: PublisherComponents
  readonly #jobs: LeaderJobs
  readonly #signer: Worker
  /** By IPNS name: its sequence number and the problem of the list, as one text. A change wakes the job. */
  #states = new Map<string, string>()
  #epoch = 0

  constructor(components: PublisherComponents, self: PeerId) {
    const { logger } = components
    this.#components = components
    this.#jobs = new LeaderJobs(components, {
      self,
      table: PUBLICATIONS,
      results: RESULTS,
      createRound: (name) => (signal) => this.#send(name, signal),
    })
    this.#signer = new Worker({ task: 'sign IPNS records', logger }, (signal) => this.#signAll(self, signal))
  }

  async start(): Promise<void> {
    await Promise.all([this.#jobs.start(), this.#signer.start()])
  }

  async stop(): Promise<void> {
    await Promise.all([this.#jobs.stop(), this.#signer.stop()])
  }

  /**
   * A restore or a recovery may have lost a newer record. Until a person publishes the name again, the cluster neither
   * signs nor serves a record. The old record would hide the restore from the clusters that follow the name.
   */
  mayBeOutdated({ epoch }: StoredPublication): boolean {
    return epoch !== this.#findEpoch()
  }

  /** Returns the status of a publication, without its key. Reads only memory. */
  describe(publication: StoredPublication): PublicationStatus {
    const { ipnsName, owner, name, isList, value, sequence, revision } = publication
    const { lastSuccessMs, ...result } = this.#jobs.findResult({ name: ipnsName, revision })

    const isOnHold = this.#components.consensus.isOnHold()
    const ofRecord = this.mayBeOutdated(publication) ? outdatedText(publication, isOnHold) : result.problem
    const ofName = this.#components.names.find({ owner, name })
    // The name comes first, because the remedy for a record would publish a hidden version.
    const problem = ofName === undefined ? ofRecord : `it ${ofName}`
    return { ipnsName, owner, name, isList, value, sequence, lastSuccessMs, problem }
  }

  /**
   * Commits a new record if the present one has another value, is a day old, or has no higher sequence number than
   * `above`.
   *
   * @returns the publication with its committed record. Undefined: no version may be published now.
   * @throws {RefusedError} when the key has no sequence numbers left.
   */
  async sign(
    ipnsName: string,
    options: AbortOptions,
    above = BigInt(this.#findEpoch()),
  ): Promise<StoredPublication | undefined> {
    const { cluster, consensus, list } = this.#components
    const present = consensus.all(PUBLICATIONS).get(ipnsName)
    if (present === undefined || this.mayBeOutdated(present)) return undefined

    const version = await this.#chooseVersion(present)
    if (version === undefined) return undefined

    // The list in a backup can be behind its pins. Volunteers would take the difference for a later removal.
    const isFirstList = present.isList && present.record.length === 0
    if (isFirstList && !list.hasBuilt(version.cid)) return undefined

    const cid = version.cid.toString()
    const own = BigInt(present.sequence)
    if (cid === present.cid && ageMs(present) < RENEW_MS && own > above) return present

    // The last number of an imported key may be unknown. The time is almost certainly higher.
    const next = [own + 1n, above + 1n, BigInt(Date.now())].reduce((a, b) => (a > b ? a : b))
    if (next > MAX_SEQUENCE) throw new RefusedError('this key has no sequence numbers left; publish with a new key')

    const value = cid === present.cid ? present.value : await versionToPath(cluster.content, version, options.signal)
    const fields = { ipnsName, cid, value, sequence: String(next), expiresMs: Date.now() + LIFETIME_MS }
    const record = await signRecord(present.privateKey, fields, consensus)
    await consensus.logChange(
      PUBLICATION_EXTENSION,
      { kind: 'sign', ifSequence: present.sequence, record, ...fields },
      options,
    )
    return consensus.all(PUBLICATIONS).get(ipnsName)
  }

  /** One round of the signer. Returns the pause before the next round. */
  async #signAll(self: PeerId, signal: AbortSignal): Promise<number> {
    const { consensus, list } = this.#components
    const before = this.#states
    this.#states = new Map()

    const names = consensus.leader() === self ? consensus.all(PUBLICATIONS).keys() : []
    for (const name of names) {
      // The job gets the same error, and reports it.
      const signed = await this.sign(name, { signal }).catch(() => signal.throwIfAborted())
      const state = [signed?.sequence, list.problem].join()
      this.#states.set(name, state)
      if (state !== before.get(name)) this.#jobs.wake(name)
    }

    if (this.#states.size === 0) await untilUsed(consensus, () => consensus.all(PUBLICATIONS).size > 0, signal)
    return ROUND_MS
  }

  /** The epoch is the time of the last restore or recovery. So it is above the sequence numbers of lost records. */
  #findEpoch(): number {
    this.#epoch ||= this.#components.consensus.status().epoch
    return this.#epoch
  }

  /**
   * The version that a domain would serve, unless the signed version is newer. A new leader may lack a copy of the
   * signed version.
   */
  async #chooseVersion(publication: StoredPublication): Promise<ListedRequest | undefined> {
    const { served } = this.#components
    const [newest] = await served.candidates(publication)
    if (newest?.cid.toString() === publication.cid) return newest

    const chosen = (await served.choose(publication)).served
    const versions = await served.candidates(publication)
    return versions.find(({ cid }) => cid.equals(chosen?.cid) || cid.toString() === publication.cid)
  }

  /** One round of a job: sends the record, and reports the result. Returns the pause before the next round. */
  async #send(ipnsName: string, signal: AbortSignal): Promise<number> {
    const { consensus, logger } = this.#components
    // A new leader may not have applied yet that a version has become private.
    await consensus.waitForSync({ signal })
    const publication = consensus.all(PUBLICATIONS).get(ipnsName)
    if (publication === undefined) return Infinity

    const before = this.#jobs.findResult({ name: ipnsName, revision: publication.revision })
    try {
      const isReadBack = await this.#exchange(publication, signal)
      const ofList = publication.isList ? this.#components.list.problem : undefined
      const problem = ofList?.slice(0, MAX_PROBLEM_CHARACTERS) ?? NO_PROBLEM
      this.#jobs.report({ ...before, ...(isReadBack && { lastSuccessMs: Date.now() }), problem })
      return isReadBack ? RESEND_MS : RETRY_MS
    } catch (error) {
      signal.throwIfAborted()
      const problem = messageOf(error).slice(0, MAX_PROBLEM_CHARACTERS)
      if (problem !== before.problem) logger.warn('An IPNS name has a problem', { ipnsName, problem })
      this.#jobs.report({ ...before, problem })
      return RETRY_MS
    }
  }

  /**
   * Sends the record.
   *
   * @returns whether the network has returned the same record.
   * @throws {RefusedError} when the public list is gone, or the network keeps an older record.
   */
  async #exchange(publication: StoredPublication, signal: AbortSignal): Promise<boolean> {
    const { consensus, ipfs, logger, served } = this.#components
    const { ipnsName: name } = publication
    const signed = await this.sign(name, { signal })
    if (signed === undefined) {
      // `NameProblems` reports a name without a public version, but does not watch the list.
      if (!publication.isList) return false
      if (publication.value === NO_RECORD_VALUE || (await served.candidates(publication)).length > 0) return false
      throw new RefusedError(
        this.#components.list.problem ?? 'the public list is private or gone; `pinset unpublish` can end it',
      )
    }

    const record = { name, sequence: BigInt(signed.sequence), expiresMs: signed.expiresMs, bytes: signed.record }
    const found = await ipfs.publishRecord(record, { signal })
    if (found === undefined || consensus.all(PUBLICATIONS).get(name)?.sequence !== signed.sequence) return false
    if (Buffer.compare(found.bytes, record.bytes) === 0) return true

    if (found.sequence >= record.sequence) {
      logger.warn('Another node has published with the key of an IPNS name; remove the key there', { ipnsName: name })
      await this.sign(name, { signal }, found.sequence)
    } else if (ageMs(signed) > CACHED_MS) {
      throw new RefusedError('the network keeps an older record; check the routing of the IPFS node of the leader')
    }
    return false
  }
}

function outdatedText(publication: StoredPublication, isOnHold: boolean): string {
  if (isOnHold) return 'it is off while the cluster is on hold'

  const remedy = publication.isList
    ? '`pinset publish --pinset`'
    : `${nameCommand('publish', publication, '--ipns')}, which lets everybody read the newest version`
  return `it has no record, because a restore or a recovery may have lost a newer one; to replace that, run ${remedy}`
}

function ageMs({ expiresMs }: StoredPublication): number {
  return Date.now() - (expiresMs - LIFETIME_MS)
}
