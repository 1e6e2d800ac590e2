/**
 * Finds out whether the content of a CID is public. Only the members that hold a public folder know what it contains.
 */
import type { ExtensionHost } from '@pinset/consensus/internal'
import { type ClusterVisibility, type Consensus, NO_ERROR, type PeerId, type Rpc } from '@pinset/interface'
import { askMembers } from '@pinset/members'
import { bothVersionsOf, listPublicRoots, nameOf, visibilityOf } from '@pinset/model'
import { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'

import { readDenylist } from '../deny/deny-table.ts'
import { PUBLIC_PARENT } from '../serving/calls.ts'

interface VisibilityComponents {
  readonly consensus: Pick<Consensus & ExtensionHost, 'all' | 'find' | 'peers' | 'status'>
  readonly rpc: Pick<Rpc, 'call'>
}

export function clusterVisibility({ consensus, rpc }: VisibilityComponents, self: PeerId): ClusterVisibility {
  return {
    async visibility(cid, options = {}) {
      const firstPublic = async (cids: readonly CID[]): Promise<CID | undefined> => {
        const { records } = await consensus.find(cids, options)
        const found = records.find((record) => record !== undefined && visibilityOf(record.pin) === 'public')
        // People know only the root of a shard.
        return found && (listPublicRoots(found, readDenylist(consensus))[0] ?? listPublicRoots(found)[0])
      }

      const same = await firstPublic([...bothVersionsOf(cid), CID.createV1(raw.code, cid.multihash)])
      if (same !== undefined) return { visibility: 'public', reason: 'pin', publicPin: same }

      const reachable = consensus.status().members.flatMap((each) => (each.reachable ? each.peerId : []))
      const members = consensus.peers().membership.members.filter(({ peerId }) => [self, ...reachable].includes(peerId))
      const responses = await askMembers(rpc, members, PUBLIC_PARENT, cid, options)
      // A member may be behind, so the pinset of this peer decides.
      const parent = await firstPublic(responses.flatMap(({ response }) => response ?? []))
      if (parent !== undefined) return { visibility: 'public', reason: 'parent', publicPin: parent }

      const checked = new Set(responses.flatMap(({ peerId, error }) => (error === NO_ERROR ? peerId : [])))
      const unchecked = consensus.peers().membership.members.filter(({ peerId }) => !checked.has(peerId))
      return { visibility: 'private', ...(unchecked.length > 0 && { uncheckedPeers: unchecked.map(nameOf) }) }
    },
  }
}
