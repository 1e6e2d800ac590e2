import { ADDITIONS, type pinset as pb } from '../generated/messages.js'
import { Reader } from '../generated/runtime.js'

const LENGTH_DELIMITED = 2

/**
 * The oldest `FORMAT_VERSION` that knows every field and every enum value in an encoded message. It follows from the
 * records in the folder `formats`. A field with its default value is not encoded, so it needs no version.
 */
export function neededVersion(message: keyof typeof pb, bytes: Uint8Array, additions = ADDITIONS): number {
  const fields = additions[message]
  if (fields === undefined) return 1

  const reader = Reader.create(bytes)
  let needed = 1
  while (reader.pos < reader.len) {
    const tag = reader.uint32()
    const { version = 1, type = '' } = fields[tag >>> 3] ?? {}
    needed = Math.max(needed, version, readContentVersion(reader, tag & 7, type, additions))
  }
  return needed
}

/** Like `neededVersion`, for the command of an extension. A new extension needs the version that has added it. */
export function neededExtensionVersion(name: string, bytes: Uint8Array, additions = ADDITIONS): number {
  const { version = 1, type = '' } = additions[`extension:${name}`]?.[1] ?? {}
  return Math.max(version, neededVersion(type as keyof typeof pb, bytes, additions))
}

/** Reads the value of one field, and returns the version that this value needs. */
function readContentVersion(reader: Reader, wireType: number, type: string, additions: typeof ADDITIONS): number {
  const parts = additions[type]
  if (parts === undefined) {
    reader.skipType(wireType)
    return 1
  }

  const isMessage = Object.values(parts)[0]?.type !== undefined
  if (isMessage) return neededVersion(type as keyof typeof pb, reader.bytes(), additions)
  if (wireType !== LENGTH_DELIMITED) return parts[reader.int32()]?.version ?? 1

  const packed = Reader.create(reader.bytes())
  let needed = 1
  while (packed.pos < packed.len) needed = Math.max(needed, parts[packed.int32()]?.version ?? 1)
  return needed
}
