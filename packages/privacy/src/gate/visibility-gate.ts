/**
 * Every pin request passes this gate, because no other part has the `PinLog`. Content of the cluster becomes public
 * only in `#publish`. Only a wish for `public` and a token that only adds make the gate ask the members.
 * `docs/decisions/privacy.md` has the rules as a table.
 */
import type { ExtensionHost } from '@pinset/consensus/internal'
import { IDENTITY, RAW } from '@pinset/dag'
import {
  type AbortOptions,
  ADMIN_OWNER,
  type Consensus,
  type GateOptions,
  type ListedPin,
  PeerUnreachableError,
  type Pin,
  type PinLog,
  type PinRecord,
  type PinRequest,
  type ReadOptions,
  RefusedError,
  SecretFilesError,
  UNKNOWN_SOURCE,
  UNNAMED,
  type UploadFacts,
  type Visibility,
  type WriterRights,
} from '@pinset/interface'
import { explainNoLeader } from '@pinset/members'
import { awaitsProvenance, bothVersionsOf, ownedBy, visibilityOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { raceSignal } from 'race-signal'

import type { ProvenanceResult, PrivateContent } from '../provenance/private-content.ts'
import { clusterVisibility } from './content-visibility.ts'
import { SecretFiles, type SecretFilesComponents } from './secret-files.ts'

export interface VisibilityGateComponents extends SecretFilesComponents {
  readonly consensus: Consensus & ExtensionHost
  readonly pinLog: PinLog
  readonly privateContent: Pick<PrivateContent, 'ask' | 'findPins' | 'hasKubo'>
  /** `addWrite` keeps the lease of an uploaded root until the outcome of its pin is known. */
  readonly tracker: { readonly uploads: { addWrite(root: CID, write: Promise<unknown>): void } }
}

export type PlacedWrite<Result> = (
  requests: readonly PinRequest[],
  options?: Pick<UploadFacts, 'isPlanned' | 'shards'>,
) => Promise<Result>

export interface PlaceOptions extends AbortOptions, Pick<UploadFacts, 'isUpload'> {
  readonly isList?: boolean
}

/** Gives admitted requests the holders or the shards of their stored content, and calls `write` once. */
export interface PinPlacer {
  place<Result>(requests: readonly PinRequest[], options: PlaceOptions, write: PlacedWrite<Result>): Promise<Result>
}

const AS_GIVEN: PinPlacer = { place: (requests, _, write) => write(requests) }

/** A visibility, and who asks for it. Only the caller can publish private content by its CID. */
interface Wish {
  readonly visibility: Visibility
  readonly from: 'caller' | 'list' | 'name'
}

/**
 * What the cluster knows about a CID.
 *
 * - `public`: somebody has published its pin.
 * - `in-public-pin`: a public pin contains its whole DAG.
 * - `outside`: it came from outside, or no member knows it.
 * - `doubtful`: no member that responds knows it, but another member may.
 */
type Verdict = 'private' | 'public' | 'in-public-pin' | 'outside' | 'doubtful'

/** Decides the visibility of pin requests, and writes them to the log. */
export class VisibilityGate {
  readonly #components: VisibilityGateComponents
  readonly #secretFiles: SecretFiles

  constructor(components: VisibilityGateComponents) {
    this.#components = components
    this.#secretFiles = new SecretFiles(components)
  }

  /** Like `PinLog.logPin`. Also throws the errors of `admit`. An upload needs no `placer`. */
  async logPin(given: PinRequest, options: GateOptions = {}, placer = AS_GIVEN): ReturnType<PinLog['logPin']> {
    if (options.isUpload === true) return await this.#logUpload(given, options)

    const needsAdmission = options.onlyAdds === true || needsDecision(given)
    const request = needsAdmission ? await this.admit(given, options) : given
    // A repeated call may get another decision.
    const writing = options.idempotencyKey === undefined ? options : { original: given, ...options }
    return await placer.place([request], options, ([placed = request], extra) =>
      this.#components.pinLog.logPin(placed, { ...writing, ...extra }),
    )
  }

  /** Like `PinLog.logPins`. Also throws the errors of `admit`, and then records no request. */
  async logPins(
    given: readonly ListedPin[],
    options: Parameters<PinLog['logPins']>[1] = {},
    placer = AS_GIVEN,
  ): ReturnType<PinLog['logPins']> {
    const open = given.filter(needsDecision)
    const verdicts = await this.#findVerdicts(open, options)

    const admitted = new Map<PinRequest, PinRequest>()
    for (const [at, request] of open.entries()) {
      // An import may upload the content next, so a line without its visibility would become private for good.
      if (verdicts[at] === 'doubtful' && request.allowSecrets !== true) throw cannotCheck(request)
      const visibility = await this.#decidePin(request, verdicts[at], options)
      if (visibility !== request.visibility) admitted.set(request, { ...request, visibility })
    }

    const requests = given.map((request) => admitted.get(request) ?? request)
    return await placer.place(requests, { ...options, isList: true }, (placed, extra) =>
      this.#components.pinLog.logPins(placed, { ...options, ...extra }),
    )
  }

  /**
   * The request with the visibility that `logPin` would record. Writes nothing, so call it before other changes that a
   * refusal must prevent.
   *
   * @throws {RefusedError} when a public name or a token that only adds could publish private content.
   * @throws {SecretFilesError} when content would become public, and may have files such as `.env`.
   */
  async admit(request: PinRequest, options: GateOptions = {}): Promise<PinRequest> {
    const visibility = await this.#decide(request, options)
    if (visibility === 'public' && options.onlyAdds === true) await this.#checkNoPrivatePin(request, options)
    if (visibility === 'private' && options.onlyAdds === true) await this.#checkNotAwaited(request, options)
    if (visibility !== 'private' && !mayPublish(options)) await this.#checkPublicAlready(request, options)
    return { ...request, visibility }
  }

  async #logUpload(given: PinRequest, options: GateOptions): ReturnType<PinLog['logPin']> {
    const { pinLog, tracker } = this.#components
    const { signal } = options
    const request = await this.admit(given, options)
    signal?.throwIfAborted()

    // The upload needs the outcome, also if its client has left.
    const writing = pinLog.logPin(request, { ...options, signal: undefined })
    tracker.uploads.addWrite(request.cid, writing)
    return await raceSignal(writing, signal)
  }

  async #findVerdicts(requests: readonly PinRequest[], { signal }: AbortOptions): Promise<readonly Verdict[]> {
    if (requests.length === 0) return []

    const { privateContent } = this.#components
    const cids = requests.map(({ cid }) => cid)
    const pins = await privateContent.findPins(cids, { signal }).catch(explainNoLeader)
    if (pins === undefined) return cids.map(() => 'doubtful')

    const verdicts = pins.map(judgePin)
    const open = cids.flatMap((cid, at) => (verdicts[at] === undefined ? { cid, at } : []))
    const asked = open.map(({ cid }) => cid)
    const findings = await privateContent.ask(asked, { signal })
    for (const [index, { cid, at }] of open.entries()) {
      verdicts[at] = await this.#judgeBlock(cid, findings[index] as ProvenanceResult, { signal })
    }
    return verdicts.map((verdict) => verdict ?? 'doubtful')
  }

  async #judgeBlock(
    cid: Pin['cid'],
    { provenance, isStored, isCertain }: ProvenanceResult,
    options: AbortOptions,
  ): Promise<Verdict> {
    if (provenance === 'foreign') return 'outside'
    if (provenance === 'unknown' || (provenance === 'exposed' && !isStored)) return isCertain ? 'outside' : 'doubtful'
    if (provenance !== 'public') return 'private'

    // The node may not have heard yet that the pin above this block is private now.
    const { peerId } = this.#components.consensus.status()
    const { reason } = await clusterVisibility(this.#components, peerId).visibility(cid, options)
    return reason === 'parent' ? 'in-public-pin' : 'private'
  }

  /** The pins of the content, in both CID versions. */
  async #findPins({ cid }: PinRequest, options: ReadOptions): Promise<readonly PinRecord[]> {
    const { records } = await this.#components.consensus.find(bothVersionsOf(cid), options)
    return records.filter((record) => record !== undefined)
  }

  /**
   * Chooses the visibility to write. Undefined: the state machine keeps the visibility of the pin, and a new pin waits
   * for its report.
   */
  async #decide(request: PinRequest, options: GateOptions): Promise<Visibility | undefined> {
    if (findWish(request)?.visibility === 'private') return 'private'
    if (options.isUpload === true) return await this.#decideUpload(request, options)
    if (findWish(request) === undefined && mayPublish(options)) return undefined

    const [verdict] = await this.#findVerdicts([request], options)
    return await this.#decidePin(request, verdict, options)
  }

  /** A CID does not show its caller what is in it. So only the request itself can ask to publish private content. */
  async #decidePin(
    request: ListedPin,
    verdict: Verdict = 'doubtful',
    options: GateOptions = {},
  ): Promise<Visibility | undefined> {
    const wish = findWish(request, options)
    if (wish?.visibility === 'private' || verdict === 'in-public-pin') return wish?.visibility
    if (wish?.from === 'caller') return await this.#decideForCaller(request, verdict, options)
    if (verdict === 'public') return await this.#joinPublicPin(request, wish, options)
    if (wish?.from !== 'name') return verdict === 'private' ? verdict : wish?.visibility
    if (verdict === 'private') throw notForPublicName(request, 'is private')

    // The version waits for its report, unless no report may come.
    const { code, multihash } = request.cid
    if (!this.#components.privateContent.hasKubo && !(multihash.code === IDENTITY && code === RAW)) return undefined
    if (verdict === 'doubtful' && request.allowSecrets !== true) throw cannotCheck(request)
    return 'public'
  }

  async #decideForCaller(request: PinRequest, verdict: Verdict, options: GateOptions): Promise<'public' | undefined> {
    if (verdict === 'outside') return 'public'
    if (verdict === 'public' && !(await this.#publishesMore(request, options))) return 'public'

    // Nobody can check the content, but one silent member must not stop new pins. They still publish foreign content.
    const mayWait = verdict === 'doubtful' && request.allowSecrets !== true
    if (mayWait && (await this.#findPins(request, { signal: options.signal })).length === 0) return undefined
    return await this.#publish(request, options)
  }

  async #publishesMore(request: PinRequest, { signal }: AbortOptions): Promise<boolean> {
    return request.mode === 'recursive' && isOnlyFirstBlockPublished(await this.#findPins(request, { signal }))
  }

  /** The CID has a public pin, and the caller has not asked for `public`. So no other block may become public. */
  async #joinPublicPin(
    request: PinRequest,
    wish: Wish | undefined,
    { signal }: AbortOptions,
  ): Promise<Visibility | undefined> {
    const records = await this.#findPins(request, { signal })
    const addsBlocks = request.mode === 'recursive' && isOnlyFirstBlockPublished(records)
    if (addsBlocks && wish?.from === 'name') throw notForPublicName(request, 'is public only in its first block')
    return addsBlocks ? undefined : wish?.visibility
  }

  /** For an upload, the wish may also come from its name, its user or the cluster. */
  async #decideUpload(request: PinRequest, options: GateOptions): Promise<Visibility | undefined> {
    const { consensus } = this.#components
    const { signal } = options
    const [record] = (await consensus.find([request.cid], { signal })).records
    const isPublic = record !== undefined && visibilityOf(record.pin) === 'public'

    const own = ownedBy(record, request.owner ?? ADMIN_OWNER)?.requests ?? []
    const same = options.isNew === true ? undefined : own.findLast(({ name }) => name === request.name)
    const isAwaited = same !== undefined && awaitsProvenance(same)

    let wish = findWish(request)?.visibility ?? (isAwaited ? options.names?.[0]?.settings?.visibility : undefined)
    if (wish === undefined) {
      if (own.length > 0 && record?.pin.visibility === 'private') return 'private'
      if (same !== undefined && !isAwaited) return undefined
      if (!mayPublish(options)) return 'private'
      wish = options.defaultVisibility ?? (await consensus.defaultVisibility({ signal }))
    }
    if (wish !== 'public') return 'private'

    // A pin without a size has had no content yet, so nobody has checked it.
    const isPublished = isPublic && record.pin.mode === 'recursive' && record.pin.bytes !== undefined
    return isPublished ? 'public' : await this.#publish(request, options)
  }

  /** @throws {RefusedError} when the owner has a private pin of this content. */
  async #checkNoPrivatePin(request: PinRequest, { signal }: AbortOptions): Promise<void> {
    const records = await this.#findPins(request, { consistency: 'linearizable', signal })
    const own = records.flatMap((record) => ownedBy(record, request.owner ?? ADMIN_OWNER) ?? [])
    if (own.some(({ pin }) => visibilityOf(pin) === 'private')) throw cannotPublishPrivate()
  }

  /** @throws {RefusedError} when a private pin by CID would end the search of another request. */
  async #checkNotAwaited(request: PinRequest, { isUpload = false, signal }: GateOptions): Promise<void> {
    if (isUpload) return

    const records = await this.#findPins(request, { consistency: 'linearizable', signal })
    if (!records.some(({ pin }) => awaitsProvenance(pin) && mayBeDownloading(pin))) return
    throw new RefusedError(
      `this token can only add, and a private pin could stop the download of ${request.cid.toString()}; try again later, or use a token with the scope "pin"`,
    )
  }

  /** @throws {RefusedError} unless a public pin has all blocks of the request. */
  async #checkPublicAlready(request: PinRequest, { signal }: AbortOptions): Promise<void> {
    const records = await this.#findPins(request, { consistency: 'linearizable', signal })
    const covering = records.filter(({ pin }) => pin.mode === 'recursive' || request.mode === 'direct')
    if (!covering.some(({ pin }) => visibilityOf(pin) === 'public')) throw cannotPublish(request)
  }

  /** The step from private to public. Nobody can take back what an outsider has read. */
  async #publish(request: PinRequest, options: GateOptions): Promise<'public'> {
    // These refusals come first, because the search below names private files.
    if (options.onlyAdds === true && options.isUpload !== true) throw cannotPublishPrivate()
    if (!mayPublish(options)) throw cannotPublish(request)
    if (request.allowSecrets === true) return 'public'

    const paths = options.paths?.length ? options.paths : [await this.#findSource(request, options)]
    const search = await this.#secretFiles.search(request.cid, [request.name, ...paths], options)
    if (search.kind === 'none') return 'public'

    const problem =
      search.kind === 'found'
        ? `contains ${search.paths.map((path) => JSON.stringify(path)).join(', ')}, which may have secrets`
        : `could not be checked for files such as .env (${search.reason})`
    const advice = search.kind === 'found' ? 'add it again with --exclude PATTERN' : 'try again later'
    const warning = await this.#warnOfPublicPin(request, options)
    const fact = `${warning ?? 'nothing was changed'}: ${subjectOf(request)} would become public, but ${problem}`
    throw new SecretFilesError(`${fact}; ${advice}, or skip this check with --allow-secrets`, {
      remedy: { option: 'allow-secrets', fact },
    })
  }

  async #findSource({ owner = ADMIN_OWNER, name }: PinRequest, { signal }: AbortOptions): Promise<string> {
    if (name === UNNAMED) return UNKNOWN_SOURCE

    await using view = await this.#components.consensus.state({ signal })
    const [settings] = await view.settings([{ owner, name }])
    return settings?.source ?? UNKNOWN_SOURCE
  }

  /** A public pin that has waited for this content gets the blocks of a refused upload too. */
  async #warnOfPublicPin(request: PinRequest, { signal }: AbortOptions): Promise<string | undefined> {
    const records = await this.#findPins(request, { signal })
    const cid = records.find(({ pin }) => pin.mode === 'recursive' && visibilityOf(pin) === 'public')?.pin.cid
    if (cid === undefined) return undefined

    return `an earlier pin already publishes this content; its owner can hide it with \`pinset pin set ${cid.toString()} --private\`. This request was refused`
  }
}

