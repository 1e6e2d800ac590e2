/** The commands `id` and `version`, if there is no Kubo to answer them. */
import { InvalidRequestError, IpfsError } from '@pinset/interface'
import { base58btc } from 'multiformats/bases/base58'
import * as Digest from 'multiformats/hashes/digest'

import type { Handlers } from '../endpoint.ts'
import type { IDENTITY_COMMANDS } from './commands.ts'
import { searchOf } from './options.ts'

export const IDENTITY_HANDLERS: Handlers<typeof IDENTITY_COMMANDS> = {
  async id(call, { cluster }) {
    if ((call.query['peerid-base'] ?? 'b58mh') !== 'b58mh')
      throw new InvalidRequestError('option peerid-base is not supported, except for b58mh')
    if (searchOf(call).has('arg'))
      throw new InvalidRequestError('the proxy tells only the id of its own IPFS node; leave out the argument')
    const { ipfs, ipfsError, version } = await cluster.id({ signal: call.signal })
    if (ipfs === null) throw new IpfsError(ipfsError)
    // The id of a node with an Ed25519 key contains this key.
    const PublicKey = Buffer.from(Digest.decode(base58btc.baseDecode(ipfs.id)).digest).toString('base64')
    const AgentVersion = `pinset-ipfs-node/${version}`
    return { kind: 'json', value: { ID: ipfs.id, PublicKey, Addresses: ipfs.addresses, AgentVersion, Protocols: [] } }
  },

  version(_call, { cluster }) {
    const System = `${process.arch}/${process.platform}`
    return { kind: 'json', value: { Version: cluster.version(), Commit: '', Repo: '1', System, Golang: '' } }
  },
}
