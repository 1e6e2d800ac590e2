/** Kubo tells nothing about its disk. So after a suspicious failure of a call, this tests a write or a read. */
import { type IpfsState, messageOf, NoSpaceError } from '@pinset/interface'
import { encodeUpload } from '@pinset/model'
import { randomBytes, randomUUID } from 'node:crypto'
import { Readable } from 'node:stream'

import { HANG_MS } from '../built-in/range-reader.ts'
import { isConnectionError } from '../errors.ts'
import { TEST_WRITE_BYTES, WriteCheck } from '../write-check.ts'
import { IS_FETCH_ERROR, IS_WRITE_ERROR } from './kubo-error-texts.ts'
import { type FailedCall, KuboError, type RpcClient } from './rpc-client.ts'

const WRITING_COMMANDS = new Set(['dag/import', 'pin/add'])
/** A read that was given up sooner says nothing about the disk. */
const SUSPECT_READ_MS = 1_000

export class KuboDisk {
  readonly #rpc: RpcClient
  readonly #writes = new WriteCheck(() => this.#testWrite())
  /** Repeated tests use the same bytes until one passes, so they leave only one block of garbage. */
  #testBlock: Uint8Array | undefined
  #readingSinceMs: number | undefined

  constructor(rpc: RpcClient) {
    this.#rpc = rpc
    rpc.onFailure = (call) => this.#examine(call)
  }

  async check(): Promise<Pick<IpfsState, 'readError' | 'writeError'>> {
    const writeError = await this.#writes.check()
    if (performance.now() - (this.#readingSinceMs ?? Infinity) <= HANG_MS) return { writeError }
    return { writeError, readError: 'reads from the disk of Kubo hang; check the disk, and restart Kubo' }
  }

  #examine({ command, query, error, elapsedMs }: FailedCall): void {
    if (command === 'block/get' && elapsedMs > SUSPECT_READ_MS) void this.#testRead(String(query['arg']))

    // Kubo stores each block that it fetches.
    const mayFetch = command === 'block/get' && query['offline'] !== true
    if (!mayFetch && !WRITING_COMMANDS.has(command)) return

    const hasLostFetch = query['offline'] !== true && IS_FETCH_ERROR.test(messageOf(error))
    // Kubo may close the connection before it has read the whole upload. Then its error is lost.
    const isCutOff = command === 'dag/import' && isConnectionError(error)
    if (hasLostFetch || isCutOff || explainWrite(error) !== undefined) this.#writes.suspect()
  }

  /** An offline read of a missing block ends at once. */
  async #testRead(cid: string): Promise<void> {
    if (this.#readingSinceMs !== undefined) return

    this.#readingSinceMs = performance.now()
    const call = { query: { arg: cid, offline: true }, worksSilently: true }
    await Array.fromAsync(this.#rpc.bytes('block/get', call)).catch(() => {})
    this.#readingSinceMs = undefined
  }

  /**
   * Also pins the block, because Kubo has another database for pins. It leaves the block to the garbage collection,
   * because `block/rm` reads all pinned DAGs.
   */
  async #testWrite(): Promise<string | undefined> {
    this.#testBlock ??= randomBytes(TEST_WRITE_BYTES)
    const boundary = randomUUID()
    const files = Readable.from([{ path: 'block', content: [this.#testBlock] }])
    const body = { contentType: `multipart/form-data; boundary=${boundary}`, bytes: encodeUpload(files, boundary) }

    try {
      const call = { query: { pin: true, offline: true }, body, worksSilently: true }
      const { Key } = await this.#rpc.value<{ readonly Key: string }>('block/put', call)
      await this.#rpc.value('pin/rm', { query: { arg: Key }, worksSilently: true })
    } catch (err) {
      const reason = explainWrite(err)
      if (reason === undefined) throw err
      return reason
    }

    this.#testBlock = undefined
    return undefined
  }
}

/** Undefined if the error says nothing against the disk. */
function explainWrite(err: unknown): string | undefined {
  if (err instanceof NoSpaceError) return 'the disk of Kubo is full; free some space there'

  const reason = err instanceof KuboError ? IS_WRITE_ERROR.exec(err.message)?.[0] : undefined
  return reason && `the disk of Kubo refuses writes (${reason}); check the disk, and restart Kubo`
}
