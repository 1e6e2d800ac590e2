import type { ClusterPins, Consensus, Member, Rpc } from '@pinset/interface'
import { askMembers, MAX_CIDS_PER_REQUEST } from '@pinset/members'
import { cidKey, shardsOf, splitList } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { RETRY } from '../calls.ts'

/** See `ClusterPins.retry`. A sharded pin has a copy if each of its shards has one. */
export async function retryPins(
  { consensus, rpc }: { readonly consensus: Consensus; readonly rpc: Rpc },
  members: readonly Member[],
  pins: readonly CID[],
  { dryRun = false, shards: namesShards = false, signal }: Parameters<ClusterPins['retry']>[1] = {},
): Promise<readonly CID[]> {
  const askPage = async (cids: readonly CID[]): Promise<readonly CID[]> => {
    const responses = await askMembers(rpc, members, RETRY, { cids, dryRun }, { signal })
    return cids.filter((_, at) => !responses.some(({ response }) => response?.[at]))
  }
  const findLacking = async (cids: readonly CID[]): Promise<readonly CID[]> =>
    (await Promise.all(splitList(cids, MAX_CIDS_PER_REQUEST).map(askPage))).flat()
  if (!consensus.hasShards()) return await findLacking(pins)

  const { records } = await consensus.find(pins, { signal })
  const whole = pins.filter((_, at) => records[at]?.pin.placement.kind !== 'shards')
  const lackingWhole = new Set((await findLacking(whole)).map(cidKey))

  const lacking: CID[] = []
  for (const [at, cid] of pins.entries()) {
    const shards = await findLacking(shardsOf(records[at]?.pin) ?? [])
    if (shards.length > 0 || lackingWhole.has(cidKey(cid))) lacking.push(cid, ...(namesShards ? shards : []))
  }
  return lacking
}