/**
 * Any new public pin can link to private blocks, and its own blocks may arrive after every check. So a token that must
 * not read may publish only if an administrator has made its uploads public.
 */
function mayPublish({ onlyAdds, defaultVisibility }: WriterRights): boolean {
  return onlyAdds !== true || defaultVisibility === 'public'
}

function cannotPublish(request: PinRequest): RefusedError {
  return new RefusedError(
    `this token can only add private content, and ${subjectOf(request)} would be public; use a token with the scope "pin"`,
  )
}

/** This is no `RefusedError`, so that a list ends instead of trying each line. */
function cannotCheck({ cid }: PinRequest): PeerUnreachableError {
  const fact = `${cid.toString()} would become public, but a peer that does not respond may have it as private content`
  return new PeerUnreachableError(
    `${fact}; start the peers that \`pinset cluster status\` names, or skip this check with --allow-secrets`,
    { remedy: { option: 'allow-secrets', fact } },
  )
}

function cannotPublishPrivate(): RefusedError {
  return new RefusedError(
    'this token can only add, so it cannot publish a private pin or its files; use a token with the scope "pin"',
  )
}

/** A whole pin gets its size from a complete copy, but a sharded pin gets it at the cut. */
function mayBeDownloading({ bytes, placement }: Pin): boolean {
  return bytes === undefined || placement.kind === 'shards'
}

