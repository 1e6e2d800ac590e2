/** Reads the blocks of some pins from a source, checks their hashes, and passes them on as CAR files. */
import {
  carHeader,
  carSection,
  CidSet,
  findEmptyBlock,
  IDENTITY,
  isBlockOf,
  storedLinks,
  sumDeclaredBytes,
} from '@pinset/dag'
import { MAX_CIDS_ASKED, messageOf, type Pin, QuotaExceededError, SourceError } from '@pinset/interface'
import { joinSmall } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import type { Source } from './open-source.ts'
import { StatusError } from './server.ts'

const PARALLEL_READS = 8
const UPLOAD_BYTES = 8 << 20
const MAX_WAITING_BLOCKS = 1_000_000

export type PinToCopy = Pick<Pin, 'cid' | 'mode'>

export type BlockSource = Required<Pick<Source, 'title' | 'getBlock'>>

export interface CopyProgress {
  /** The pins that are done, with those that needed nothing or have failed. */
  pins: number
  bytes: number
  /** For each pin that does not fit, or that the source has not sent: the reason, by the text of its CID. */
  readonly failures: Map<string, string>
  /** The keys of `failures` whose content was refused for lack of space. */
  withoutRoom?: Set<string>
}

/** Where a walk puts its blocks. */
export interface Sink {
  has(cids: readonly CID[]): Promise<readonly boolean[]>
  /** @param car - the first chunk is the header. */
  store(car: readonly Uint8Array[]): Promise<unknown>
}

interface Wanted {
  readonly cid: CID
  readonly pin: PinToCopy
}

/** Walks the DAGs of some pins together, depth first. */
export class Walk {
  /** The pins that declare more than the other pins have left of the room. Nothing of them is copied. */
  readonly postponed: PinToCopy[] = []
  /** The sum of the sizes in the first blocks of the pins. */
  declaredBytes = 0
  readonly #source: BlockSource
  readonly #sink: Sink
  readonly #progress: CopyProgress
  readonly #waiting: Wanted[]
  readonly #linked = new CidSet()
  /** The blocks that are read next. The peer lacks a part of their DAGs. */
  #missing: Wanted[] = []
  #roomBytes: number

  constructor(
    source: BlockSource,
    sink: Sink,
    progress: CopyProgress,
    pins: readonly PinToCopy[],
    roomBytes = Infinity,
  ) {
    this.#roomBytes = roomBytes
    this.#source = source
    this.#sink = sink
    this.#progress = progress
    this.#waiting = pins.map((pin) => ({ cid: pin.cid, pin }))
  }

  /**
   * Copies the blocks of one upload.
   *
   * @returns false if nothing was left.
   * @throws {SourceError} when the source fails as a whole, or too many links wait. The blocks that have come are
   *   stored first.
   */
  async step(): Promise<boolean> {
    if (this.#missing.length === 0) {
      const next = this.#waiting.splice(-MAX_CIDS_ASKED)
      if (next.length === 0) return false

      const areStored = await this.#sink.has(next.map(({ cid }) => cid))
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
    if (sections.length > 0) await this.#sink.store([carHeader([]), ...joinSmall(sections)])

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
        const fault = bytes.length === 0 ? 'does not have' : 'has sent wrong bytes for'
        throw new Error(`${title} ${fault} the block ${cid.toString()}`)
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
    this.declaredBytes += bytes
    const fits = bytes <= this.#roomBytes
    if (fits) this.#roomBytes -= bytes
    else this.postponed.push(pin)
    return fits
  }
}

/** Returns one block. Undefined if the source lacks the block, or sends wrong bytes. */
export async function readChecked(source: BlockSource, cid: CID, pin: CID): Promise<Uint8Array | undefined> {
  const bytes = await source.getBlock(cid, pin).catch(catchFailureOfPin)
  return bytes instanceof Error || !isBlockOf(cid, bytes) ? undefined : bytes
}

/** Kubo has the status 500 for a missing block. Pinset sends no bytes. Any other error but a quota ends the copy. */
function catchFailureOfPin(error: unknown): Uint8Array | Error {
  if (error instanceof QuotaExceededError) return error
  if (error instanceof StatusError && [400, 404, 410, 500].includes(error.status)) return new Uint8Array()
  throw error
}
