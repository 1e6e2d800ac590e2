/** Three peers import files from a gateway that their pins name. */
import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { serve } from '../../packages/sources/test/web-server.ts'
import {
  blocksToCar,
  folderToCar,
  type InProcessCluster,
  type InProcessPeer,
  startCluster,
  until,
} from '../support/peers/index.ts'
import { fail, hang } from '../support/peers/overrides.ts'

describe('a named gateway', { timeout: 120_000 }, () => {
  let cluster: InProcessCluster
  let last: InProcessPeer

  beforeAll(async () => {
    cluster = await startCluster(3)
    last = cluster.peers.at(-1) as InProcessPeer
  }, 120_000)
  afterAll(() => cluster.stop())

  /** Serves 20 new files, each in a folder. */
  async function startGateway(fileBytes = 1000) {
    const dags = await Promise.all(Array.from({ length: 20 }, () => folderToCar({ file: randomBytes(fileBytes) })))
    const bodies = new Map<string, Uint8Array>()
    for (const { cid, blocks } of dags) {
      bodies.set(`/ipfs/${cid} car`, blocksToCar([cid], blocks.toReversed()))
      for (const block of blocks) bodies.set(`/ipfs/${block.cid.toString()} raw`, block.bytes)
    }

    const requests: string[] = []
    const server = await serve(({ pathname, searchParams }, { method }) => {
      requests.push(`${method} ${searchParams.get('format')}`)
      return bodies.get(`${pathname} ${searchParams.get('format')}`) ?? 404
    })
    return { ...server, requests, cids: dags.map(({ cid }) => cid) }
  }

  const importFrom = ({ url, cids }: { url: string; cids: string[] }, ...flags: string[]): Promise<string> =>
    cluster.peers[0].must(['state', 'import', '--origin', url, ...flags], { stdin: cids.join('\n') })

  async function expectOnOthers(cids: readonly string[]): Promise<void> {
    for (const peer of cluster.peers.slice(0, 2)) {
      for (const cid of cids) {
        await until(async () => (await peer.ask('root', `GET /pins/${cid}?local=true`)).text.includes('"pinned"'))
      }
    }
  }

  it('gets at most 30 requests for 20 files', async () => {
    using gateway = await startGateway(300_000)
    expect(await importFrom(gateway, '--wait')).toBe('verified on 3 machines: 20 of 20 pins\n')
    expect(gateway.requests.length, gateway.requests.join()).toBeLessThanOrEqual(30)
  })

  it('is asked by the others if a holder cannot reach it', async () => {
    using gateway = await startGateway()
    fail(last.node.bitswap.gateways, 'connect', new Error('no route to the gateway'))
    expect(await importFrom(gateway, '--wait')).toBe('verified on 3 machines: 20 of 20 pins\n')
  })

  it('is asked by the others if a holder is stuck', async () => {
    using gateway = await startGateway()
    hang(last.node.pins, 'addMany')
    await importFrom(gateway)
    await expectOnOthers(gateway.cids)
  })

  it('is asked by the others if a holder stops during its fetch', async () => {
    using gateway = await startGateway()
    const fetches = hang(last.node.pins, 'addMany')
    await importFrom(gateway)
    await until(() => fetches.length > 0)
    await last.shutDown()
    await expectOnOthers(gateway.cids)
  })
})
