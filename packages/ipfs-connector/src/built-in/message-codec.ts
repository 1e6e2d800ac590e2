/**
 * Turns messages into JSON, and back. CIDs, errors and `Infinity` become objects with a key that begins with `$`.
 * `undefined` becomes null.
 *
 * A CID travels as its bytes, because the text of a CID of version 0 takes longer to write than the rest of a pin.
 */
import { IpfsError, isErrorCode, tryErrorOfCode } from '@pinset/interface'
import { cidFromBytes, createNoSpaceError } from '@pinset/model'
import { CID } from 'multiformats/cid'

type Fields = Record<string, unknown>

export function messageToJson(message: object): string {
  return JSON.stringify(pack(message))
}

/**
 * Returns the message with its CIDs and errors. Does not check its fields.
 *
 * @throws {Error} when the text is not JSON, or has a malformed CID.
 */
export function jsonToMessage(text: string): unknown {
  return unpack(JSON.parse(text))
}

function pack(value: unknown): unknown {
  if (value === Infinity) return { $infinity: true }
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(pack)
  if (value instanceof CID) {
    const { buffer, byteOffset, byteLength } = (value as CID).bytes
    return { $cid: Buffer.from(buffer, byteOffset, byteLength).toString('base64') }
  }
  if (value instanceof Error) {
    const { code, message } = toTypedError(value)
    return { $error: code, message }
  }

  const packed: Fields = {}
  for (const key in value) packed[key] = pack((value as Fields)[key])
  return packed
}

function unpack(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value ?? undefined
  if (Array.isArray(value)) return value.map(unpack)
  const fields = value as Fields

  // A CID may live for long, and must not keep the shared memory of small buffers alive.
  if ('$cid' in fields) return cidFromBytes(Buffer.from(fields['$cid'] as string, 'base64'))
  if ('$error' in fields) return tryErrorOfCode(fields['$error'] as string, fields['message'] as string)
  if ('$infinity' in fields) return Infinity
  for (const key in fields) fields[key] = unpack(fields[key])
  return fields
}

/** Errors of the system and of libraries get one of Pinset's codes. */
function toTypedError({ code, message }: NodeJS.ErrnoException): { readonly code: string; readonly message: string } {
  if (isErrorCode(code)) return { code, message }
  if (code === 'ENOSPC' || code === 'EDQUOT') return createNoSpaceError()
  return new IpfsError(`The IPFS node says: ${message}`)
}
