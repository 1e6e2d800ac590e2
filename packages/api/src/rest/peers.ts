/** Handlers that show, add and remove peers. */
import { type PEERS, peerIdFromText } from '@pinset/endpoints'
import { InvalidRequestError, type OpenInvitation } from '@pinset/interface'

import { type Handlers, revisionHeader } from '../endpoint.ts'

export const PEER_HANDLERS: Handlers<typeof PEERS> = {
  async id({ signal }, { cluster }) {
    return { kind: 'json', value: await cluster.id({ signal }) }
  },

  version(_call, { cluster }) {
    return { kind: 'json', value: { version: cluster.version() } }
  },

  peers({ signal }, { cluster }) {
    return { kind: 'lines', items: cluster.peers({ signal }) }
  },

  async identify({ query, signal }, { cluster }) {
    if (query.address === undefined) throw new InvalidRequestError('name the peer with the option address=MULTIADDR')
    return { kind: 'json', value: await cluster.identify(query.address, { signal }) }
  },

  invitations(_call, { cluster }) {
    const invitations = async function* (): AsyncGenerator<OpenInvitation> {
      yield* cluster.invitations.list()
    }
    return { kind: 'lines', items: invitations() }
  },

  async invite({ body, signal }, { cluster }) {
    const created = await cluster.invitations.create(body, { signal })
    return { kind: 'json', headers: revisionHeader(created), value: created }
  },

  async rmInvitation({ params, signal }, { cluster }) {
    return { kind: 'empty', headers: revisionHeader(await cluster.invitations.remove(params.name, { signal })) }
  },

  async addPeer({ body, signal }, { cluster }) {
    const address = body.address || body.peer_id
    if (!address.startsWith('/')) {
      if (address !== '') peerIdFromText(address)
      throw new InvalidRequestError(
        'give the multiaddr of the new peer: {"address": "/ip4/…/tcp/9096/p2p/12D3…"}; `pinset id` prints it on that peer',
      )
    }
    return { kind: 'json', value: await cluster.addPeer(address, { signal }) }
  },

  async rmPeer({ params, query, signal }, { cluster }) {
    const removal = cluster.rmPeer(params.peer, { force: query.force === true, signal })
    if (query.progress === true) return { kind: 'lines', items: removal, heartbeat: true }
    for await (const _ of removal);
    return { kind: 'empty' }
  },

  async changeMember({ params, body, signal }, { cluster }) {
    return { kind: 'empty', headers: revisionHeader(await cluster.changeMember(params.peer, body, { signal })) }
  },

  async rebalance({ query, signal }, { cluster }) {
    return { kind: 'json', value: await cluster.rebalance({ dryRun: query['dry-run'] === true, signal }) }
  },
}
