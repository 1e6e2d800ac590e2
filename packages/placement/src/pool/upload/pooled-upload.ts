/**
 * Sends the blocks of one request to the members that the planner names, and to others if these fail.
 *
 * A small upload stays on this peer. So does an upload that all peers will keep.
 * An upload with named peers goes only to one of them, or stays on this peer.
 */
import { type Block, cidOf, countUnpinnedBytes } from '@pinset/dag'
import {
  type BlockImport,
  type ImportBlocks,
  type ImportedBlocks,
  type ImportOptions,
  IncompleteDagError,
  messageOf,
  NoSpaceError,
  type PeerId,
  type StoredContent,
  RefusedError,
} from '@pinset/interface'
import { askStat, canKeepCopies, SMALL_PIN_BYTES } from '@pinset/members'
import { bytesText, cidKey, nameOf, sumBy } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'

import { SMALL_VERSION_BYTES } from '../../allocator/allocate.ts'
import type { Run } from '../../allocator/plan.ts'
import type { Plan } from '../calls.ts'
import { type PoolContext, wantsShards, type PlacementPolicy } from '../context.ts'
import { isMemberFailure, type PoolMembers, type UploadOptions } from '../members/pool-members.ts'
import { isRefused, toRefusal } from '../members/pool-plans.ts'
import { keepWhole } from '../placing/keep-whole.ts'
import { placeContent, checkNamedRoom } from '../placing/place-content.ts'
import { listKeepers } from '../shards/shared-bytes.ts'
import type { UploadRoute } from '../storing/import-entries.ts'
import { findPlacementPolicy } from './placement-policy.ts'
import { SectionReader } from './section-reader.ts'
import { type SkipOptions, skipStored } from './skip-stored.ts'

/** An upload up to this share of the last known free space skips the checks of the space. */
const CHECKED_SHARE = 0.001
/** A slower upload loses its reservation, until it is faster again. */
const MIN_PROGRESS = { bytes: 1 << 20, withinMs: 60_000 }
/** How far an upload is read ahead to learn its size. */
const MEASURED_BYTES = 32 << 20

/** Only an upload whose whole size is admitted may take the space of removed content. */
interface Size {
  readonly bytes: number
  readonly mayReclaim: boolean
}

type Segment = Pick<Run, 'maxBytes' | 'peerId'> & Partial<Run> & Pick<Size, 'mayReclaim'>
type Segments = AsyncIterator<Segment, never>

/** The state of a stream that outlives a plan. */
interface Stream {
  readonly reader: SectionReader
  readonly total: { blocks: number; blockBytes: number }
  readonly sentBytes: Map<PeerId, number>
  /** The room that the blocks need which were left out, because members store them. See `countUnpinnedBytes`. */
  skippedBytes: number
  /** The members that have run out of space. */
  readonly full: Set<PeerId>
  size: Size
  /** The running request to a member. `countSent` updates `sentBytes`. */
  request?: (Segment & { readonly countSent: () => void }) | undefined
}

export class PooledUpload implements UploadRoute {
  /** True once other members may have blocks of this upload. */
  isSpread = false
  readonly #context: PoolContext
  readonly #options: ImportOptions
  readonly #placements = new Map<string, StoredContent>()
  readonly #uploadId: string
  #policy: Promise<PlacementPolicy | undefined> | undefined
  /** Blocks were left out, because members store them. */
  #hasSkipped = false

  constructor(context: PoolContext, options: ImportOptions) {
    this.#context = context
    this.#options = options
    this.#uploadId = options.uploadId ?? randomUUID()
  }

