import { RangeReader } from '../../../packages/ipfs-connector/src/built-in/range-reader.ts'
import type { InProcessPeer } from './in-process-peer.ts'

/** Counts the bytes that the peers of this process read from their packs. */
export class PackReads implements Disposable {
  readonly #bytesByPath = new Map<string, number>()
  readonly #read = Reflect.get(RangeReader.prototype, 'read')

  /** @param slowDown - each read waits for this function. */
  constructor(slowDown?: (bytes: number) => Promise<void>) {
    const [read, bytesByPath] = [this.#read, this.#bytesByPath]
    RangeReader.prototype.read = async function (range, into) {
      await slowDown?.(range.length)
      bytesByPath.set(range.path, (bytesByPath.get(range.path) ?? 0) + range.length)
      return await read.call(this, range, into)
    }
  }

  bytesOf(...peers: readonly InProcessPeer[]): number {
    const own = [...this.#bytesByPath].filter(([path]) => peers.some(({ directory }) => path.startsWith(directory)))
    return own.reduce((sum, [, bytes]) => sum + bytes, 0)
  }

  [Symbol.dispose](): void {
    RangeReader.prototype.read = this.#read
  }
}
