/**
 * Corrects how some 64-bit numbers are written. Without this, a UnixFS file can have a wrong size, and cannot be read.
 *
 * Patches the writer of protons-runtime 7.1.2, which ipfs-unixfs uses. Version 8 has the same bug.
 */
import { type Codec, encodeMessage, type Writer } from 'protons-runtime'

const MAX_SAFE = BigInt(Number.MAX_SAFE_INTEGER)

const correctWriter: Pick<Codec<object>, 'encode'> = {
  encode(_message, writer) {
    const methods = Object.getPrototypeOf(writer) as Writer
    const write = Reflect.get(methods, 'uint64')
    methods.uint64 = function (value) {
      return value >= 0n && value <= MAX_SAFE ? this.uint64Number(Number(value)) : write.call(this, value)
    }
  },
}

/** Call this before the first UnixFS node is encoded. It changes the library for the whole process. */
export function correctProtobufNumbers(): void {
  encodeMessage({}, correctWriter)
}
