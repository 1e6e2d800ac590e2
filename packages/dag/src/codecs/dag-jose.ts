/**
 * Signed and encrypted blocks. A block is dag-cbor with binary fields. Its decoded form has these fields as texts in
 * base64url, and a signature also has its payload as the field `link`.
 *
 * @see https://ipld.io/specs/codecs/dag-jose/spec/
 */
import { cidFromBytes } from '@pinset/model'
import { base64url } from 'multiformats/bases/base64'

import { dagCbor } from './ipld-codecs.ts'

type Fields = Readonly<Record<string, unknown>>

const BINARY_FIELDS = new Set(['aad', 'ciphertext', 'encrypted_key', 'iv', 'payload', 'protected', 'signature', 'tag'])
const LIST_FIELDS = new Set(['recipients', 'signatures'])

export const dagJose = {
  name: 'dag-jose',
  code: 0x85,

  encode(value: unknown): Uint8Array {
    const { link: _link, ...fields } = value as Fields
    if (!('signatures' in fields || 'ciphertext' in fields) || 'header' in fields || 'encrypted_key' in fields) {
      throw new TypeError('use the general form of JOSE, with a list of `signatures` or `recipients`')
    }
    return dagCbor.encode(
      mapBinary(fields, (field) => (typeof field === 'string' ? base64url.baseDecode(field) : field)),
    )
  },

  decode(bytes: Uint8Array): unknown {
    const fields = dagCbor.decode(bytes) as Fields
    const decoded = mapBinary(fields, (field) => (field instanceof Uint8Array ? base64url.baseEncode(field) : field))

    const { payload, link } = fields
    if (payload === undefined || link !== undefined) return decoded
    if (!(payload instanceof Uint8Array)) throw new TypeError('the payload is not bytes')
    return { link: cidFromBytes(payload), ...decoded }
  },
} as const

function mapBinary(fields: Fields, convert: (field: unknown) => unknown): Fields {
  const convertField = (name: string, field: unknown): unknown => {
    if (BINARY_FIELDS.has(name)) return convert(field)
    const isList = LIST_FIELDS.has(name) && Array.isArray(field)
    return isList ? field.map((each: Fields) => mapBinary(each, convert)) : field
  }
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, convertField(name, field)]))
}
