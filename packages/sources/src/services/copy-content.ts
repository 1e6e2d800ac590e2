/**
 * Copies the content of recorded pins through the API of a source. So private content needs only a token, and no IPFS
 * node learns this token.
 *
 * The copy skips each part of a DAG that the peer stores. So it resumes after any interruption, and a new version costs
 * only its changes.
 */
import {
  carHeader,
  carSection,
  CidSet,
  type DagSpaceComponents,
  findDagRefusal,
  findEmptyBlock,
  IDENTITY,
  isBlockOf,
  storedLinks,
  sumDeclaredBytes,
} from '@pinset/dag'
import {
  type IpfsStorage,
  MAX_CIDS_ASKED,
  messageOf,
  type Pin,
  QuotaExceededError,
  SourceError,
} from '@pinset/interface'
import { cidKey, spaceOf } from '@pinset/model'
import { joinSmall } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import type { Source } from './open-source.ts'
import { StatusError } from './server.ts'

const PARALLEL_READS = 8
const UPLOAD_BYTES = 8 << 20
const MAX_WAITING_BLOCKS = 1_000_000

export type PinToCopy = Pick<Pin, 'cid' | 'mode'>

/** The cluster that gets the content. Each list has at most `MAX_CIDS_ASKED` CIDs. */
export interface Destination {
  /** See `ClusterPins.retry`. */
  retry(cids: readonly CID[], options: { readonly dryRun: boolean }): Promise<readonly CID[]>
  /** See `IpfsContent.has`. */
  has(cids: readonly CID[]): Promise<readonly boolean[]>
  /** Stores a CAR file without roots. */
  store(car: readonly Uint8Array[]): Promise<unknown>
  /** The space of the node that stores the files. Undefined: it is not known. */
  storage(): Promise<IpfsStorage | undefined>
}

export interface CopyProgress {
  /** The pins that are done, with those that needed nothing or have failed. */
  pins: number
  bytes: number
  /** For each pin that does not fit, or that the source has not sent: the reason, by the text of its CID. */
  readonly failures: Map<string, string>
}

type BlockSource = Required<Pick<Source, 'title' | 'getBlock'>>

interface Wanted {
  readonly cid: CID
  readonly pin: PinToCopy
}

/**
 * Copies the pins of which no peer has a verified copy. Of an incomplete pin, it copies all that the source has. Does
 * nothing for a source without `getBlock`.
 *
 * @throws {SourceError} when the source stops responding, or refuses the token. Errors of the destination pass
 *   unchanged.
 */
export async function copyContent(
  { title, getBlock }: Pick<Source, 'title' | 'getBlock'>,
  pins: readonly PinToCopy[],
  destination: Destination,
  onProgress: (progress: Readonly<CopyProgress>) => void = () => {},
): Promise<Readonly<CopyProgress>> {
  const progress: CopyProgress = { pins: 0, bytes: 0, failures: new Map() }
  if (getBlock === undefined) return progress
  while (progress.pins < pins.length) {
    const batch = pins.slice(progress.pins, progress.pins + MAX_CIDS_ASKED)
    const cids = await destination.retry(
      batch.map(({ cid }) => cid),
      { dryRun: true },
    )
    const lacking = new Set(cids.map(cidKey))
    const wanted = batch.filter(({ cid }) => lacking.has(cidKey(cid)))
    if (wanted.length > 0) await copyFitting({ title, getBlock }, wanted, destination, progress, onProgress)
    if (cids.length > 0) await destination.retry(cids, { dryRun: false })
    await checkKept(wanted, destination, progress)
    progress.pins += batch.length
  }
  return progress
}

/** First copies the pins that fit together. Each other pin is checked afterwards, because it may share their blocks. */
async function copyFitting(
  source: BlockSource,
  pins: readonly PinToCopy[],
  destination: Destination,
  progress: CopyProgress,
  onProgress: (progress: Readonly<CopyProgress>) => void,
): Promise<void> {
  const storage = await destination.storage()
  const bytesBefore = progress.bytes
  const together = new Walk(source, destination, progress, pins, storage && spaceOf(storage).roomBytes)
  while (await together.step()) onProgress(progress)

  for (const pin of together.postponed) {
    const node: DagSpaceComponents = {
      // The peer reports the copied bytes as reclaimable until they have their pins.
      measure: async () => storage && addPinned(storage, progress.bytes - bytesBefore),
      has: (cids) => destination.has(cids),
      async read(cid) {
        const bytes = await source.getBlock(cid, pin.cid).catch(catchFailureOfPin)
        return bytes instanceof Error || !isBlockOf(cid, bytes) ? undefined : bytes
      },
    }
    const refusal = await findDagRefusal(node, pin.cid)
    if (refusal === undefined) {
      const alone = new Walk(source, destination, progress, [pin])
      while (await alone.step()) onProgress(progress)
    } else {
      progress.failures.set(pin.cid.toString(), refusal.message)
    }
  }
}

