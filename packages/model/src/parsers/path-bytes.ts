/**
 * File names are bytes, and need not be UTF-8. In a string, each byte that is not part of a valid character is one lone
 * surrogate from U+DC80 to U+DCFF, as in https://peps.python.org/pep-0383/. So no name is lost, and usual names are
 * usual strings.
 */
const ESCAPE = 0xdc00
const ESCAPED = /([\udc80-\udcff])/u
const decoder = new TextDecoder('utf-8', { ignoreBOM: true })
const encoder = new TextEncoder()

/** The string for the bytes of a path. `pathToBytes` returns the same bytes. */
export function pathFromBytes(bytes: Uint8Array): string {
  const text = decoder.decode(bytes)
  if (!text.includes('\ufffd')) return text

  let path = ''
  for (let at = 0; at < bytes.length;) {
    const [character = ''] = decoder.decode(bytes.subarray(at, at + 4))
    const encoded = encoder.encode(character)
    const isValid = encoded.every((byte, index) => byte === bytes[at + index])
    path += isValid ? character : String.fromCharCode(ESCAPE + (bytes[at] as number))
    at += isValid ? encoded.length : 1
  }
  return path
}

/** The bytes of a path: UTF-8, except for the bytes that `pathFromBytes` has escaped. */
export function pathToBytes(path: string): Uint8Array {
  if (!ESCAPED.test(path)) return encoder.encode(path)

  const pieces = path.split(ESCAPED)
  return Uint8Array.from(
    pieces.flatMap((piece, at) => (at % 2 === 0 ? [...encoder.encode(piece)] : piece.charCodeAt(0) - ESCAPE)),
  )
}
