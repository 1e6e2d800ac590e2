/**
 * Sends the blocks of one request to the members that have room for them.
 *
 * A small upload stays on this peer and asks no other member. So does an upload that all peers will keep.
 */
import { cidOf } from '@pinset/dag'
import {
  type BlockImport,
  type ImportBlocks,
  type ImportedBlocks,
  type ImportOptions,
  IncompleteDagError,
  NoSpaceError,
  type Placement,
} from '@pinset/interface'
import { bytesText, cidKey, nameOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'

import type { UploadRoute } from '../pins/import-entries.ts'
import { SMALL_PIN_BYTES } from '../rpc/methods.ts'
import { findNewestVersion, placeContent, type PoolContext, wantsShards, type Wish } from './place-content.ts'
import { checkTotalRoom, planRuns, type Run } from './plan-runs.ts'
import { SectionReader } from './section-reader.ts'

/** An upload up to this share of the last known free space skips `refreshStorage`. */
const CHECKED_SHARE = 0.001

export class PooledUpload implements UploadRoute {
  /** True once other members may have blocks of this upload. */
  isSpread = false
  readonly #context: PoolContext
  readonly #options: ImportOptions
  readonly #placements = new Map<string, Placement>()
  readonly #uploadId: string
  #wish: Promise<Wish | undefined> | undefined

  constructor(context: PoolContext, options: ImportOptions) {
    this.#context = context
    this.#options = options
    this.#uploadId = options.uploadId ?? randomUUID()
  }

  async importBlocks(upload: BlockImport, importHere: ImportBlocks): Promise<ImportedBlocks> {
    const imported = await this.#send(upload, importHere)
    const roots = upload.roots()
    const wish = this.isSpread ? await this.#findWish() : undefined
    if (wish === undefined || roots.length === 0) return imported

    // Without a pin, nothing would end a further announcement. The parts have their own.
    const options = { uploadId: this.#uploadId, isFeature: this.#options.noPin === true, signal: this.#options.signal }
    const abandon = (): Promise<void> => this.end({ isCovered: false })
    try {
      for (const root of roots) {
        this.#placements.set(cidKey(root), await placeContent(this.#context, root, wish, options))
      }
    } catch (err) {
      await abandon()
      throw err
    }
    return { ...imported, lease: { roots, release: abandon, abandon: () => {} } }
  }

  placementOf(root: CID): Placement | undefined {
    return this.isSpread ? this.#placements.get(cidKey(root)) : undefined
  }

  async end(result: { readonly isCovered: boolean }): Promise<void> {
    await this.#context.members.endUpload(this.#uploadId, result)
  }

  async #send(upload: BlockImport, importHere: ImportBlocks): Promise<ImportedBlocks> {
    const { members } = this.#context
    const { expectedBytes = 0, signal } = upload
    using reader = new SectionReader(upload.sections)
    const runs = this.#listRuns(expectedBytes)
    let run = (await runs.next()).value
    let endBytes = run.maxBytes
    const total = { blocks: 0, blockBytes: 0 }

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
              ...(await members.store(peerId, sections, {
                uploadId: this.#uploadId,
                expectedBytes: restBytes,
                isFeature: this.#options.isFeature === true,
                signal,
              })),
              lease: undefined,
            }
      total.blocks += imported.blocks
      total.blockBytes += imported.blockBytes
      if (reader.hasEnded) return { ...imported, ...total }
    }
  }

  async #storeHere(upload: BlockImport, importHere: ImportBlocks): Promise<ImportedBlocks> {
    try {
      return await importHere({ ...upload, roots: () => (this.isSpread ? [] : upload.roots()) })
    } catch (err) {
      if (err instanceof NoSpaceError) throw await this.#explainNoSpace(err)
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

  /** @throws {NoSpaceError} when the upload cannot fit, or needs more than all runs. */
  async *#listRuns(expectedBytes: number): AsyncGenerator<Run, never> {
    const { members, watch } = this.#context
    const { self } = members
    const mayNotFit = expectedBytes > (watch.storage?.freeBytes ?? Infinity) * CHECKED_SHARE
    // Without a wish, the upload stays on this peer in any case.
    if (mayNotFit && (await this.#findWish()) !== undefined) await watch.refreshStorage()

    const smallBytes = Math.min(SMALL_PIN_BYTES, (watch.storage?.freeBytes ?? Infinity) / 2)
    const beginsHere = expectedBytes <= smallBytes && this.#options.shardBytes === undefined
    if (beginsHere) yield { peerId: self, maxBytes: smallBytes }

    const wish = await this.#findWish()
    const runs = wish === undefined ? undefined : await this.#planRuns(wish, expectedBytes)
    this.isSpread = runs !== undefined || (wish !== undefined && wantsShards(wish))

    let sentBytes = 0
    for (const run of runs ?? [{ peerId: self, maxBytes: Infinity }]) {
      yield run
      sentBytes += run.maxBytes
    }
    throw new NoSpaceError(
      `The upload has more than ${bytesText(sentBytes)}, and all peers are full. Add a peer, or remove pins.`,
    )
  }

  /** Undefined if too few members report room. Then this peer stores the blocks, and the leader judges the pin. */
  async #planRuns(wish: Wish, bytes: number): Promise<Iterable<Run> | undefined> {
    const { members, watch } = this.#context
    const { copies, previous, userAllocations } = wish
    const { pin = {}, signal } = this.#options
    // The root is not known yet. Each request of a name must still get the same holders.
    const cid = cidOf(Buffer.from(pin.name || this.#uploadId), 'raw', 'sha2-256', 1)
    const related = previous?.allocations ?? []

    const plan = await members.plan({ cid, bytes, copies, userAllocations, related }, { signal })
    // Only the leader knows the reserved space, but its figure for this peer can be some seconds old.
    const rooms = plan.rooms.map((room) =>
      room.peerId === members.self
        ? { ...room, roomBytes: Math.min(room.roomBytes, watch.roomBytes ?? Infinity) }
        : room,
    )
    if (rooms.length < copies) return undefined
    checkTotalRoom(rooms, { bytes, copies })

    // A named peer is among the holders also without room, for example if it got the pin before the size was known.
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

/**
 * A forecast of the options that the pin will get. The pin itself does not depend on it.
 *
 * @returns undefined if this peer will keep the whole content.
 */
async function findWish(
  { consensus }: PoolContext,
  { pin = {}, shardBytes, signal }: ImportOptions,
): Promise<Wish | undefined> {
  const newest = await findNewestVersion(consensus, pin, { signal })

  const { members, replication } = consensus.status()
  const factor =
    pin.replicationFactorMin || pin.replicationFactorMax || newest?.request.replicationFactorMin || replication.min
  const userAllocations = pin.userAllocations ?? newest?.request.userAllocations ?? []
  const wish = { copies: Math.max(1, factor), userAllocations, previous: newest?.record.pin, shardBytes }
  return (factor > 0 && members.length > 1) || wantsShards(wish) ? wish : undefined
}
