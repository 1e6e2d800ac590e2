import { cidText } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { createWriteStream } from 'node:fs'
import { pipeline } from 'node:stream/promises'

import { cidOfNumber } from './pins.ts'

const PINS_IN_CHUNK = 1000
const toText = (cid: CID | string): string => (typeof cid === 'string' ? cid : cidText(cid))

/** Writes a list as IPFS Cluster does, in no order. */
export async function writeList(
  path: string,
  pins: number,
  cidOf: (number: number) => CID | string = cidOfNumber,
  from = 0,
): Promise<void> {
  const options = {
    replication_factor_min: -1,
    replication_factor_max: -1,
    mode: 'recursive',
    shard_size: 0,
    user_allocations: null,
    expire_at: '0001-01-01T00:00:00Z',
    metadata: null,
  }
  const rest = { type: 'pin', allocations: [], max_depth: -1, reference: null, timestamp: '2026-01-01T00:00:00Z' }
  const lines = function* (): Generator<string> {
    for (let first = from; first < from + pins; first += PINS_IN_CHUNK) {
      let chunk = ''
      for (let n = first; n < Math.min(first + PINS_IN_CHUNK, from + pins); n++) {
        chunk += `${JSON.stringify({ ...options, name: `photo-${n}.jpg`, cid: toText(cidOf(n)), ...rest })}\n`
      }
      yield chunk
    }
  }
  await pipeline(lines(), createWriteStream(path))
}
