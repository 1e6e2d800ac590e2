/** Starts the IPFS node, and serves the calls of its peer. */
import { createBlockHandlers, Leases } from './calls/block-calls.ts'
import { listenForCalls } from './calls/call-server.ts'
import { createAccessHandlers, createStoreHandlers, createSwarmHandlers } from './calls/node-calls.ts'
import { createChangeHandlers, createQuestionHandlers } from './calls/pin-calls.ts'
import { type IpfsNode, type NodeComponents, openNode } from './node.ts'
import type { NodeSettings } from './settings.ts'

/** Returns a node that listens for calls. Fails like `openNode`, and when the socket cannot be opened. */
export async function serve(components: NodeComponents, settings: NodeSettings): Promise<IpfsNode> {
  const node = await openNode(components, settings)
  const leases = new Leases(node)
  const handlers = {
    ...createStoreHandlers(node),
    ...createSwarmHandlers(node),
    ...createAccessHandlers(node),
    ...createChangeHandlers(node),
    ...createQuestionHandlers(node),
    ...createBlockHandlers(node, leases),
  }

  try {
    const onDisconnect = (): void => leases.releaseAll()
    const stopListening = await listenForCalls({
      path: settings.api,
      handlers,
      onDisconnect,
      logger: components.logger,
    })
    const close = async (): Promise<void> => {
      stopListening()
      await node.close()
    }
    return { ...node, close }
  } catch (err) {
    await node.close()
    throw err
  }
}