function needsDecision({ visibility, inheritedVisibility }: PinRequest): boolean {
  return visibility === 'public' || (visibility === undefined && inheritedVisibility !== undefined)
}

/** The verdict that follows from the pin alone. Undefined: only the members can tell. */
function judgePin(pin: Pin | undefined): Verdict | undefined {
  if (pin?.isForeign !== true) return pin?.visibility
  return pin.mode === 'recursive' ? 'in-public-pin' : 'outside'
}

/** A feature pins the CIDs that a stranger has chosen. So its wish counts only as much as that of a name. */
function findWish(request: ListedPin, { isFeature = false }: WriterRights = {}): Wish | undefined {
  const { visibility } = request
  if (visibility !== undefined && isFeature) return { visibility, from: 'name' }
  if (visibility !== undefined) return { visibility, from: request.staysPrivate === true ? 'list' : 'caller' }
  return request.inheritedVisibility && { visibility: request.inheritedVisibility, from: 'name' }
}

function isOnlyFirstBlockPublished(records: readonly PinRecord[]): boolean {
  if (records.some(({ pin }) => pin.mode === 'recursive' && visibilityOf(pin) === 'public')) return false
  return records.some(({ requests }) => requests.some(({ visibility }) => visibility === 'public'))
}

function notForPublicName(request: PinRequest, state: string): RefusedError {
  return new RefusedError(
    `nothing was changed: ${subjectOf(request)} is public, but ${request.cid.toString()} ${state}; choose a public version or another name`,
  )
}

function subjectOf({ cid, name }: PinRequest): string {
  return name === UNNAMED ? `the pin of ${cid.toString()}` : name
}
