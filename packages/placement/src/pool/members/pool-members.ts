/** Both sides of the calls that store and read content. */
import type { ExtensionHost } from '@pinset/consensus/internal'
import { type Block, carHeader, carSection } from '@pinset/dag'
import {
  type AbortOptions,
  type Consensus,
  DeniedError,
  type ImportStats,
  IncompleteDagError,
  InvalidRequestError,
  type Logger,
  NoSpaceError,
  NotStoredError,
  type PeerId,
  PeerUnreachableError,
  type Rpc,
  type Startable,
} from '@pinset/interface'
import { askStat, type IpfsWatch, type MemberReports } from '@pinset/members'
import { nameOf } from '@pinset/model'
import type { PrivateContent } from '@pinset/privacy'
import type { BulkRpc } from '@pinset/tunnel'
import type { CID } from 'multiformats/cid'

import type { Allocator } from '../../allocator/allocator.ts'
import { END_UPLOAD, READ, STORE, type StoreRequest, type UploadEnd } from '../calls.ts'
import type { PoolContent } from '../reading/pool-content.ts'
import type { Piece } from '../shards/cut-dag.ts'
import { type ImportComponents, importEntries } from '../storing/import-entries.ts'
import { UploadParts } from '../storing/upload-parts.ts'
import { PoolPlans } from './pool-plans.ts'

export interface PoolComponents extends ImportComponents {
  readonly consensus: Consensus & ExtensionHost
  readonly privateContent: Pick<PrivateContent, 'ask' | 'isKeptHere'>
  readonly allocator: Pick<Allocator, 'uploads'>
  readonly reports: Pick<MemberReports, 'ask' | 'get'>
  readonly watch: Pick<IpfsWatch, 'refreshStorage' | 'storage' | 'writeError'>
  readonly content: PoolContent
  readonly rpc: Rpc
  readonly bulk: BulkRpc
  readonly logger: Logger
}

type MembersComponents = ImportComponents & Pick<PoolComponents, 'allocator' | 'bulk' | 'consensus' | 'content' | 'rpc'>

export interface UploadOptions extends AbortOptions {
  /** The same for all requests of one upload. */
  readonly uploadId: string
  /** See `AddOptions.isForeign`. */
  readonly isForeign?: boolean
}

/** The protection of the roots of one upload. */
interface ProtectedUpload {
  readonly protections: AsyncDisposable[]
  readonly timer: NodeJS.Timeout
}

/** If the sender does not end its upload in this time, the blocks keep only their usual leases. */
const ABANDONED_MS = 6 * 3_600_000

export class PoolMembers implements Startable {
  readonly self: PeerId
  readonly parts = new UploadParts(ABANDONED_MS)
  readonly plans: PoolPlans
  readonly #components: MembersComponents
  readonly #protected = new Map<string, ProtectedUpload>()
  readonly #ends: (() => void)[] = []

  constructor(components: MembersComponents, self: PeerId) {
    this.#components = components
    this.self = self
    this.plans = new PoolPlans(components, self)
  }

