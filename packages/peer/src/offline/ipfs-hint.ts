/** Advice about the IPFS nodes on this machine, for a person who creates a peer. */
import type { Config } from '@pinset/config'
import { silentLogger } from '@pinset/interface'
import { KuboConnector } from '@pinset/kubo-rpc'

import { isFree } from '../repo/ports-file.ts'

const KUBO_API = 'http://127.0.0.1:5001'
const RESPONSE_MS = 2_000

/** @returns one sentence, or null if there is no problem. Contacts only the configured IPFS node and nodes on this machine. */
export async function ipfsHint({ ipfs }: Config): Promise<string | null> {
  if (ipfs.api !== undefined) {
    if (await responses(ipfs.api)) return null
    return `No IPFS node answers at ${ipfs.api}. The peer can start, but it pins nothing until one does.`
  }
  const [, host = '', port = ''] = /^\/ip[46]\/([^/]+)\/tcp\/([1-9]\d*)/.exec(ipfs.listen[0] ?? '') ?? []
  if (port === '') return null // any free port
  if (await responses(KUBO_API))
    return `An IPFS node runs on this machine. To use it, make the peer with \`pinset init --ipfs ${KUBO_API}\`, or run \`pinset config ipfs.api ${KUBO_API}\`.`
  if (await isFree({ host, port: Number(port) })) return null
  return `Another program uses port ${port}, on which the IPFS node of this peer listens. Only public content needs this port: give it up with \`pinset config ipfs.listen off\`, or choose another one with \`pinset config ipfs.listen /ip4/0.0.0.0/tcp/PORT\`. If it is another peer, run \`pinset init\` again with \`--force --listen /ip4/0.0.0.0/tcp/0 --api 127.0.0.1:0\`.`
}

async function responses(api: string): Promise<boolean> {
  const ipfs = new KuboConnector({ api, clusterId: () => null, logger: silentLogger })
  try {
    await ipfs.id({ signal: AbortSignal.timeout(RESPONSE_MS) })
    return true
  } catch {
    return false
  } finally {
    await ipfs.stop()
  }
}