  async importBlocks(upload: BlockImport, importHere: ImportBlocks): Promise<ImportedBlocks> {
    // Check the named peers before the first byte.
    if (this.#options.pin?.userAllocations?.length) await this.#findPolicy()

    const { plans } = this.#context.members
    if (plans.has(this.#uploadId)) this.isSpread = (await this.#findPolicy()) !== undefined

    try {
      const imported = await this.#send(upload, importHere)
      return await (this.isSpread ? this.#placeRoots(upload.roots(), imported) : this.#placeLocal(upload, imported))
    } catch (err) {
      const error = this.#explainIncomplete(err, upload)
      if (this.isSpread || plans.has(this.#uploadId)) await this.end()
      throw error
    }
  }

  /** A client that has sent whole files cannot add single blocks. */
  #explainIncomplete(cause: unknown, { isComplete }: BlockImport): unknown {
    if (!(cause instanceof IncompleteDagError) || !isComplete || !this.#hasSkipped) return cause

    return new NoSpaceError(
      'Some blocks of this upload were stored already, but a full peer has deleted them since, or their peer has stopped. Send the upload again. If this does not help, add a peer, or remove pins and see `pinset ipfs gc --help`.',
      { cause },
    )
  }

  /** The last request of a version may be empty. So its measured size decides whether it needs a plan. */
  async #placeLocal(upload: BlockImport, imported: ImportedBlocks): Promise<ImportedBlocks> {
    const { consensus, members } = this.#context
    const roots = upload.roots()
    const isSmall = upload.isComplete && imported.blockBytes <= SMALL_VERSION_BYTES
    const hasOthers = consensus.peers().membership.members.length > 1
    members.plans.pause(this.#uploadId)
    if (isSmall || !hasOthers || roots.length === 0) return imported

    let result: ImportedBlocks | undefined
    try {
      this.isSpread = await this.#hasLargeVersion(roots)
      result = await this.#placeRoots(roots, imported)
      return result
    } finally {
      // The holders of a plan have their own leases.
      if (result !== imported) await imported.lease?.release()
    }
  }

  async #hasLargeVersion(roots: readonly CID[]): Promise<boolean> {
    const { consensus, members, rpc } = this.#context
    const { signal } = this.#options
    if ((await this.#findPolicy())?.previous === undefined) return false

    const { records } = await consensus.find(roots, { signal })
    const fresh = roots.filter((_, at) => records[at] === undefined)
    const { results } = await askStat(rpc, members.self, fresh, { needs: 'size', signal })
    return results.some((stat) => (stat?.bytes ?? 0) > SMALL_VERSION_BYTES)
  }

  async #placeRoots(roots: readonly CID[], imported: ImportedBlocks): Promise<ImportedBlocks> {
    const policy = this.isSpread ? await this.#findPolicy() : undefined
    if (policy === undefined || roots.length === 0) {
      this.#context.members.plans.pause(this.#uploadId)
      return imported
    }

    this.#context.members.plans.resume(this.#uploadId)
    const options = { uploadId: this.#uploadId, signal: this.#options.signal }
    for (const root of roots) this.#placements.set(cidKey(root), await this.#place(root, policy, options))
    return { ...imported, lease: { roots, release: () => this.end(), abandon: () => {} } }
  }

  placementOf(root: CID): StoredContent | undefined {
    return this.isSpread ? this.#placements.get(cidKey(root)) : undefined
  }

  async end(): Promise<void> {
    await this.#context.members.endUpload(this.#uploadId)
  }

  async #place(root: CID, policy: PlacementPolicy, options: UploadOptions): Promise<StoredContent> {
    if (!isNamed(policy)) return await placeContent(this.#context, root, policy, options)

    const { consensus, members } = this.#context
    const [record] = (await consensus.find([root], { signal: options.signal })).records
    if (record?.pin.placement.kind === 'shards') throw shardsOnNamedPeers()
    if (record === undefined) await checkNamedRoom(this.#context, root, policy, options)

    const [whole] = await members.locate([root], options)
    const holder = whole?.holders.find((peerId) => policy.userAllocations.includes(peerId))
    const stored = await keepWhole(this.#context, root, [holder ?? (await this.#chooseNamed(policy))], options)

    // Only the write of the pin knows which other peers may keep it. So this write plans and reserves again.
    await members.plans.release(options)
    return stored
  }

  async #send(upload: BlockImport, importHere: ImportBlocks): Promise<ImportedBlocks> {
    using reader = new SectionReader(this.#selectSections(upload, (blocks) => this.#countSkipped(stream, blocks)))
    const stream: Stream = {
      reader,
      total: { blocks: 0, blockBytes: 0 },
      size: { bytes: upload.expectedBytes ?? 0, mayReclaim: this.#options.sizing === 'counted' },
      skippedBytes: 0,
      sentBytes: new Map(),
      full: new Set(),
    }

    try {
      for (let segments: Segments = this.#listSegments(stream); ;) {
        try {
          return await this.#follow(segments, stream, upload, importHere)
        } catch (err) {
          segments = await this.#recover(stream, err, upload.signal)
        }
      }
    } finally {
      if (this.isSpread) this.#context.members.plans.sentBytes.set(this.#uploadId, this.#sumSentBytes(stream))
    }
  }

  async #countSkipped(stream: Stream, blocks: readonly Block[]): Promise<void> {
    this.isSpread = true
    this.#hasSkipped = true
    stream.total.blocks += blocks.length
    stream.total.blockBytes += sumBy(blocks, ({ bytes }) => bytes.length)

    // An admitted upload does not need `skippedBytes`.
    if (stream.size.mayReclaim) return

    const { signal } = this.#options
    const { copies = 1 } = (await this.#findPolicy()) ?? {}
    const distinct = new Map(blocks.map((block) => [cidKey(block.cid), block]))
    const bytes = await countUnpinnedBytes([...distinct.values()], copies, (cids, pinnedCopies) =>
      this.#context.content.has(cids, { pinnedCopies, signal }),
    )
    stream.skippedBytes += bytes
  }

  /** With the earlier requests of this upload. */
  #sumSentBytes({ sentBytes }: Stream): ReadonlyMap<PeerId, number> {
    const sums = new Map(this.#context.members.plans.sentBytes.get(this.#uploadId))
    for (const [peerId, bytes] of sentBytes) sums.set(peerId, (sums.get(peerId) ?? 0) + bytes)
    return sums
  }

  async #follow(
    first: Segments,
    stream: Stream,
    upload: BlockImport,
    importHere: ImportBlocks,
  ): Promise<ImportedBlocks> {
    const { consensus, members } = this.#context
    const { reader, total, sentBytes } = stream
    const { signal, isForeign = false } = upload
    const hasOthers = consensus.peers().membership.members.length > 1

    stream.request = undefined
    let segments = first
    let segment = (await segments.next()).value
    let endBytes = reader.bytes + segment.maxBytes

    // A node that runs out of space drops the earlier parts of the upload, so the stream must leave it before.
    const advanceTo = async (bytes: number): Promise<void> => {
      for (;;) {
        if (bytes <= endBytes) {
          const storedBytes = (sentBytes.get(segment.peerId) ?? 0) + bytes - reader.bytes
          if (segment.mayReclaim || storedBytes <= (segment.unusedBytes ?? Infinity)) return

          stream.full.add(segment.peerId)
          const admitted = await this.#admitWhole(stream)
          if (admitted !== undefined) segments = this.#toSegments(admitted, stream)
          endBytes = reader.bytes
        }
        segment = (await segments.next()).value
        endBytes += segment.maxBytes
      }
    }

    for (;;) {
      const { peerId, mayReclaim } = segment
      const startBytes = reader.bytes
      // The size includes the blocks that earlier requests have stored on this member. They need no further room.
      const unsentBytes = stream.size.bytes - (members.plans.sentBytes.get(this.#uploadId)?.get(peerId) ?? 0)
      const restBytes = Math.floor(Math.max(0, Math.min(endBytes, unsentBytes) - startBytes))
      // Without a plan, the node must refuse what exceeds its whole store.
      const expectedBytes = mayReclaim || endBytes === Infinity ? restBytes : 0
      const earlierBytes = sentBytes.get(peerId) ?? 0
      const countSent = (): void => void sentBytes.set(peerId, earlierBytes + reader.bytes - startBytes)
      stream.request = { ...segment, countSent }

      const sections = reader.run(async (bytes) => {
        countSent()
        await advanceTo(bytes)
        reader.keepsCopies = hasOthers && endBytes < Infinity
        return segment.peerId === peerId && segment.mayReclaim === mayReclaim
      })

      const here = { ...upload, sections, mayReclaim, ...(upload.expectedBytes !== undefined && { expectedBytes }) }
      const there = { uploadId: this.#uploadId, mayReclaim, expectedBytes, isForeign, signal }
      reader.keepsCopies = hasOthers && endBytes < Infinity
      const imported =
        peerId === members.self
          ? await this.#storeHere(here, importHere)
          : await this.#storeThere(peerId, sections, there)

      total.blocks += imported.blocks
      total.blockBytes += imported.blockBytes
      countSent()
      if (reader.hasEnded) return { ...imported, ...total }
    }
  }

  /**
   * Plans the rest of the stream after a member has failed. If blocks before the repeated sections are lost too, the
   * root is incomplete, and gets no pin.
   */
  async #recover(stream: Stream, err: unknown, signal: AbortSignal): Promise<Segments> {
    const { reader, request, full, sentBytes } = stream
    const lacksSpace = err instanceof NoSpaceError
    const canResend = reader.keepsCopies && !reader.hasFailed
    if (request === undefined || !canResend || !(lacksSpace || isMemberFailure(err, signal))) throw err

    const policy = await this.#findPolicy()
    if (policy === undefined) throw err

    const { peerId } = request
    reader.rewind()
    request.countSent()
    if (lacksSpace && sentBytes.get(peerId) !== 0) throw err

    const failed = this.#context.members.plans.failedMembers(this.#uploadId)
    if (lacksSpace) full.add(peerId)
    else failed.add(peerId)

    const admitted = lacksSpace && !request.mayReclaim ? await this.#admitWhole(stream) : undefined
    const hasOtherPeer = !isNamed(policy) || (!lacksSpace && this.#listWorkingNamed(policy).length > 0)
    if (admitted === undefined && !hasOtherPeer) throw err

    const plan = admitted ?? (await this.#plan(policy, stream))
    if (plan.kind === 'lacks-peers') throw err
    return this.#toSegments(plan, stream)
  }

  /** Returns a plan that may delete removed content. Undefined: no upper limit of the size is known to fit. */
  async #admitWhole(stream: Stream): Promise<Plan | undefined> {
    const policy = await this.#findPolicy()
    if (policy === undefined || this.#options.sizing === 'deferred') return undefined

    const { reader, full } = stream
    const exactBytes = await reader.measure(MEASURED_BYTES)
    // An estimate leaves out the size of the previous version.
    const { expectedBytes = -Infinity } = this.#options
    const earlierBytes = sumBy(this.#context.members.plans.sentBytes.get(this.#uploadId)?.values() ?? [], Number)
    const bytes =
      exactBytes === undefined
        ? expectedBytes + (policy.previous?.bytes ?? 0)
        : earlierBytes + stream.skippedBytes + exactBytes
    if (exactBytes === undefined && bytes < reader.bytes + MEASURED_BYTES) return undefined

    const size = { bytes, mayReclaim: true }
    const plan = await this.#plan(policy, { ...stream, size })
    if (isRefused(plan) && exactBytes === undefined) return undefined

    stream.size = size
    full.clear()
    return plan
  }

  #selectSections(upload: BlockImport, onSkipped: SkipOptions['onSkipped']): AsyncIterable<Uint8Array> {
    const { content, watch } = this.#context
    const { sections, expectedBytes = 0, signal } = upload
    // The client has asked the members already.
    if (this.#options.sizing === 'deferred') return sections

    const tinyBytes = Math.min(SMALL_PIN_BYTES, (watch.storage?.freeBytes ?? Infinity) * CHECKED_SHARE)
    let unusedBytes: number | undefined
    const fitsUnusedSpace = async (readBytes: number): Promise<boolean> => {
      const bytes = Math.max(readBytes, expectedBytes)
      if (bytes <= tinyBytes) return true

      unusedBytes ??= await this.#findUnusedBytes()
      return bytes <= unusedBytes
    }

    const areStored = (cids: readonly CID[]): Promise<readonly boolean[]> =>
      content.has(cids, { members: true, checkedWithinMs: 0, signal })
    const arePinned = (cids: readonly CID[]): Promise<readonly boolean[]> =>
      content.has(cids, { pinnedCopies: 1, signal })
    return skipStored(sections, { fitsUnusedSpace, areStored, arePinned, onSkipped })
  }

  /** What any member can take without deleting removed content. */
  async #findUnusedBytes(): Promise<number> {
    const policy = await this.#findPolicy()
    if (policy === undefined) return Infinity
    // Unchanged blocks must stay with their peers, and must not count as new.
    if (policy.previous !== undefined) return 0

    return (await this.#context.members.plans.askSizes(policy.copies, this.#options)).unusedBytes
  }

  async #storeThere(...call: Parameters<PoolMembers['store']>): Promise<ImportedBlocks> {
    const stats = await this.#context.members.store(...call).catch((err: unknown) => this.#explainNamed(err, call[0]))
    return { ...stats, lease: undefined }
  }

  async #storeHere(upload: BlockImport, importHere: ImportBlocks): Promise<ImportedBlocks> {
    try {
      return await importHere({ ...upload, roots: () => (this.isSpread ? [] : upload.roots()) })
    } catch (err) {
      if (err instanceof NoSpaceError) {
        await this.#explainNamed(await this.#explainNoSpace(err), this.#context.members.self)
      }
      if (!(err instanceof IncompleteDagError) || (await this.#findPolicy()) === undefined) throw err

      // Other members may have the rest, from earlier requests or versions.
      this.isSpread = true
      return { blocks: 0, blockBytes: 0, lease: undefined }
    }
  }

  /** An upload for all peers may still fit with fewer copies. */
  async #explainNoSpace(cause: NoSpaceError): Promise<NoSpaceError> {
    const { members } = this.#context.consensus.peers().membership
    const self = members.find(({ peerId }) => peerId === this.#context.members.self)
    if (self === undefined || members.length === 1 || (await this.#findPolicy()) !== undefined) return cause

    const copies = Math.min(2, members.length - 1)
    return new NoSpaceError(
      `${nameOf(self)}: ${cause.message} Or let the machines share the content, with \`pinset add --replication ${copies}\` or \`pinset cluster set replication ${copies}\`.`,
      { cause },
    )
  }

  /** Rethrows the error of this member. For a lack of space, it says why no other member gets the blocks. */
  async #explainNamed(cause: unknown, peerId: PeerId): Promise<never> {
    const policy = cause instanceof NoSpaceError ? await this.#findPolicy() : undefined
    if (!policy?.userAllocations.length) throw cause

    const advice = policy.userAllocations.includes(peerId)
      ? 'Name'
      : `Start ${this.#namesText(policy.userAllocations)}, or name`
    throw new NoSpaceError(
      `${this.#namesText([peerId])}: ${messageOf(cause)} The upload may go on only to its named peers. ${advice} other peers with --allocations.`,
      { cause },
    )
  }

  #namesText(peerIds: readonly PeerId[]): string {
    const { members } = this.#context.consensus.peers().membership
    return members.flatMap((member) => (peerIds.includes(member.peerId) ? nameOf(member) : [])).join(' or ')
  }

  /**
   * Yields the members for the stream, in order. `#toSegments` never returns, so nothing follows it.
   *
   * @throws {NoSpaceError} when the upload cannot fit, or needs more than all runs.
   */
  async *#listSegments(stream: Stream): AsyncGenerator<Segment, never> {
    const { bytes: expectedBytes } = stream.size
    const { members, watch } = this.#context
    const { self } = members
    const mayNotFit = (expectedBytes || SMALL_PIN_BYTES) > (watch.storage?.freeBytes ?? Infinity) * CHECKED_SHARE
    // Without a policy, the upload stays on this peer in any case.
    if (mayNotFit && (await this.#findPolicy()) !== undefined) await watch.refreshStorage()

    const smallBytes = Math.min(SMALL_PIN_BYTES, (watch.storage?.freeBytes ?? Infinity) / 2)
    const beginsHere = expectedBytes <= smallBytes && this.#options.shardBytes === undefined
    if (beginsHere && watch.writeError === undefined && !(await this.#avoidsOwnNode())) {
      yield { peerId: self, maxBytes: smallBytes, mayReclaim: this.#options.sizing !== 'deferred' }
    }

    const policy = await this.#findPolicy()
    const isAlone = this.#context.consensus.peers().membership.members.length === 1
    // An upload for named peers may be refused here, before it reserves room.
    const fallback = policy !== undefined && isNamed(policy) ? await this.#chooseNamed(policy) : self
    if (policy !== undefined) {
      const { sizing = 'estimated' } = this.#options
      const isWhole = sizing === 'estimated' && policy.previous === undefined && !beginsHere
      const mayReclaim = isAlone || stream.size.mayReclaim || (isWhole && expectedBytes > 0)
      stream.size = { bytes: expectedBytes, mayReclaim }

      const plan = await this.#plan(policy, stream)
      const isSmall = !beginsHere && expectedBytes <= smallBytes
      const continuesWithoutPlan = plan.kind === 'lacks-peers' || (plan.kind === 'lacks-room' && isSmall)
      if (!continuesWithoutPlan) yield* this.#toSegments(plan, stream)
      this.isSpread ||= wantsShards(policy) || fallback !== self
    }

    // Without a plan, one peer stores the blocks, and the leader judges the pin.
    const mayReclaim = policy === undefined ? this.#options.sizing !== 'deferred' : isAlone
    for (;;) yield { peerId: fallback, maxBytes: Infinity, mayReclaim }
  }

  async *#toSegments(plan: Plan, { reader, full, size: { mayReclaim } }: Stream): AsyncGenerator<Segment, never> {
    if (isRefused(plan)) throw toRefusal(plan)

    this.isSpread = true
    const policy = await this.#findPolicy()
    const named = policy !== undefined && isNamed(policy) ? await this.#chooseNamed(policy, plan) : undefined
    // While the named peers are off, the upload waits on this peer, whose room the plan has not checked.
    if (named !== undefined && policy?.userAllocations.includes(named) === false) {
      for (;;) yield { peerId: named, maxBytes: Infinity, mayReclaim: false }
    }

    for (const run of named === undefined ? plan.runs : [toNamedRun(plan, named)]) {
      if (!full.has(run.peerId)) yield { ...run, mayReclaim }
    }

    const advice =
      mayReclaim || full.size === 0
        ? 'Add a peer, or remove pins and see `pinset ipfs gc --help`.'
        : 'An upload of unknown size deletes no removed content; add it as a file with `pinset add`, or see `pinset ipfs gc --help`.'
    const where = named === undefined ? 'all peers are' : `${this.#namesText([named])} is`
    const error = new NoSpaceError(`The upload has more than ${bytesText(reader.bytes)}, and ${where} full. ${advice}`)
    return await this.#explainNamed(error, named ?? this.#context.members.self)
  }

  /** A Kubo gives its blocks to everybody. So it gets no upload for other peers, unless the upload is public. */
  async #avoidsOwnNode(): Promise<boolean> {
    const { members, privateContent } = this.#context
    if (privateContent.isKeptHere || this.#options.pin?.visibility === 'public') return false

    const named = (await this.#findPolicy())?.userAllocations ?? []
    return named.length > 0 && !named.includes(members.self)
  }

  /**
   * The member that gets all blocks of an upload with named peers. While none of them works, this is the asked peer.
   *
   * @throws {RefusedError} when the upload asks for shards, or no member may take it.
   */
  async #chooseNamed(policy: PlacementPolicy, plan?: Plan): Promise<PeerId> {
    if (policy.shardBytes !== undefined) throw shardsOnNamedPeers()

    const working = this.#listWorkingNamed(policy)
    if (working.length === 0 && (await this.#avoidsOwnNode())) {
      throw new RefusedError(
        `No named peer responds, and the Kubo of this peer would give the files to everybody. Start ${this.#namesText(policy.userAllocations)}, and try again.`,
      )
    }

    const planned = plan?.peers[0]?.filter((peerId) => plan.writers.includes(peerId)) ?? []
    return working.find((peerId) => planned.includes(peerId)) ?? working[0] ?? this.#context.members.self
  }

  #listWorkingNamed({ userAllocations }: PlacementPolicy): readonly PeerId[] {
    const { content, members, reports } = this.#context
    const failed = members.plans.has(this.#uploadId) ? members.plans.failedMembers(this.#uploadId) : undefined
    const isHealthy = (peerId: PeerId): boolean => {
      const { response } = reports.get(peerId)
      return failed?.has(peerId) !== true && (response === null || canKeepCopies(response))
    }
    return [members.self, ...content.listReachable()]
      .filter((peerId) => userAllocations.includes(peerId))
      .filter(isHealthy)
  }

  /** The root is not known yet. Each request of a name must still get the same holders. */
  get #standInCid(): CID {
    return cidOf(Buffer.from(this.#options.pin?.name || this.#uploadId), 'raw', 'sha2-256', 1)
  }

  /** Reserves the room for all copies. */
  async #plan(policy: PlacementPolicy, stream: Stream): Promise<Plan> {
    const { reader, size } = stream
    const sentBytes = this.#sumSentBytes(stream)
    const { maxNewBytes = Infinity, signal } = this.#options
    const { content, members } = this.#context
    const keepers = listKeepers(this.#context.consensus, policy.previous)
    const parts = Array.from(new Set([...keepers, ...sentBytes.keys()]), (peerId) => ({
      peerId,
      hasPrevious: keepers.includes(peerId),
      storedBytes: sentBytes.get(peerId) || undefined,
    }))
    const reachable = content.listReachable()

    const cid = this.#standInCid
    const kindWithoutNames = wantsShards(policy) ? 'divided' : 'any'

    const plan = await members.plans.ask(
      {
        kind: isNamed(policy) ? 'whole' : kindWithoutNames,
        units: [{ cid, bytes: Math.min(size.bytes, maxNewBytes), present: [], related: [], parts }],
        copies: policy.copies,
        userAllocations: policy.userAllocations,
        avoided: content.listOthers().filter((peerId) => !reachable.includes(peerId)),
        uploadId: this.#uploadId,
        sender: members.self,
        isEstimate: !size.mayReclaim,
      },
      { isAdvancing: watchProgress(reader), signal },
    )
    return { ...plan, reason: plan.reason.replace(cid.toString(), 'the upload') }
  }

  #findPolicy(): Promise<PlacementPolicy | undefined> {
    this.#policy ??= findPlacementPolicy(this.#context, this.#options)
    return this.#policy
  }
}

function isNamed({ userAllocations }: PlacementPolicy): boolean {
  return userAllocations.length > 0
}

/** A named peer gets the whole stream. */
function toNamedRun({ runs }: Plan, peerId: PeerId): Run {
  const { unusedBytes = 0 } = runs.find((run) => run.peerId === peerId) ?? {}
  // Not `Infinity`: the reader keeps sections for a retry only if the run has a limit.
  return { peerId, maxBytes: Number.MAX_SAFE_INTEGER, unusedBytes }
}

function watchProgress(reader: SectionReader): () => boolean {
  let last = { bytes: reader.bytes, timeMs: performance.now() }
  return () => {
    if (reader.bytes - last.bytes >= MIN_PROGRESS.bytes) last = { bytes: reader.bytes, timeMs: performance.now() }
    return performance.now() - last.timeMs < MIN_PROGRESS.withinMs
  }
}

function shardsOnNamedPeers(): RefusedError {
  return new RefusedError('content with shards cannot be allocated to named peers; leave out the allocations')
}
