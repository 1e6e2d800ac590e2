/**
 * Cuts a file where its content says so (Rabin fingerprints), at the same offsets as Kubo.
 *
 * The last 16 bytes are read as a polynomial over GF(2). A block ends where the lowest bits of its remainder are zero.
 * Each polynomial has up to 61 bits, which are kept in two numbers of 32 bits: `high` and `low`.
 */

/** The polynomial of Kubo: `IpfsRabinPoly` in `chunker/rabin.go` of boxo. */
const POLYNOMIAL = 17_437_180_132_763_653n
const DEGREE = 53n
const WINDOW_BYTES = 16
/** The position of the 8 highest bits of a remainder in `high`. */
const INDEX_SHIFT = Number(DEGREE) - 8 - 32

interface Table {
  readonly high: Int32Array
  readonly low: Int32Array
}

/** What a byte adds to the remainder until it leaves the window. */
const LEAVING = tableOf((byte) => remainderOf(byte << BigInt(8 * (WINDOW_BYTES - 1))))
/** Removes the bits above the degree of the polynomial. */
const REDUCTION = tableOf((byte) => remainderOf(byte << DEGREE) | (byte << DEGREE))

/**
 * The length of the next chunk.
 *
 * @param bytes - as many as a chunk can have, or the rest of the file.
 */
export function rabinCut(bytes: Uint8Array, min: number, average: number): number {
  const mask = 2 ** Math.floor(Math.log2(average)) - 1
  // Kubo begins each chunk with a byte 1 in the window.
  const window = new Uint8Array(WINDOW_BYTES)
  window[(min - 1) & (WINDOW_BYTES - 1)] = 1
  let high = 0
  let low = 1

  for (let at = min - WINDOW_BYTES; at < bytes.length; at += 1) {
    const byte = bytes[at] as number
    const position = at & (WINDOW_BYTES - 1)
    const leaving = window[position] as number
    window[position] = byte
    high ^= LEAVING.high[leaving] as number
    low ^= LEAVING.low[leaving] as number
    const index = high >>> INDEX_SHIFT
    high = ((high << 8) | (low >>> 24)) ^ (REDUCTION.high[index] as number)
    low = ((low << 8) | byte) ^ (REDUCTION.low[index] as number)
    if (at + 1 >= min && (low & mask) === 0) return at + 1
  }
  return bytes.length
}

function tableOf(valueOf: (byte: bigint) => bigint): Table {
  const values = Array.from({ length: 256 }, (_, byte) => valueOf(BigInt(byte)))
  return {
    high: Int32Array.from(values, (value) => Number(BigInt.asIntN(32, value >> 32n))),
    low: Int32Array.from(values, (value) => Number(BigInt.asIntN(32, value))),
  }
}

function remainderOf(value: bigint): bigint {
  let rest = value
  for (let bits = rest.toString(2).length; rest >> DEGREE !== 0n; bits = rest.toString(2).length) {
    rest ^= POLYNOMIAL << BigInt(bits - 1 - Number(DEGREE))
  }
  return rest
}
