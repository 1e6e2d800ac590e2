/** Finds out which peer listens at an address. */
import type { AbortOptions, Advise, MultiaddrText, PeerId } from '@pinset/interface'
import { createNode, textToMultiaddr } from '@pinset/libp2p'

import { dialFailure } from './dial-failure.ts'

const DIAL_TIMEOUT_MS = 6_000

/**
 * The id of the peer at an address without a `/p2p/` part. The connection comes from a temporary node with a new key,
 * so a peer can also find itself.
 *
 * @param secret - of the cluster.
 * @throws {Error} when no peer with this secret has responded within six seconds.
 */
export async function peerAt(
  address: MultiaddrText,
  secret: Uint8Array,
  options: AbortOptions & { readonly advise?: Advise } = {},
): Promise<PeerId> {
  let responded = false
  const node = await createNode({
    listen: [],
    secrets: [secret],
    onDialed: () => {
      responded = true
    },
  })

  const timeout = AbortSignal.timeout(DIAL_TIMEOUT_MS)
  try {
    await node.start()
    const signal = options.signal === undefined ? timeout : AbortSignal.any([options.signal, timeout])
    return (await node.dial(textToMultiaddr(address), { signal })).remotePeer.toString() as PeerId
  } catch (error) {
    options.signal?.throwIfAborted()
    throw dialFailure(null, [{ address, error: timeout.aborted ? timeout.reason : error, responded }], options.advise)
  } finally {
    await node.stop()
  }
}
