/**
 * Sends the blocks that a peer lacks, and pins their root.
 *
 * If no proxy refuses it, all blocks go into one request, because a full disk or `pinset ipfs gc` spares them only
 * while this request runs.
 */
import type { AddedRoot, ClientAddOptions, PinsetClient } from '@pinset/client'
import { type Block, carHeader, carSection, multihashKey } from '@pinset/dag'
import { MAX_CIDS_ASKED } from '@pinset/interface'
import { parseCid, sumBy } from '@pinset/model'
import { joinSmall, release } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { once } from 'node:events'
import { PassThrough } from 'node:stream'

import { CommandError, EXIT } from '../command-error.ts'

const MAX_BATCH_BYTES = 4 << 20
/** The peer ends an upload after a minute without data. So the sender repeats an empty block while it has no others. */
const KEEP_ALIVE_MS = 10_000
const EMPTY_BLOCK = 'bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku'

export interface BlockSenderInit {
  readonly client: PinsetClient
  /** The options of the future pin. With them, the peer can refuse the upload at its beginning. */
  readonly options: ClientAddOptions
  /** See `AddOptions.expectedBytes`. Called only for an upload with more than one batch. */
  readonly estimateBytes: () => number
  /** For each block: whether to leave it out, usually because the peer has a sound copy. */
  readonly skips: (blocks: readonly Block[], signal: AbortSignal) => Promise<readonly boolean[]>
  /** A request ends after the batch with which it reaches this size. */
  readonly partBytes: number
  readonly signal: AbortSignal
}

export class BlockSender {
  /** Aborted when the request fails. */
  readonly signal: AbortSignal
  readonly #init: BlockSenderInit
  readonly #abort = new AbortController()
  #batch = new Map<string, Block>()
  #batchBytes = 0
  #sending = Promise.resolve()
  #request: { readonly body: PassThrough; readonly ended: Promise<unknown> } | undefined
  #requestBytes = 0
  #keepAlive: NodeJS.Timeout | undefined

  constructor(init: BlockSenderInit) {
    this.#init = init
    this.signal = AbortSignal.any([init.signal, this.#abort.signal])
  }

  /** Returns a promise for backpressure: one batch is sent while the next one is filled. */
  put(block: Block): Promise<void> | undefined {
    this.#batch.set(multihashKey(block.cid.multihash), block)
    this.#batchBytes += block.bytes.byteLength
    const maxBytes = Math.min(MAX_BATCH_BYTES, this.#init.partBytes)
    return this.#batchBytes >= maxBytes || this.#batch.size >= MAX_CIDS_ASKED ? this.#flush() : undefined
  }

  /**
   * Sends the rest, and pins the root.
   *
   * @throws {IncompleteDagError} when the peer lacks some blocks. Also throws the error of an earlier batch.
   */
  async finish(root: CID, options: ClientAddOptions): Promise<AddedRoot> {
    await this.#sending
    // On a full disk, a second request could push out the blocks of the first one.
    if (this.#request !== undefined) await this.drain()
    this.signal.throwIfAborted()

    const rest = await this.#missing(this.#takeBatch())
    await this.#endRequest()
    this.signal.throwIfAborted()

    return await pinRoots(this.#init.client, [root], { ...options, signal: this.signal }, rest)
  }

  /** Waits until all given blocks are handled. */
  async drain(): Promise<void> {
    await this.#flush()
    await this.#sending
    this.signal.throwIfAborted()
  }

  /** Ends the request if it still runs. */
  close(): void {
    clearInterval(this.#keepAlive)
    this.#abort.abort()
    this.#request?.body.destroy()
  }

  async #flush(): Promise<void> {
    await this.#sending
    this.signal.throwIfAborted()
    this.#sending = this.#send(this.#takeBatch()).catch((error: unknown) => this.#abort.abort(error))
  }

  #takeBatch(): readonly Block[] {
    const blocks = [...this.#batch.values()]
    this.#batch = new Map()
    this.#batchBytes = 0
    return blocks
  }

  async #missing(blocks: readonly Block[]): Promise<readonly Uint8Array[]> {
    if (blocks.length === 0) return []

    const skipped = await this.#init.skips(blocks, this.signal)
    for (const [at, block] of blocks.entries()) {
      if (skipped[at] === true) release(block.bytes)
    }
    return joinSmall(blocks.filter((_, at) => skipped[at] !== true).flatMap(carSection))
  }

  async #send(blocks: readonly Block[]): Promise<void> {
    const pieces = await this.#missing(blocks)
    if (pieces.length === 0) return
    this.signal.throwIfAborted()

    const body = this.#request?.body ?? this.#begin()
    if (body.writableNeedDrain) await once(body, 'drain', { signal: this.signal })
    this.#requestBytes += sumBy(pieces, ({ byteLength }) => byteLength)
    for (const piece of pieces) body.write(piece)

    if (this.#requestBytes >= this.#init.partBytes) await this.#endRequest()
  }

  async #endRequest(): Promise<void> {
    clearInterval(this.#keepAlive)
    this.#request?.body.end()
    await this.#request?.ended

    this.#request = undefined
    this.#requestBytes = 0
  }

  #begin(): PassThrough {
    const { client, options, estimateBytes } = this.#init
    const body = new PassThrough({ objectMode: true, highWaterMark: 1 })
    body.on('error', () => {}) // the request has failed, and reports the reason
    body.write(carHeader([]))

    const send = async (): Promise<void> => {
      await client.addCar(body, { ...options, expectedBytes: estimateBytes(), signal: this.signal })
      if (!body.writableEnded) throw endedEarly()
    }
    this.#request = { body, ended: send().catch((error: unknown) => this.#abort.abort(error)) }

    const empty = Buffer.concat(carSection({ cid: parseCid(EMPTY_BLOCK), bytes: new Uint8Array() }))
    this.#keepAlive = setInterval(() => body.write(empty), KEEP_ALIVE_MS)
    return body
  }
}

/**
 * Pins DAGs that the peer stores, as one version.
 *
 * @param sections - blocks of these DAGs that the peer lacks, in the CAR format.
 * @returns the pinned root.
 * @throws {CommandError} when the response ends before the root, so that the outcome is unknown.
 */
export async function pinRoots(
  client: PinsetClient,
  roots: readonly CID[],
  options: ClientAddOptions,
  sections: readonly Uint8Array[] = [],
): Promise<AddedRoot> {
  const sectionBytes = sumBy(sections, ({ byteLength }) => byteLength)
  // A request without blocks needs no room.
  const expectedBytes = sectionBytes === 0 ? 0 : (options.expectedBytes ?? sectionBytes)
  const [added] = await client.addCar([carHeader(roots), ...sections], { ...options, expectedBytes })
  if (added === undefined) throw endedEarly()

  // The sections are only the last part of the upload, so their counts say nothing.
  const { droppedBlocks: _dropped, uncheckedBlocks: _unchecked, ...pinned } = added
  return pinned
}

/** Some proxies end a response as if it was complete when they lose the peer. */
function endedEarly(): CommandError {
  return new CommandError('the answer of the peer ended early; run the command again', { exitCode: EXIT.timedOut })
}
