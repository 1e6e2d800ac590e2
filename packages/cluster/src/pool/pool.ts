import type {
  AbortOptions,
  AddedEntry,
  AddSource,
  ImportOptions,
  PeerId,
  PinRequest,
  StoredContent,
  Startable,
} from '@pinset/interface'
/** The disks of all members as one store. See docs/decisions/shards.md. */
import { allocationsOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'

import { importEntries } from '../pins/import-entries.ts'
import { canBeSharded, OversizedPins } from './oversized-pins.ts'
import { findNewestVersion, hasAllBlocks, placeContent, type PoolContext } from './place-content.ts'
import { hasTotalRoom } from './plan-runs.ts'
import { type PoolComponents, PoolMembers } from './pool-members.ts'
import { PooledUpload } from './pooled-upload.ts'
import { StoredPins } from './stored-pins.ts'
import { Survey } from './survey.ts'

/** Passes uploads on to their holders, and shards pins. Start it after the pin tracker, and stop it before. */
export class Pool implements Startable {
  /** Places the pins of stored content. */
  readonly storedPins: StoredPins
  readonly #context: PoolContext
  readonly #oversized: OversizedPins
  #unsubscribe = (): void => {}

  constructor(components: PoolComponents, self: PeerId) {
    this.#context = { ...components, members: new PoolMembers(components, self), survey: new Survey(components) }
    this.storedPins = new StoredPins(this.#context)
    this.#oversized = new OversizedPins(this.#context)
  }

  async start(): Promise<void> {
    await this.#context.members.start()
    await this.#oversized.start()
    await this.storedPins.removals.start()
    this.#unsubscribe = this.#context.tracker.onNoSpace((pin) => this.#oversized.add(pin))
  }

  async stop(): Promise<void> {
    this.#unsubscribe()
    await this.storedPins.removals.stop()
    await this.#oversized.stop()
    await this.#context.members.stop()
  }

  /** See `Cluster.createImportStream`. */
  importEntries(entries: AddSource, options: ImportOptions = {}): AsyncGenerator<AddedEntry> {
    const route = options.pin && new PooledUpload(this.#context, options)
    return this.#context.members.parts.during(options.uploadId, (onPartLease) =>
      importEntries(this.#context, entries, { ...options, onPartLease }, route),
    )
  }

  /** Whether the running members together have the whole DAG. */
  hasAllBlocks(root: CID, options: AbortOptions): Promise<boolean> {
    return hasAllBlocks(this.#context, root, options)
  }

  /** Whether an owner wants further copies of a whole pin that fit as shards, but not whole. */
  async needsShards(request: PinRequest, { signal }: AbortOptions): Promise<boolean> {
    const { consensus, members } = this.#context
    const { cid, owner = '', replicationFactorMin: copies, userAllocations } = request
    const [record] = (await consensus.find([cid], { signal })).records
    const isOwner = record?.requests.some((each) => each.owner === owner) === true
    if (!isOwner || !canBeSharded(record.pin) || userAllocations.length > 0) return false

    const { bytes } = record.pin
    const related = allocationsOf(record.pin)
    if (bytes === undefined || copies <= related.length) return false

    const { holders, rooms } = await members.plan({ cid, bytes, copies, userAllocations, related }, { signal })
    // With only one member for each copy, each of them would need all shards.
    if (holders.length > 0 || rooms.length <= copies) return false

    const others = rooms.filter(({ peerId }) => !related.includes(peerId))
    return hasTotalRoom(others, { bytes, copies: copies - related.length })
  }

  /**
   * Protects content that the members have together, while `pin` writes its pin.
   *
   * @throws {IncompleteDagError} when no running member has one of its blocks.
   */
  async withPlacement<Result>(
    request: PinRequest,
    pin: (placement: StoredContent) => Promise<Result>,
    { signal }: AbortOptions,
  ): Promise<Result> {
    const { cid: root, replicationFactorMin, userAllocations } = request
    const newest = await findNewestVersion(this.#context.consensus, request, { signal })
    const wish = { copies: Math.max(1, replicationFactorMin), userAllocations, previous: newest?.record.pin }
    const uploadId = randomUUID()

    try {
      return await pin(await placeContent(this.#context, root, wish, { uploadId, signal }))
    } finally {
      await this.#context.members.endUpload(uploadId)
    }
  }
}
