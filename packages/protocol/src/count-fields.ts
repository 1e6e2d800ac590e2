import { Reader } from '../generated/runtime.js'

const LENGTH_DELIMITED = 2

/**
 * Counts the fields of an encoded message without decoding it. Each item of a list of messages counts. Decoding makes
 * an object for each item, so check this number first if the message is large and its sender is not trusted.
 *
 * @param nested - the number of a field with a message, whose fields count too.
 * @throws {Error} when the bytes are no protobuf message.
 */
export function countFields(bytes: Uint8Array, nested?: number): number {
  const reader = Reader.create(bytes)
  let count = 0
  while (reader.pos < reader.len) {
    const tag = reader.uint32()
    const number = tag >>> 3
    const wireType = tag & 7

    count += 1
    if (number === nested && wireType === LENGTH_DELIMITED) count += countFields(reader.bytes())
    else reader.skipType(wireType)
  }
  return count
}
