/** Corrects protons-runtime 7 and 8, which write some 64-bit numbers wrongly. Without this, a file can have a wrong size, and cannot be read. */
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

export function correctProtobufNumbers(): void {
  encodeMessage({}, correctWriter)
}
