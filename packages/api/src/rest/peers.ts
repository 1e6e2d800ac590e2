/** Handlers that show, add and remove peers. */
import { type PEERS, peerIdFromText } from '@pinset/endpoints'
import { InvalidRequestError } from '@pinset/interface'
import { Readable } from 'node:stream'

import { done, type Handlers, json, lines } from '../endpoint.ts'

export const PEER_HANDLERS: Handlers<typeof PEERS> = {
  id: async ({ cluster, signal }) => json(await cluster.id({ signal })),
  version: ({ cluster }) => json({ version: cluster.version() }),
  peers: ({ cluster, signal }) => lines(cluster.peers({ signal })),
  memberLogs: async ({ cluster, signal }) => lines(Readable.from(await cluster.memberLogs({ signal }))),

  async identify({ cluster, query, signal }) {
    if (query.address === undefined) throw new InvalidRequestError('name the peer with the option address=MULTIADDR')
    return json(await cluster.identify(query.address, { signal }))
  },

  invitations: ({ cluster }) => lines(Readable.from(cluster.invitations.list())),

  async invite({ cluster, body, signal }) {
    const created = await cluster.invitations.create(body, { signal })
    return json(created, created)
  },

  rmInvitation: async ({ cluster, params, signal }) => done(await cluster.invitations.remove(params.name, { signal })),

  async addPeer({ cluster, body, signal }) {
    const address = body.address || body.peer_id
    if (!address.startsWith('/')) {
      if (/^\w+$/u.test(address)) peerIdFromText(address)
      throw new InvalidRequestError(
        'give the multiaddr of the new peer: {"address": "/ip4/…/tcp/9096/p2p/12D3…"}; `pinset id` prints it on that peer',
      )
    }
    return json(await cluster.addPeer(address, { signal }))
  },

  async rmPeer({ cluster, params, query, signal }) {
    const removal = cluster.rmPeer(params.peer, { force: query.force === true, signal })
    if (query.progress === true) return { kind: 'lines', items: removal, heartbeat: true }

    for await (const _ of removal) {
      // This client waits for the end, without progress.
    }
    return { kind: 'empty' }
  },

  async changeMember({ cluster, params, body, signal }) {
    return done(await cluster.changeMember(params.peer, body, { signal }))
  },

  async rebalance({ cluster, query, signal }) {
    return json(await cluster.rebalance({ dryRun: query.dryRun === true, signal }))
  },
}
