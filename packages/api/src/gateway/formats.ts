/**
 * The formats that a client can ask for.
 *
 * @see https://specs.ipfs.tech/http-gateways/path-gateway/#accept-request-header
 */
import { CAR_TYPE } from '@pinset/interface'

/** The media type for each value of the option `format`. */
export const FORMAT_TYPES = {
  raw: 'application/vnd.ipld.raw',
  car: CAR_TYPE,
  tar: 'application/x-tar',
  json: 'application/json',
  cbor: 'application/cbor',
  'dag-json': 'application/vnd.ipld.dag-json',
  'dag-cbor': 'application/vnd.ipld.dag-cbor',
} as const

export type Format = keyof typeof FORMAT_TYPES

/** The formats in which a block of each codec can be sent unchanged. The first one is the default. */
export const CODEC_FORMATS: ReadonlyMap<number, readonly [Format, ...Format[]]> = new Map([
  [0x02_00, ['json']],
  [0x51, ['cbor']],
  [0x01_29, ['dag-json', 'json']],
  [0x71, ['dag-cbor', 'cbor']],
])

const FORMAT_OF_TYPE = new Map(Object.entries(FORMAT_TYPES).map(([name, type]) => [type as string, name as Format]))

/**
 * Returns the format that the client asks for, if any. The option `format` wins over the header `Accept`, because
 * people copy addresses. An unknown value may belong to a web page, so it is ignored.
 */
export function formatOf(query: URLSearchParams, accept = ''): Format | undefined {
  const named = query.get('format') ?? ''
  if (Object.hasOwn(FORMAT_TYPES, named)) return named as Format
  if (!accept.includes('application/')) return undefined

  return mediaRangesOf(accept)
    .map(({ type }) => FORMAT_OF_TYPE.get(type))
    .find((format) => format !== undefined)
}

/**
 * The types in the header `Accept` in lower case, the preferred type first. Types with `q=0` are left out (RFC 9110,
 * section 12.5.1).
 */
export function mediaRangesOf(accept: string): { readonly type: string; readonly parameters: URLSearchParams }[] {
  const ranges = accept.toLowerCase().replaceAll(/[\s"]/gu, '').split(',')
  return ranges
    .map((range) => {
      const [type = '', ...rest] = range.split(';')
      const parameters = new URLSearchParams(rest.join('&'))
      return { type, parameters, weight: Number(parameters.get('q') ?? 1) }
    })
    .filter(({ weight }) => weight > 0)
    .toSorted((a, b) => b.weight - a.weight)
}
