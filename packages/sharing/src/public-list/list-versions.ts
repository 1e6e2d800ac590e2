/**
 * Keeps a public list as the versions of a name, for its cluster and for each volunteer. A version pins the index of
 * the list.
 *
 * Old versions get an expiry. Retention does not fit here: it would hash the whole list at each change, and remove a
 * version that volunteers still read.
 */
import { carHeader, carSection } from '@pinset/dag'
import {
  ALL_PEERS,
  type Cluster,
  type Consensus,
  type ImportOptions,
  INTERNAL_OWNER,
  type ListedRequest,
  RefusedError,
} from '@pinset/interface'
import { cidKey, listRequests } from '@pinset/model'
import { joinSmall } from '@pinset/resources'
import type { PutBlock } from '@pinset/unixfs'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'

import { checkSize, LIST_LIMITS, type ListChanges, malformedList, updateList } from './list-dag.ts'
import { indexToRoot } from './list-paths.ts'

const OLD_VERSION_MS = 3_600_000
const MAX_VERSIONS = 128
const UPLOAD_BYTES = 1 << 20

export interface ListVersionsComponents {
  readonly consensus: Pick<Consensus, 'state'>
  readonly cluster: Pick<Cluster, 'addVersion' | 'content' | 'createImportStream' | 'changeRequest' | 'unpin'>
}

export interface ListVersion {
  readonly root: CID
  readonly index: CID
}

interface NextVersion {
  /** The previous version, which this peer must store. Undefined: `changes` is the whole list. */
  readonly base: ListVersion | undefined
  readonly changes: ListChanges
  /** For a volunteer: the signed root, and the limit for the blocks. */
  readonly root?: CID
  readonly maxBytes?: number
}

export class ListVersions {
  readonly #components: ListVersionsComponents
  readonly #name: string
  /** The bytes that each version has added, by the `cidKey` of its index. Other versions count with their full size. */
  readonly #newBytes = new LRUCache<string, number>({ max: MAX_VERSIONS })

  constructor(components: ListVersionsComponents, name: string) {
    this.#components = components
    this.#name = name
  }

  /** Returns the versions, the newest first. Needs a quorum. */
  async list(signal: AbortSignal): Promise<readonly ListedRequest[]> {
    await using view = await this.#components.consensus.state({ consistency: 'linearizable', signal })
    return await Array.fromAsync(listRequests(view, { owner: INTERNAL_OWNER, name: this.#name, signal }))
  }

  /** Returns the newest version, or undefined if there is none or this peer does not store it. */
  async newest(signal: AbortSignal): Promise<ListVersion | undefined> {
    const { content } = this.#components.cluster
    const index = (await this.list(signal))[0]?.cid
    if (index === undefined) return undefined

    const [isStored] = await content.has([index], { signal })
    return isStored === true ? { root: await indexToRoot(content, index, signal), index } : undefined
  }

  /**
   * Builds the next version, pins it, and returns it. Adds no version if the list stays the same.
   *
   * @throws {SourceError} when the list is too large, or its root differs from `root`.
   * @throws {RefusedError} when the pinset refuses the version.
   */
  async add(
    { base, changes, root, maxBytes = LIST_LIMITS.maxBytes }: NextVersion,
    signal: AbortSignal,
  ): Promise<ListVersion> {
    const { cluster } = this.#components
    const leases: AsyncDisposable[] = []
    await using _ = {
      async [Symbol.asyncDispose]() {
        await Promise.all(leases.map(async (lease) => lease[Symbol.asyncDispose]()))
      },
    }

    const sections: Uint8Array[] = []
    let newBytes = 0
    let sentBytes = 0
    const upload = async (roots: readonly CID[]): Promise<void> => {
      const content = [carHeader(roots), ...joinSmall(sections.splice(0))]
      const options: ImportOptions = {
        format: 'car',
        signal,
        onProtected: (lease) => void leases.push(lease),
      }
      sentBytes = newBytes
      await Array.fromAsync(cluster.createImportStream([{ path: '', content }], options))
    }
    const put: PutBlock = async (block) => {
      sections.push(...carSection(block))
      newBytes += block.bytes.length
      if (newBytes >= sentBytes + UPLOAD_BYTES) await upload([])
    }

    using reader = base && (await cluster.content.open(base.index, { offline: true, signal }))
    const oldIndex = reader && base && { root: base.index, get: reader.getBlock }
    const { block, index } = await updateList(oldIndex, changes, put)
    if (root?.equals(block.cid) === false) throw malformedList()
    checkSize({ bytes: index.dagBytes }, maxBytes)

    if (!index.cid.equals(base?.index)) await upload([index.cid])
    await this.#pin(index.cid, { bytes: index.dagBytes, newBytes }, signal)
    await this.#retire(maxBytes, signal)
    return { root: block.cid, index: index.cid }
  }

  async #pin(cid: CID, { bytes, newBytes }: Record<'bytes' | 'newBytes', number>, signal: AbortSignal): Promise<void> {
    const { cluster } = this.#components
    const [newest] = await this.list(signal)
    if (cid.equals(newest?.cid)) return

    this.#newBytes.set(cidKey(cid), newBytes)
    const { outcome } = await cluster.addVersion(
      {
        cid,
        bytes,
        owner: INTERNAL_OWNER,
        name: this.#name,
        visibility: 'public',
        allowSecrets: true,
        mode: 'recursive',
        // Any peer may be the next leader.
        replicationFactorMin: ALL_PEERS,
        replicationFactorMax: ALL_PEERS,
      },
      { isUpload: true, isFeature: true, signal },
    )
    if (outcome.kind !== 'pinned') {
      throw new RefusedError(`the list was not pinned: ${'reason' in outcome ? outcome.reason : outcome.kind}`)
    }
  }

  /**
   * Gives the old versions an expiry. The oldest go at once if the newer ones have added more than `maxBytes`, so a
   * source cannot fill the disk.
   */
  async #retire(maxBytes: number, signal: AbortSignal): Promise<void> {
    const { cluster } = this.#components
    const versions = await this.list(signal)

    let newerBytes = 0
    for (const [at, request] of versions.entries()) {
      if (newerBytes > maxBytes || at >= MAX_VERSIONS) {
        await cluster.unpin(request.cid, { requestId: request.id, signal })
      } else if (at > 0 && request.expireAtMs === null) {
        await cluster.changeRequest(request.id, { expireAtMs: Date.now() + OLD_VERSION_MS }, { signal })
      }
      newerBytes += this.#newBytes.get(cidKey(request.cid)) ?? request.bytes ?? 0
    }
  }
}
