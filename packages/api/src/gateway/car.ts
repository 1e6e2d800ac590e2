/** CAR responses of the trustless gateway: https://specs.ipfs.tech/http-gateways/trustless-gateway/. */
import type { GetBlock } from '@pinset/dag'
import { CAR_TYPE, InvalidRequestError } from '@pinset/interface'
import { type CarSelection, type WalkedPath, walkPath, writeCar } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'
import { hash } from 'node:crypto'

import { mediaRangesOf } from './formats.ts'

/** The parameters of the media type, and their values. Depth first is also a valid unknown order. */
const VARIANTS = { version: ['1'], order: ['dfs', 'unk'], dups: ['n', 'y'] } as const
const SCOPES = ['block', 'entity', 'all'] as const

export interface CarRequest {
  readonly root: CID
  /** The decoded segments of the path. */
  readonly names: readonly string[]
  readonly search: URLSearchParams
  /** The header `Accept`. */
  readonly accept: string
}

export interface CarResponse extends Pick<CarSelection, 'target'> {
  readonly headers: { readonly 'content-type': string; readonly 'accept-ranges': string; readonly etag: string }
  /** Undefined if the path exists. Otherwise its first name that does not exist. */
  readonly missingName: string | undefined
  /** For `X-Ipfs-Roots`: the root, and the block of each name. As in Kubo, only the root if the path does not exist. */
  readonly cids: readonly CID[]
  /** The parameters that the header `Accept` has chosen, as options of a query, such as `car-dups=y`. */
  readonly accepted: [name: string, value: string][]
  /** Throws if the archive cannot be completed. Then the caller must close the connection. */
  readonly chunks: AsyncIterable<Uint8Array>
}

/**
 * Resolves the path. Reads the other blocks only as fast as the caller takes the chunks. For a path that does not
 * exist, the archive has the blocks that prove this.
 *
 * @throws {InvalidRequestError} when a parameter has an unknown value.
 */
export async function carResponse(request: CarRequest, getBlock: GetBlock): Promise<CarResponse> {
  const { root, names, search } = request
  const range = rangeOf(search.get('entity-bytes'))
  const scope = choice('dag-scope', search.get('dag-scope') ?? (range === undefined ? 'all' : 'entity'), SCOPES)
  const { order, dups, accepted } = variantOf(request)

  const { proof, kind, cid, cids } = await provePath(getBlock, request)
  const isMissing = kind === 'missing'
  const selection = { path: proof, target: isMissing ? undefined : cid, scope, range, hasDuplicates: dups === 'y' }
  const variant = hash('sha256', JSON.stringify([names, scope, range, order, dups])).slice(0, 16)
  return {
    headers: {
      'content-type': `${CAR_TYPE}; version=1; order=${order}; dups=${dups}`,
      'accept-ranges': 'none',
      // Weak, because the specification does not fix the bytes of an archive.
      etag: `W/"${root.toString()}.car.${variant}"`,
    },
    missingName: isMissing ? names[cids.length - 1] : undefined,
    cids: isMissing ? [root] : cids,
    accepted,
    target: selection.target,
    chunks: writeCar(getBlock, selection),
  }
}

/** Walks the path. `proof` lists the blocks that the walk has read. */
async function provePath(getBlock: GetBlock, { root, names }: CarRequest): Promise<WalkedPath & { proof: CID[] }> {
  const proof: CID[] = []
  const record: GetBlock = (cid) => {
    if (proof.at(-1)?.equals(cid) !== true) proof.push(cid)
    return getBlock(cid)
  }
  return { ...(await walkPath(record, root, names)), proof }
}

/**
 * The query wins over the header. Of several CAR types in the header, the supported type with the highest quality wins.
 */
function variantOf({ search, accept }: CarRequest): Pick<CarResponse, 'accepted'> & Record<'order' | 'dups', string> {
  const offers = mediaRangesOf(accept).flatMap(({ type, parameters }) => (type === CAR_TYPE ? [parameters] : []))
  const read = (offer: URLSearchParams | undefined, name: keyof typeof VARIANTS): string =>
    choice(name, search.get(`car-${name}`) || offer?.get(name) || VARIANTS[name][0], VARIANTS[name])

  for (let at = 0; ; at += 1) {
    try {
      read(offers[at], 'version')
      const accepted = [...(offers[at] ?? [])]
        .filter(([name]) => Object.hasOwn(VARIANTS, name) && !search.has(`car-${name}`))
        .map(([name, value]): [string, string] => [`car-${name}`, value])
      return { order: read(offers[at], 'order'), dups: read(offers[at], 'dups'), accepted }
    } catch (err) {
      if (at + 1 >= offers.length) throw err
    }
  }
}

function choice<Value extends string>(name: string, text: string, values: readonly Value[]): Value {
  const value = values.find((each) => each === text)
  if (value !== undefined) return value
  throw new InvalidRequestError(
    `unsupported ${name} of a CAR file: ${JSON.stringify(text)}; use ${values.join(' or ')}`,
  )
}

function rangeOf(text: string | null): CarSelection['range'] {
  if (text === null) return undefined

  const [, first, last] = /^(-?\d+):(-?\d+|\*)$/u.exec(text) ?? []
  const from = Number(first)
  const to = last === '*' ? -1 : Number(last)
  // With different signs, the order depends on the size of the file.
  const hasDifferentSigns = from < 0 !== to < 0
  if (first !== undefined && (from <= to || hasDifferentSigns)) return { from, to }

  throw new InvalidRequestError(
    `invalid entity-bytes: ${JSON.stringify(text)}; give the first and the last byte, such as 0:1023, 1024:* or -1024:*`,
  )
}
