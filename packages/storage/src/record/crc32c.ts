import crc from 'crc-32/crc32c.js'

/**
 * CRC-32C, the checksum that LevelDB uses, as an unsigned number. `crc32` of Node.js is another checksum.
 *
 * It covers the bytes from `start` to before `end`. `previous` is the checksum of the bytes before them.
 */
export function crc32c(bytes: Uint8Array, previous = 0, start = 0, end = bytes.length): number {
  return crc.buf(start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end), previous) >>> 0
}
