/** One API with a real IPFS node for all tests of a file. Each test begins with a new fake cluster. */
import { type IpfsConnector, silentLogger } from '@pinset/interface'
import { entriesFromSource } from '@pinset/model'
import { afterAll, beforeEach } from 'vitest'

import { type ApiFixture, startSharedApi } from '../../api/test/api-fixture.ts'
import { IpfsNodeProcess } from '../../ipfs-node/src/index.ts'
import { TestNode, TestNodes, until } from '../../ipfs-node/test/test-nodes.ts'

export async function startApiWithNode(): Promise<ApiFixture & { readonly ipfs: IpfsConnector }> {
  const nodes = new TestNodes()
  // In this process, the node would lose the rights to its files during `withoutRoot`.
  const { ipfs, directory, api } = new TestNode(await nodes.directory())
  const node = new IpfsNodeProcess({ logger: silentLogger }, { directory, listen: [], api })
  await node.start()
  await until(() => ipfs.id().then(Boolean, () => false)) // on a busy machine, `start` does not wait long enough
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
