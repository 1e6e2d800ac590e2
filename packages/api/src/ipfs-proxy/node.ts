/**
 * The commands `repo/stat` and `repo/gc` for all IPFS nodes of the cluster, and `id` and `version` if there is no Kubo
 * to answer them.
 */
import { type Cluster, InvalidRequestError, IpfsError, NO_ERROR } from '@pinset/interface'
import { parseMultihash, sumBy } from '@pinset/model'

import { json } from '../endpoint.ts'
import { KUBO_VERSION } from './commands.ts'
import { type CommandHandlers, readSearch, valuesResponse } from './options.ts'

export const NODE_HANDLERS: CommandHandlers<'id' | 'version' | 'repo/stat' | 'repo/gc'> = {
  async id(call) {
    if ((call.query.peeridBase ?? 'b58mh') !== 'b58mh') {
      throw new InvalidRequestError('option peerid-base is not supported, except for b58mh')
    }
    if (readSearch(call).has('arg')) {
      throw new InvalidRequestError('the proxy tells only the id of its own IPFS node; leave out the argument')
    }

    const { ipfs, ipfsError, version } = await call.cluster.id({ signal: call.signal })
    if (ipfs === null) throw new IpfsError(ipfsError)

    // The id of a node with an Ed25519 key contains this key.
    const PublicKey = Buffer.from(parseMultihash(ipfs.id).digest).toString('base64')
    const AgentVersion = `pinset-ipfs-node/${version}`
    return json({ ID: ipfs.id, PublicKey, Addresses: ipfs.addresses, AgentVersion, Protocols: [] })
  },

  version({ cluster }) {
    const System = `${process.arch}/${process.platform}`
    // Clients compare the version with releases of Kubo, and some refuse a low number.
    return json({ Version: `${KUBO_VERSION}-pinset`, Commit: cluster.version(), Repo: '1', System, Golang: '' })
  },

  async 'repo/stat'({ cluster, query, signal }) {
    const peers = await Array.fromAsync(cluster.peers({ signal }))
    const storages = peers.flatMap(({ storage }) => storage ?? [])
    const usedBytes = sumBy(storages, (storage) => storage.usedBytes)
    const freeBytes = sumBy(storages, (storage) => storage.freeBytes)

    // Kubo has fields for one repository. So the path tells whose sizes these are.
    const RepoPath = query.sizeOnly === true ? '' : `${storages.length} of ${peers.length} peers`
    return json({ RepoSize: usedBytes, StorageMax: usedBytes + freeBytes, NumObjects: 0, RepoPath, Version: '' })
  },

  'repo/gc': ({ cluster, query, signal }) =>
    valuesResponse(collectGarbage(cluster, query.silent === true, signal), { heartbeat: true }),
}

/** At most 1000 CIDs for each peer, see `PeerGarbage`. */
async function* collectGarbage(cluster: Cluster, isSilent: boolean, signal: AbortSignal): AsyncGenerator {
  for (const { cids, peerName, error } of await cluster.collectGarbage({ signal })) {
    if (error !== NO_ERROR) yield { Error: `${peerName}: ${error}` }
    if (!isSilent) {
      for (const cid of cids) yield { Key: { '/': cid.toString() } }
    }
  }
}
