/**
 * Sends the blocks of one request to the members that have room for them.
 *
 * A small upload stays on this peer. So does an upload that all peers will keep.
 * An upload with named peers goes only to one of them, or stays on this peer.
 */
import { type Block, cidOf } from '@pinset/dag'
import {
  type AbortOptions,
  type BlockImport,
  type ImportBlocks,
  type ImportedBlocks,
  type ImportOptions,
  IncompleteDagError,
  messageOf,
  NoSpaceError,
  type PeerId,
  type PinRecord,
  type StoredContent,
  RefusedError,
  type StoredRequest,
} from '@pinset/interface'
import { allocationsOf, bytesText, cidKey, nameOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'

import { explainNoLeader } from '../catch-up.ts'
import type { UploadRoute } from '../pins/import-entries.ts'
import { SMALL_PIN_BYTES } from '../rpc/methods.ts'
import { chooseUpdated } from '../versions/read-name.ts'
import {
  findNewestVersion,
  keepWhole,
  placeContent,
  type PoolContext,
  wantsShards,
  type Wish,
} from './place-content.ts'
import { checkTotalRoom, planRuns, type Run } from './plan-runs.ts'
import type { UploadOptions } from './pool-members.ts'
import { SectionReader } from './section-reader.ts'
import { skipStored } from './skip-stored.ts'

/** An upload up to this share of the last known free space skips the checks of the space. */
const CHECKED_SHARE = 0.001

export class PooledUpload implements UploadRoute {
  /** True once other members may have blocks of this upload. */
  isSpread = false
  readonly #context: PoolContext
  readonly #options: ImportOptions
  readonly #placements = new Map<string, StoredContent>()
  readonly #uploadId: string
  #wish: Promise<Wish | undefined> | undefined

  constructor(context: PoolContext, options: ImportOptions) {
    this.#context = context
    this.#options = options
    this.#uploadId = options.uploadId ?? randomUUID()
  }

  async importBlocks(upload: BlockImport, importHere: ImportBlocks): Promise<ImportedBlocks> {
    // Check the named peers before the first byte.
    if (this.#options.pin?.userAllocations?.length) await this.#findWish()

    const imported = await this.#send(upload, importHere)
    const roots = upload.roots()
    const wish = this.isSpread ? await this.#findWish() : undefined
    if (wish === undefined || roots.length === 0) return imported

    const options = { uploadId: this.#uploadId, signal: this.#options.signal }
    const abandon = (): Promise<void> => this.end()
    try {
      for (const root of roots) {
        this.#placements.set(cidKey(root), await this.#place(root, wish, options))
      }
    } catch (err) {
      await abandon()
      throw err
    }
    return { ...imported, lease: { roots, release: abandon, abandon: () => {} } }
  }

  placementOf(root: CID): StoredContent | undefined {
    return this.isSpread ? this.#placements.get(cidKey(root)) : undefined
  }

  async end(): Promise<void> {
    await this.#context.members.endUpload(this.#uploadId)
  }

  async #place(root: CID, wish: Wish, options: UploadOptions): Promise<StoredContent> {
    if (wish.userAllocations.length === 0) return await placeContent(this.#context, root, wish, options)

    const { consensus, members } = this.#context
    const [record] = (await consensus.find([root], { signal: options.signal })).records
    if (record?.pin.placement.kind === 'shards') throw shardsOnNamedPeers()

    const [whole] = await members.locate([root], options)
    const holder = whole?.holders.find((peerId) => wish.userAllocations.includes(peerId))
    return await keepWhole(this.#context, root, [holder ?? (await this.#chooseNamed(wish))], options)
  }

  async #send(upload: BlockImport, importHere: ImportBlocks): Promise<ImportedBlocks> {
    const { members } = this.#context
    const { expectedBytes = 0, signal } = upload
    const total = { blocks: 0, blockBytes: 0 }
    const onSkipped = ({ bytes }: Block): void => {
      this.isSpread = true
      total.blocks += 1
      total.blockBytes += bytes.length
    }

    using reader = new SectionReader(this.#selectSections(upload, onSkipped))
    const runs = this.#listRuns(expectedBytes)
    let run = (await runs.next()).value
    let endBytes = run.maxBytes

    for (;;) {
      const { peerId } = run
      const restBytes = Math.floor(Math.max(0, Math.min(endBytes, expectedBytes) - reader.bytes))
      // Runs for the same member share one request.
      const sections = reader.run(async (bytes) => {
        while (bytes > endBytes && run.peerId === peerId) {
          run = (await runs.next()).value
          endBytes += run.maxBytes
        }
        return run.peerId === peerId
      })

      const imported =
        peerId === members.self
          ? await this.#storeHere({ ...upload, sections, expectedBytes: upload.expectedBytes && restBytes }, importHere)
          : {
              ...(await members
                .store(peerId, sections, {
                  uploadId: this.#uploadId,
                  expectedBytes: restBytes,
                  isForeign: upload.isForeign === true,
                  signal,
                })
                .catch((err: unknown) => this.#explainNamed(err, peerId))),
              lease: undefined,
            }
      total.blocks += imported.blocks
      total.blockBytes += imported.blockBytes
      if (reader.hasEnded) return { ...imported, ...total }
    }
  }

  #selectSections(upload: BlockImport, onSkipped: (block: Block) => void): AsyncIterable<Uint8Array> {
    const { content, watch } = this.#context
    const { sections, expectedBytes = 0, signal } = upload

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
    return skipStored(sections, { fitsUnusedSpace, areStored, onSkipped })
  }

  /** What any member can take without deleting removed content. Infinity if the user has chosen the holders. */
  async #findUnusedBytes(): Promise<number> {
    const wish = await this.#findWish()
    if (wish === undefined || wish.userAllocations.length > 0) return Infinity

    const request = { cid: this.#standInCid, bytes: 0, copies: wish.copies, userAllocations: [], related: [] }
    const { rooms } = await this.#context.members.plan(request, { signal: this.#options.signal })
    return Math.min(...rooms.map(({ capacityBytes, usedBytes }) => capacityBytes - usedBytes))
  }

  async #storeHere(upload: BlockImport, importHere: ImportBlocks): Promise<ImportedBlocks> {
    try {
      return await importHere({ ...upload, roots: () => (this.isSpread ? [] : upload.roots()) })
    } catch (err) {
      if (err instanceof NoSpaceError) {
        await this.#explainNamed(await this.#explainNoSpace(err), this.#context.members.self)
      }
      if (!(err instanceof IncompleteDagError) || (await this.#findWish()) === undefined) throw err

      // Other members may have the rest, from earlier requests or versions.
      this.isSpread = true
      return { blocks: 0, blockBytes: 0, lease: undefined }
    }
  }

  /** An upload for all peers may still fit with fewer copies. */
  async #explainNoSpace(cause: NoSpaceError): Promise<NoSpaceError> {
    const { members } = this.#context.consensus.peers().membership
    const self = members.find(({ peerId }) => peerId === this.#context.members.self)
    if (self === undefined || members.length === 1 || (await this.#findWish()) !== undefined) return cause

    const copies = Math.min(2, members.length - 1)
    return new NoSpaceError(
      `${nameOf(self)}: ${cause.message} Or let the machines share the content, with \`pinset add --replication ${copies}\` or \`pinset cluster set replication ${copies}\`.`,
      { cause },
    )
  }

  /** Rethrows the error of this member. For a lack of space, it says why no other member gets the blocks. */
  async #explainNamed(cause: unknown, peerId: PeerId): Promise<never> {
    const wish = cause instanceof NoSpaceError ? await this.#findWish() : undefined
    if (!wish?.userAllocations.length) throw cause

    const advice = wish.userAllocations.includes(peerId)
      ? 'Name'
      : `Start ${this.#namesText(wish.userAllocations)}, or name`
    throw new NoSpaceError(
      `${this.#namesText([peerId])}: ${messageOf(cause)} The upload may go on only to its named peers. ${advice} other peers with --allocations.`,
      { cause },
    )
  }

  #namesText(peerIds: readonly PeerId[]): string {
    const { members } = this.#context.consensus.peers().membership
    return members.flatMap((member) => (peerIds.includes(member.peerId) ? nameOf(member) : [])).join(' or ')
  }

  /** @throws {NoSpaceError} when the upload cannot fit, or needs more than all runs. */
  async *#listRuns(expectedBytes: number): AsyncGenerator<Run, never> {
    const { members, watch } = this.#context
    const { self } = members
    const mayNotFit = expectedBytes > (watch.storage?.freeBytes ?? Infinity) * CHECKED_SHARE
    // Without a wish, the upload stays on this peer in any case.
    if (mayNotFit && (await this.#findWish()) !== undefined) await watch.refreshStorage()

    const smallBytes = Math.min(SMALL_PIN_BYTES, (watch.storage?.freeBytes ?? Infinity) / 2)
    const beginsHere = expectedBytes <= smallBytes && this.#options.shardBytes === undefined
    if (beginsHere && !(await this.#avoidsOwnNode())) yield { peerId: self, maxBytes: smallBytes }

    const wish = await this.#findWish()
    if (wish !== undefined && wish.userAllocations.length > 0) {
      const peerId = await this.#chooseNamed(wish)
      this.isSpread = peerId !== self
      yield { peerId, maxBytes: Infinity }
    }

    const runs = wish === undefined ? undefined : await this.#planRuns(wish, expectedBytes)
    this.isSpread ||= runs !== undefined || (wish !== undefined && wantsShards(wish))

    let sentBytes = 0
    for (const run of runs ?? [{ peerId: self, maxBytes: Infinity }]) {
      yield run
      sentBytes += run.maxBytes
    }
    throw new NoSpaceError(
      `The upload has more than ${bytesText(sentBytes)}, and all peers are full. Add a peer, or remove pins.`,
    )
  }

  /** A Kubo gives its blocks to everybody. So it gets no upload for other peers, unless the upload is public. */
  async #avoidsOwnNode(): Promise<boolean> {
    const { members, privateContent } = this.#context
    if (privateContent.isKeptHere || this.#options.pin?.visibility === 'public') return false

    const named = (await this.#findWish())?.userAllocations ?? []
    return named.length > 0 && !named.includes(members.self)
  }

  /**
   * The member that gets all blocks of an upload with named peers. While none of them works, this is the asked peer.
   *
   * @throws {RefusedError} when the upload asks for shards, or no member may take it.
   */
  async #chooseNamed({ copies, shardBytes, userAllocations }: Wish): Promise<PeerId> {
    const { content, members, reports } = this.#context
    const { expectedBytes: bytes = 0, signal } = this.#options
    if (shardBytes !== undefined) throw shardsOnNamedPeers()

    const working = [members.self, ...content.listReachable()].filter(
      (peerId) => userAllocations.includes(peerId) && reports.get(peerId).response?.ipfs !== null,
    )
    if (working.length === 0 && (await this.#avoidsOwnNode())) {
      throw new RefusedError(
        `No named peer responds, and the Kubo of this peer would give the files to everybody. Start ${this.#namesText(userAllocations)}, and try again.`,
      )
    }

    const [first = members.self] = working
    if (working.length <= 1) return first

    const { rooms } = await members.plan(
      { cid: this.#standInCid, bytes, copies, userAllocations, related: [] },
      { signal },
    )
    return working.find((peerId) => rooms.some((room) => room.peerId === peerId && room.roomBytes >= bytes)) ?? first
  }

  /** The root is not known yet. Each request of a name must still get the same holders. */
  get #standInCid(): CID {
    return cidOf(Buffer.from(this.#options.pin?.name || this.#uploadId), 'raw', 'sha2-256', 1)
  }

  /** Undefined if too few members report room. Then this peer stores the blocks, and the leader judges the pin. */
  async #planRuns(wish: Wish, bytes: number): Promise<Iterable<Run> | undefined> {
    const { members, watch } = this.#context
    const { copies, previous, userAllocations } = wish
    const { signal } = this.#options
    const related = allocationsOf(previous)

    const plan = await members.plan({ cid: this.#standInCid, bytes, copies, userAllocations, related }, { signal })
    // Only the leader knows the reserved space, but its figure for this peer can be some seconds old.
    const rooms = plan.rooms.map((room) =>
      room.peerId === members.self
        ? { ...room, roomBytes: Math.min(room.roomBytes, watch.roomBytes ?? Infinity) }
        : room,
    )
    if (rooms.length < copies) return undefined
    checkTotalRoom(rooms, { bytes, copies })

    // A related peer is among the holders also without room, for example if it got the pin before the size was known.
    const roomy = rooms.flatMap(({ peerId, roomBytes }) => (roomBytes >= bytes ? peerId : []))
    const chosen = plan.holders.filter((peerId) => roomy.includes(peerId))
    const fitting = chosen.length === 0 && roomy.length >= copies ? roomy : chosen
    const holder = fitting.includes(members.self) ? members.self : fitting[0]
    return planRuns(rooms, { bytes, copies }, wantsShards(wish) ? undefined : holder)
  }

  #findWish(): Promise<Wish | undefined> {
    this.#wish ??= findWish(this.#context, this.#options)
    return this.#wish
  }
}

function shardsOnNamedPeers(): RefusedError {
  return new RefusedError('content with shards cannot be allocated to named peers; leave out the allocations')
}

/**
 * A forecast of the options that the pin will get. The pin itself does not depend on it.
 *
 * @returns undefined if this peer will keep the whole content.
 * @throws {RefusedError} when the upload names peers, but all peers would keep it.
 */
async function findWish(
  { consensus }: PoolContext,
  { pin = {}, shardBytes, signal }: ImportOptions,
): Promise<Wish | undefined> {
  const { members, replaced } = consensus.peers().membership
  const parent = await findParent(consensus, pin, { signal })
  const factor =
    pin.replicationFactorMin ||
    pin.replicationFactorMax ||
    parent?.request?.replicationFactorMin ||
    consensus.defaultReplication().min

  if (factor < 0 && pin.userAllocations?.length) {
    throw new RefusedError(
      'all peers would keep this upload, and not only the named peers; add --replication, or leave out --allocations',
    )
  }

  // As in the allocator, a successor replaces a peer that has lost its data.
  const named = factor > 0 ? (pin.userAllocations ?? parent?.request?.userAllocations ?? []) : []
  const successors = new Set(replaced.flatMap(({ peerId, successor }) => (named.includes(peerId) ? successor : [])))
  const remaining = members.map(({ peerId }) => peerId).filter((id) => named.includes(id) || successors.has(id))
  // If all named peers were removed, the upload follows the previous version. It must not go to just any peer.
  const userAllocations = named.length > 0 && remaining.length === 0 ? allocationsOf(parent?.record.pin) : remaining

  const wish = { copies: Math.max(1, factor), userAllocations, previous: parent?.record.pin, shardBytes }
  return (factor > 0 && members.length > 1) || wantsShards(wish) ? wish : undefined
}

/** The pin that the upload updates, or else the newest version of its name. The new pin inherits from `request`. */
async function findParent(
  consensus: PoolContext['consensus'],
  { owner = '', name = '', pinUpdate = null }: NonNullable<ImportOptions['pin']>,
  { signal }: AbortOptions,
): Promise<{ readonly record: PinRecord; readonly request: StoredRequest | undefined } | undefined> {
  if (name === '' && pinUpdate === null) return undefined

  // A peer that is behind may not know the named peers.
  const cids = pinUpdate === null ? [] : [pinUpdate]
  const [record] = (await consensus.find(cids, { consistency: 'linearizable', signal }).catch(explainNoLeader)).records
  if (record === undefined) return await findNewestVersion(consensus, { owner, name }, { signal })
  return { record, request: chooseUpdated(record, { owner, name }) }
}