  async start(): Promise<void> {
    const { bulk, ipfs, rpc } = this.#components
    await this.plans.start()
    this.#ends.push(
      rpc.handle(END_UPLOAD, (end, { signal }) => this.#endHere(end, signal)),
      bulk.handleUpload(STORE, (request, car, { signal }) => this.#storeHere(request, car, { signal })),
      bulk.handleDownload(READ, ({ cids, unchecked }, { signal }) =>
        ipfs.blocks(cids, { offline: true, unchecked, signal }),
      ),
    )
  }

  async stop(): Promise<void> {
    for (const end of this.#ends.splice(0)) end()
    await this.parts.stop()
    await this.plans.stop()
    await Promise.all([...this.#protected.keys()].map((uploadId) => this.#release(uploadId)))
  }

  /** See `CutOptions.locate`. A member that does not respond has nothing. */
  async locate(cids: readonly CID[], { signal }: AbortOptions): Promise<readonly (Piece | undefined)[]> {
    const { content, rpc } = this.#components
    const members = [this.self, ...content.listOthers()].sort()
    const responses = await Promise.all(members.map((peerId) => askStat(rpc, peerId, cids, { needs: 'size', signal })))

    return cids.map((cid, at) => {
      const sizes = responses.map(({ results }) => results[at]?.bytes)
      const bytes = sizes.find((size) => size !== undefined)
      return bytes === undefined
        ? undefined
        : { cid, bytes, holders: members.filter((_, member) => sizes[member] !== undefined) }
    })
  }

  /** Stores CAR sections on another member, as a part of an upload. */
  async store(
    peerId: PeerId,
    sections: AsyncIterable<Uint8Array>,
    { signal, isForeign = false, ...request }: UploadOptions & Pick<StoreRequest, 'expectedBytes' | 'mayReclaim'>,
  ): Promise<ImportStats> {
    return await this.#storeThere(peerId, { ...request, isForeign }, toCar([], sections), { signal })
  }

  /**
   * Stores these blocks on a member. It then has the whole DAGs of the roots, and protects them until `endUpload`.
   *
   * @throws {IncompleteDagError} when no member has one of their blocks.
   */
  async protect(
    peerId: PeerId,
    roots: readonly CID[],
    blocks: readonly Block[],
    { uploadId, isForeign = false, signal }: UploadOptions,
  ): Promise<void> {
    const request = { uploadId, isForeign, mayReclaim: true, expectedBytes: 0 }
    // The receiver may reuse the memory of a section, and a list goes to several members.
    const car = toCar(
      roots,
      blocks.map((block) => Buffer.concat(carSection(block))),
    )

    try {
      if (peerId === this.self) await this.#storeHere(request, car, { signal })
      else await this.#storeThere(peerId, request, car, { signal })
    } catch (err) {
      if (isMemberFailure(err, signal)) this.plans.failedMembers(uploadId).add(peerId)
      throw err
    }
  }

  /** Call this after the pins of an upload, or instead of them. Never rejects. */
  async endUpload(uploadId: string): Promise<void> {
    const { consensus, content, rpc } = this.#components
    this.plans.end(uploadId)
    const end = { uploadId, minRevision: consensus.position().revision }
    await Promise.allSettled([this.self, ...content.listReachable()].map((peerId) => rpc.call(peerId, END_UPLOAD, end)))
  }

  async #storeThere(
    peerId: PeerId,
    request: StoreRequest,
    content: AsyncIterable<Uint8Array>,
    options: AbortOptions,
  ): Promise<ImportStats> {
    const { bulk, consensus } = this.#components
    try {
      return await bulk.upload(peerId, STORE, request, content, options)
    } catch (cause) {
      const member = consensus.peers().membership.members.find((each) => each.peerId === peerId)
      if (!(cause instanceof PeerUnreachableError) || member === undefined) throw cause

      const message = `the content cannot be passed on to ${nameOf(member)}, because the connection has failed; add it again to continue`
      throw new PeerUnreachableError(message, { cause })
    }
  }

  async #storeHere(
    { uploadId, isForeign, mayReclaim, expectedBytes }: StoreRequest,
    content: AsyncIterable<Uint8Array>,
    { signal }: AbortOptions,
  ): Promise<ImportStats> {
    let stats = { blocks: 0, blockBytes: 0 }

    await Array.fromAsync(
      importEntries(this.#components, [{ path: '', content }], {
        format: 'car',
        expectedBytes,
        isForeign,
        mayReclaim,
        onProtected: (protection) => this.#protect(uploadId, protection),
        onPartLease: (lease) => (signal?.aborted === true ? void lease.release() : this.parts.keep(uploadId, lease)),
        onImported(imported) {
          stats = imported
        },
        signal,
      }),
    )
    return stats
  }

  #protect(uploadId: string, protection: AsyncDisposable): void {
    const upload = this.#protected.get(uploadId) ?? {
      protections: [],
      timer: setTimeout(() => void this.#release(uploadId), ABANDONED_MS).unref(),
    }

    upload.protections.push(protection)
    upload.timer.refresh()
    this.#protected.set(uploadId, upload)
  }

  async #endHere({ uploadId, minRevision }: UploadEnd, signal: AbortSignal): Promise<null> {
    const { consensus } = this.#components
    this.plans.end(uploadId)
    await consensus.waitForRevision(minRevision, { signal })

    await this.parts.release(uploadId)
    await this.#release(uploadId)
    return null
  }

  async #release(uploadId: string): Promise<void> {
    const { protections = [], timer } = this.#protected.get(uploadId) ?? {}
    this.#protected.delete(uploadId)
    clearTimeout(timer)

    await Promise.all(protections.map((protection) => protection[Symbol.asyncDispose]()))
  }
}

/** Whether the member that was to store some blocks is broken, so that another member may succeed. */
export function isMemberFailure(err: unknown, signal: AbortSignal | undefined): boolean {
  const isAboutContent = [InvalidRequestError, IncompleteDagError, NotStoredError, NoSpaceError, DeniedError].some(
    (kind) => err instanceof kind,
  )
  return !isAboutContent && signal?.aborted !== true
}

async function* toCar(
  roots: readonly CID[],
  sections: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  yield carHeader(roots)
  yield* sections
}
