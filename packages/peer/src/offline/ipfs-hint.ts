/** Advice about the IPFS nodes on this machine, for a person who creates a peer. */
import type { Config } from '@pinset/config'
import { InvalidRequestError, silentLogger } from '@pinset/interface'
import { KuboConnector, KuboDeniedError } from '@pinset/ipfs-connector'
import { hidePassword } from '@pinset/model'

import type { DataDirectory } from '../repo/data-directory.ts'
import { readIpfsSecret } from '../repo/ipfs-secret.ts'
import { isFree } from '../repo/ports-file.ts'

const KUBO_API = 'http://127.0.0.1:5001'
const RESPONSE_MS = 2_000

/**
 * @returns one sentence, or null if there is no problem. Contacts only the configured IPFS node and nodes on this
 *   machine.
 */
export async function ipfsHint(directory: DataDirectory, config: Config): Promise<string | null> {
  const { ipfs } = config
  if (ipfs.api !== undefined) {
    const problem = await problemOf(ipfs.api, readIpfsSecret(directory, config))
    if (problem === null) return null
    if (problem instanceof KuboDeniedError || problem instanceof InvalidRequestError) return problem.message
    return `No IPFS node answers at ${hidePassword(ipfs.api)}. The peer can start, but it pins nothing until one does.`
  }

  const [, host = '', port = ''] = /^\/ip[46]\/([^/]+)\/tcp\/([1-9]\d*)/.exec(ipfs.listen[0] ?? '') ?? []
  if (port === '') return null // any free port
  if ((await problemOf(KUBO_API)) === null) {
    return `An IPFS node runs on this machine. To use it, make the peer with \`pinset init --ipfs ${KUBO_API}\`, or run \`pinset config ipfs.api ${KUBO_API}\`.`
  }

  if (await isFree({ host, port: Number(port) })) return null
  return `Another program uses port ${port}, on which the IPFS node of this peer listens. Only public content needs this port: give it up with \`pinset config ipfs.listen off\`, or choose another one with \`pinset config ipfs.listen /ip4/0.0.0.0/tcp/PORT\`. If it is another peer, run \`pinset init\` again with \`--force --listen /ip4/0.0.0.0/tcp/0 --api 127.0.0.1:0\`.`
}

/** @returns the error, or null if the node responds. */
async function problemOf(api: string, secret?: Promise<string | undefined>): Promise<unknown> {
  let ipfs: KuboConnector | undefined
  try {
    ipfs = new KuboConnector({ api, authSecret: await secret, clusterId: () => null, logger: silentLogger })
    await ipfs.id({ signal: AbortSignal.timeout(RESPONSE_MS) })
    return null
  } catch (error) {
    return error
  } finally {
    await ipfs?.stop()
  }
}
