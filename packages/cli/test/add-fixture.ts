/** One API with a real IPFS node for all tests of a file. Each test begins with a new fake cluster. */
import { type IpfsConnector, silentLogger } from '@pinset/interface'
import { entriesFromSource } from '@pinset/model'
import { afterAll, beforeEach } from 'vitest'

import { type ApiFixture, startSharedApi } from '../../api/test/api-fixture.ts'
import { KuboConnector } from '../../ipfs-connector/src/index.ts'
import { IpfsNodeProcess } from '../../ipfs-node/src/index.ts'
import { TestNodes, until } from '../../ipfs-node/test/test-nodes.ts'

export async function startApiWithNode(): Promise<ApiFixture & { readonly ipfs: IpfsConnector }> {
  const nodes = new TestNodes()
  // In this process, the node would lose the rights to its files during `withoutRoot`.
  const settings = { directory: await nodes.directory(), listen: [], api: '127.0.0.1:0' }
  const node = new IpfsNodeProcess({ logger: silentLogger }, settings)
  await node.start()
  await until(() => node.api !== settings.api) // on a busy machine, `start` does not wait long enough
  const api = `http://${node.api}`
  const ipfs = new KuboConnector({ api, clusterId: () => '0123456789abcdef', logger: silentLogger })
  const fixture = await startSharedApi()
  beforeEach(() => {
    fixture.cluster.content = ipfs
    fixture.cluster.clusterStatusChanges = { visibility: 'private' }
    fixture.cluster.createImportStream = async function* (entries, options) {
      yield* ipfs.add(entriesFromSource(entries), options)
    }
  })
  afterAll(async () => {
    await ipfs.stop()
    await node.stop()
    await nodes.close()
  })
  return { ...fixture, ipfs }
}
