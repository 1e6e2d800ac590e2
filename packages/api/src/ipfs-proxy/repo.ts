/** The commands `repo/stat` and `repo/gc` for all IPFS nodes of the cluster. */
import type { Cluster, PeerInfo } from '@pinset/interface'

import type { Handlers } from '../endpoint.ts'
import type { REPO_COMMANDS } from './commands.ts'

export const REPO_HANDLERS: Handlers<typeof REPO_COMMANDS> = {
  async repoStat({ query, signal }, { cluster }) {
    const peers: PeerInfo[] = []
    for await (const peer of cluster.peers({ signal })) peers.push(peer)
    const storages = peers.flatMap(({ storage }) => storage ?? [])
    const usedBytes = storages.reduce((sum, storage) => sum + storage.usedBytes, 0)
    const freeBytes = storages.reduce((sum, storage) => sum + storage.freeBytes, 0)
    // Kubo has fields for one repository. So the path tells whose sizes these are.
    const RepoPath = query['size-only'] === true ? '' : `${storages.length} of ${peers.length} peers`
    return {
      kind: 'json',
      value: { RepoSize: usedBytes, StorageMax: usedBytes + freeBytes, NumObjects: 0, RepoPath, Version: '' },
    }
  },

  repoGc({ query, signal }, { cluster }) {
    const isSilent = query.silent === true
    return {
      kind: 'lines',
      headers: { 'x-chunked-output': '1' },
      emptyStatus: 200,
      heartbeat: true,
      items: deleted(cluster, isSilent, signal),
    }
  },
}

/** At most 1000 CIDs for each peer, see `PeerGarbage`. */
async function* deleted(cluster: Cluster, isSilent: boolean, signal: AbortSignal): AsyncGenerator {
  for (const { cids, peerName, error } of await cluster.collectGarbage({ signal })) {
    if (error !== '') yield { Error: `${peerName}: ${error}` }
    if (!isSilent) for (const cid of cids) yield { Key: { '/': cid.toString() } }
  }
}
