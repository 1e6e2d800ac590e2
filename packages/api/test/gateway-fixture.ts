/** An API with a real IPFS node and a fake cluster. */
import { type IpfsConnector } from '@pinset/interface'

import { collect, file, must, streamOf } from '../../ipfs-connector/test/samples.ts'
import { type TestNode, TestNodes } from '../../ipfs-node/test/test-nodes.ts'
import type { ApiInit } from '../src/index.ts'
import type { ApiFixture } from './api-fixture.ts'
import { startApi } from './api-fixture.ts'

export interface GatewayFixture extends ApiFixture {
  readonly ipfs: IpfsConnector
  readonly node: TestNode
  /** @returns the CID of a directory with these files. */
  add(files: Readonly<Record<string, string | Uint8Array>>): Promise<string>
}

export async function startGateway(init: ApiInit = {}): Promise<GatewayFixture> {
  const nodes = new TestNodes()
  const node = await nodes.start()
  const { ipfs } = node
  const fixture = await startApi(init)
  fixture.cluster.content = ipfs
  return {
    ...fixture,
    ipfs,
    node,
    async add(files) {
      const entries = Object.entries(files).map(([path, content]) => file(path, content))
      const added = await collect(ipfs.add(streamOf(entries), { wrapWithDirectory: true, cidVersion: 1 }))
      return must(added.at(-1)).cid.toString()
    },
    async [Symbol.asyncDispose]() {
      await fixture.api.stop()
      await ipfs.stop()
      await nodes.close()
    },
  }
}
