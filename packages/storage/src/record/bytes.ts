/** Numbers in bytes, and comparisons of bytes. */

export const EMPTY = new Uint8Array(0)

const HIGH = 2 ** 32

/** The same bytes as a plain `Uint8Array`. The `slice` of a Buffer does not copy, which other code does not expect. */
export function plain(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

/** Big endian. `value` is a safe integer ≥ 0. */
export function writeUint64(target: Uint8Array, offset: number, value: number): void {
  writeUint32(target, offset, Math.floor(value / HIGH))
  writeUint32(target, offset + 4, value % HIGH)
}

/** The result may not be a safe integer. */
export function readUint64(source: Uint8Array, offset: number): number {
  return readUint32(source, offset) * HIGH + readUint32(source, offset + 4)
}

export function writeUint32(target: Uint8Array, offset: number, value: number): void {
  target[offset] = value >>> 24
  target[offset + 1] = value >>> 16
  target[offset + 2] = value >>> 8
  target[offset + 3] = value
}

export function readUint32(source: Uint8Array, offset: number): number {
  return (
    byteAt(source, offset) * 2 ** 24 +
    (byteAt(source, offset + 1) << 16) +
    (byteAt(source, offset + 2) << 8) +
    byteAt(source, offset + 3)
  )
}

function byteAt(source: Uint8Array, offset: number): number {
  return source[offset] ?? 0
}

export function bytesEqual(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0
}

/** Latin-1 text has the same order as its bytes. */
export function toText({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString('latin1')
}

export function toHex(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('hex')
}
