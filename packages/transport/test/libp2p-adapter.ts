/** Peers over libp2p on the loopback, for the suite and for the tests of what only libp2p has. */
import { createTransport, generatePrivateKey } from '../src/index.ts'
import type { PrivateKey, SocketProtocol } from '../src/index.ts'
import { addressOf } from './conformance/lab.ts'
import type { TransportAdapter } from './conformance/lab.ts'

/** The first life of a peer takes a free port; later ones come back to it. */
export function createLibp2pAdapter(secret: Uint8Array, socketProtocol?: SocketProtocol): TransportAdapter {
  const known = new Map<string, { readonly key: PrivateKey; listen: string }>()
  return {
    async create({ name, logger, ...init }) {
      const identity = known.get(name) ?? { key: await generatePrivateKey(), listen: '/ip4/127.0.0.1/tcp/0' }
      known.set(name, identity)
      const transport = await createTransport(
        { logger },
        { ...init, privateKey: identity.key, secrets: [secret], listen: [identity.listen], socketProtocol },
      )
      const start = transport.start.bind(transport)
      transport.start = async (admission) => {
        await start(admission)
        identity.listen = addressOf({ transport }).replace(/\/p2p\/.*$/, '')
      }
      return transport
    },
  }
}
