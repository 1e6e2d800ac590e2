/** Tells shards from other pins. */
import { type PinRecord, SHARD_OWNER } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import { parseCid } from './parsers/cid.ts'

/** Whether this pin exists only as a part of other pins, so that people do not see it. */
export function isShard({ requests }: Pick<PinRecord, 'requests'>): boolean {
  return requests.length > 0 && requests.every(({ owner }) => owner === SHARD_OWNER)
}

/** The pins that have this pin as a shard. */
export function rootsOfShard({ requests }: Pick<PinRecord, 'requests'>): readonly CID[] {
  return requests.flatMap(({ owner, name }) => (owner === SHARD_OWNER ? parseCid(name) : []))
}
