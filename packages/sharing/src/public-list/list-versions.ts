/**
 * Keeps a public list as the versions of a name, for its cluster and for each volunteer. A version pins the index of
 * the list.
 *
 * Old versions expire. Retention would hash the whole list at each change, and take it away from those who still read
 * it.
 */
import { carHeader, carSection } from '@pinset/dag'
import {
  type Cluster,
  type Consensus,
  type ImportOptions,
  type VersionRequest,
  RefusedError,
  type ListedRequest,
} from '@pinset/interface'
import { parseCid, listRequests } from '@pinset/model'
import { joinSmall } from '@pinset/resources'
import type { PutBlock } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

import { checkSize, LIST_LIMITS, type ListChanges, malformedList, updateList } from './list-dag.ts'
import { LIST_ROOT_KEY } from './list-paths.ts'

const OLD_VERSION_MS = 3_600_000
const MAX_VERSIONS = 128
/** In the metadata of a version: the size of the blocks that it has added. */
const NEW_BYTES_KEY = 'pinset-list-new-bytes'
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
  /** This peer must store it. Undefined: `changes` is the whole list. */
  readonly base: ListVersion | undefined
  readonly changes: ListChanges
  /** For a volunteer: the signed root, the limit for the blocks, and the followed name. */
  readonly root?: CID
  readonly maxBytes?: number
  readonly source?: string
}

export class ListVersions {
  readonly #components: ListVersionsComponents
  readonly #name: string
  readonly #signal: AbortSignal

  constructor(components: ListVersionsComponents, name: string, signal: AbortSignal) {
    this.#components = components
    this.#name = name
    this.#signal = signal
  }

  /** The newest first. */
  async list(): Promise<readonly ListedRequest[]> {
    const signal = this.#signal
    await using view = await this.#components.consensus.state({ consistency: 'linearizable', signal })
    return await Array.fromAsync(listRequests(view, { owner: '', name: this.#name, signal }))
  }

  /** Undefined unless the newest version is a list. */
  async newest(): Promise<ListVersion | undefined> {
    const [request] = await this.list()
    const root = request?.metadata[LIST_ROOT_KEY]
    return request === undefined || root === undefined ? undefined : { root: parseCid(root), index: request.cid }
  }

  async isStored({ index }: ListVersion): Promise<boolean> {
    return (await this.#components.cluster.content.has([index], { signal: this.#signal }))[0] === true
  }

  /**
   * Writes nothing to the log if the list stays the same.
   *
   * @throws {SourceError} when the result is too large, or has another root.
   */
  async add({
    base,
    changes,
    root,
    maxBytes = LIST_LIMITS.maxBytes,
    source = 'pinset publish',
  }: NextVersion): Promise<ListVersion> {
    const { cluster } = this.#components
    const signal = this.#signal
    const leases: AsyncDisposable[] = []
    await using _ = {
      [Symbol.asyncDispose]: async () =>
        void (await Promise.all(leases.map(async (lease) => lease[Symbol.asyncDispose]()))),
    }

    const sections: Uint8Array[] = []
    let [newBytes, sentBytes] = [0, 0]
    const upload = async (roots: readonly CID[]): Promise<void> => {
      const content = [carHeader(roots), ...joinSmall(sections.splice(0))]
      const options: ImportOptions = { format: 'car', signal, onProtected: (lease) => void leases.push(lease) }
      sentBytes = newBytes
      await Array.fromAsync(cluster.createImportStream([{ path: '', content }], options))
    }
    const put: PutBlock = async (block) => {
      sections.push(...carSection(block))
      newBytes += block.bytes.length
      if (newBytes >= sentBytes + UPLOAD_BYTES) await upload([])
    }

    using reader = base && (await cluster.content.open(base.index, { offline: true, signal }))
    const { block, index } = await updateList(
      reader && base && { root: base.index, get: reader.getBlock },
      changes,
      put,
    )
    if (root?.equals(block.cid) === false) throw malformedList()
    checkSize({ bytes: index.dagBytes }, maxBytes)

    if (!index.cid.equals(base?.index)) await upload([index.cid])
    const metadata = { [LIST_ROOT_KEY]: block.cid.toString(), [NEW_BYTES_KEY]: `${newBytes}` }
    await this.#pin({ cid: index.cid, bytes: index.dagBytes, source, metadata })
    await this.#retire(maxBytes)
    return { root: block.cid, index: index.cid }
  }

  async #pin(version: Pick<VersionRequest, 'cid' | 'bytes' | 'source' | 'metadata'>): Promise<void> {
    const { cluster } = this.#components
    const signal = this.#signal
    const [newest] = await this.list()
    if (version.cid.equals(newest?.cid) && newest?.source === version.source) return

    const { outcome } = await cluster.addVersion(
      {
        ...version,
        name: this.#name,
        visibility: 'public',
        allowSecrets: true,
        mode: 'recursive',
        // Any peer may be the next leader.
        replicationFactorMin: -1,
        replicationFactorMax: -1,
        keep: 0,
        isNewSource: true,
      },
      { isUpload: true, signal },
    )
    if (outcome.kind !== 'pinned') {
      throw new RefusedError(`the list was not pinned: ${'reason' in outcome ? outcome.reason : outcome.kind}`)
    }
  }

  /**
   * Gives the old versions an expiry. The oldest go at once if the newer ones have added more than `maxBytes`, so a
   * source cannot fill the disk.
   */
  async #retire(maxBytes: number): Promise<void> {
    const { cluster } = this.#components
    const signal = this.#signal
    const versions = (await this.list()).filter(({ metadata }) => LIST_ROOT_KEY in metadata)
    let newerBytes = 0
    for (const [at, request] of versions.entries()) {
      if (newerBytes > maxBytes || at >= MAX_VERSIONS) {
        await cluster.unpin(request.cid, { requestId: request.id, signal })
      } else if (at > 0 && request.expireAtMs === null) {
        await cluster.changeRequest(request.id, { expireAtMs: Date.now() + OLD_VERSION_MS }, { signal })
      }
      newerBytes += Number(request.metadata[NEW_BYTES_KEY] ?? 0)
    }
  }
}
