/** The media type of a file, for browsers. */
import { attempt, sampleToText } from '@pinset/model'
import { lookup } from 'mrmime'

/** The type of a file is found from its first bytes. */
export const SAMPLE_BYTES = 4100

/** The type by the extension of the name. Undefined for a missing or unknown extension. */
export function typeOfName(name: string): string | undefined {
  const type: unknown = name.includes('.') ? lookup(name) : undefined
  if (typeof type !== 'string') return undefined // the library returns a function for `a.constructor`
  return type.startsWith('text/') ? `${type}; charset=utf-8` : type
}

/** Guesses the media type from the first `SAMPLE_BYTES` of a file. */
export async function typeOfContent(bytes: Uint8Array): Promise<string> {
  const { fileTypeFromBuffer } = await import('file-type') // loading takes 70 ms, and few requests need this
  const binary = await fileTypeFromBuffer(bytes)
  if (binary !== undefined) return binary.mime

  const text = sampleToText(bytes)
  if (text === null) return 'application/octet-stream'
  if (/^\s*<(?:!doctype html|html)\b/iu.test(text)) return 'text/html; charset=utf-8'
  return isJson(text, bytes.length < SAMPLE_BYTES) ? 'application/json' : 'text/plain; charset=utf-8'
}

function isJson(text: string, isWhole: boolean): boolean {
  if (!isWhole) return /^[\s[]*\{\s*"[^"\n]*"\s*:/u.test(text)
  return /^\s*[[{]/u.test(text) && attempt((): unknown => JSON.parse(text)) !== undefined
}