function addPinned(storage: IpfsStorage, bytes: number): IpfsStorage {
  const { usedBytes, freeBytes, reclaimableBytes = 0 } = storage
  const grownBytes = Math.min(bytes, freeBytes)
  return {
    ...storage,
    usedBytes: usedBytes + grownBytes,
    freeBytes: freeBytes - grownBytes,
    reclaimableBytes: Math.max(0, reclaimableBytes - (bytes - grownBytes)),
  }
}

/** A full peer makes room for new blocks by deleting those of an incomplete copy. */
async function checkKept(
  pins: readonly PinToCopy[],
  destination: Destination,
  { failures }: CopyProgress,
): Promise<void> {
  const cids = pins.flatMap(({ cid, mode }) => (mode === 'recursive' && cid.multihash.code !== IDENTITY ? cid : []))
  const areStored = cids.length === 0 ? [] : await destination.has(cids)
  for (const cid of cids.filter((each, at) => !areStored[at] && !failures.has(each.toString()))) {
    failures.set(cid.toString(), `the peer lacks blocks of ${cid.toString()} after the copy; check its free space`)
  }
}

/** Walks the DAGs of some pins together, depth first. */
class Walk {
  /** The pins that declare more than the other pins have left of the room. Nothing of them is copied. */
  readonly postponed: PinToCopy[] = []
  readonly #source: BlockSource
  readonly #destination: Destination
  readonly #progress: CopyProgress
  readonly #waiting: Wanted[]
  readonly #linked = new CidSet()
  /** The blocks that are read next. The peer lacks a part of their DAGs. */
  #missing: Wanted[] = []
  #roomBytes: number

  constructor(
    source: BlockSource,
    destination: Destination,
    progress: CopyProgress,
    pins: readonly PinToCopy[],
    roomBytes = Infinity,
  ) {
    this.#roomBytes = roomBytes
    this.#source = source
    this.#destination = destination
    this.#progress = progress
    this.#waiting = pins.map((pin) => ({ cid: pin.cid, pin }))
  }

  /**
   * Copies the blocks of one upload.
   *
   * @returns false if nothing was left.
   */
  async step(): Promise<boolean> {
    if (this.#missing.length === 0) {
      const next = this.#waiting.splice(-MAX_CIDS_ASKED)
      if (next.length === 0) return false
      const areStored = await this.#destination.has(next.map(({ cid }) => cid))
      this.#missing = next.filter((_, at) => areStored[at] !== true)
    }
    const sections: Uint8Array[] = []
    const endBytes = this.#progress.bytes + UPLOAD_BYTES
    const readSome = async (): Promise<void> => {
      while (this.#missing.length > 0 && this.#progress.bytes < endBytes) {
        sections.push(...(await this.#read(this.#missing.pop() as Wanted)))
      }
    }
    const results = await Promise.allSettled(Array.from({ length: PARALLEL_READS }, readSome))
    if (sections.length > 0) await this.#destination.store([carHeader([]), ...joinSmall(sections)])
    for (const result of results) {
      if (result.status === 'rejected') throw result.reason
    }
    if (this.#waiting.length > MAX_WAITING_BLOCKS) {
      throw new SourceError(
        `${this.#source.title} has a pin with too many links; fetch it with \`pinset pin add --origin\` instead`,
      )
    }
    return true
  }

  /** @returns the CAR section of the block. Empty if the source lacks the block, or its CID contains it. */
  async #read({ cid, pin }: Wanted): Promise<readonly Uint8Array[]> {
    const { title, getBlock } = this.#source
    const isInline = cid.multihash.code === IDENTITY
    const known = isInline ? cid.multihash.digest : findEmptyBlock(cid)
    const bytes = known ?? (await getBlock(cid, pin.cid).catch(catchFailureOfPin))
    try {
      if (bytes instanceof Error) throw bytes
      if (!isInline && !isBlockOf(cid, bytes)) {
        throw new Error(
          `${title} ${bytes.length === 0 ? 'does not have' : 'has sent wrong bytes for'} the block ${cid.toString()}`,
        )
      }
      if (cid === pin.cid && !this.#reserve(pin, bytes)) return []

      const links = pin.mode === 'recursive' ? storedLinks(cid, bytes) : []
      for (const link of links.toReversed()) {
        if (this.#linked.add(link)) this.#waiting.push({ cid: link, pin })
      }
    } catch (error) {
      this.#progress.failures.set(pin.cid.toString(), messageOf(error))
      return []
    }
    this.#progress.bytes += bytes.length
    return isInline ? [] : carSection({ cid, bytes })
  }

  /** @returns false if the pin is postponed. */
  #reserve(pin: PinToCopy, root: Uint8Array): boolean {
    if (pin.mode === 'direct') return true

    const bytes = sumDeclaredBytes(pin.cid, root)
    const fits = bytes <= this.#roomBytes
    if (fits) this.#roomBytes -= bytes
    else this.postponed.push(pin)
    return fits
  }
}

/** Kubo has the status 500 for a missing block. Pinset sends no bytes. Any other error but a quota ends the copy. */
function catchFailureOfPin(error: unknown): Uint8Array | Error {
  if (error instanceof QuotaExceededError) return error
  if (error instanceof StatusError && [400, 404, 410, 500].includes(error.status)) return new Uint8Array()
  throw error
}
