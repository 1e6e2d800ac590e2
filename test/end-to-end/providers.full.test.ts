/** The bundle loads the code for each kind of provider when it needs it. */
import { fetchPins } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'

import { addressOf, addTo, PROVIDER_KINDS, startProvider } from '../../packages/ipfs-node/test/kubo-providers.ts'
import { connectTo, TestNode } from '../../packages/ipfs-node/test/test-nodes.ts'
import { createCertificate, startRoutingServer } from '../../packages/ipfs-node/test/test-servers.ts'
import { hasKubo, type TestKubo } from '../support/kubo/test-kubo.ts'
import { bytesOf } from '../support/processes/spawned-cluster.ts'
import { hasTools } from '../support/tools.ts'

const PACKAGE = join(import.meta.dirname, '..', '..', 'packages', 'cli')
const content = bytesOf('provided', 1_500_000)

describe.skipIf(!hasKubo || !hasTools('openssl'))('the IPFS node of the bundle', () => {
  const stack = new AsyncDisposableStack()
  let folder: string
  let kubo: TestKubo
  let cid: string
  let pem: string

  beforeAll(async () => {
    folder = stack.adopt(mkdtempSync(join(tmpdir(), 'pinset-providers-')), (path) => rmSync(path, { recursive: true }))
    pem = createCertificate()
    writeFileSync(join(folder, 'ca.pem'), pem)
    kubo = stack.use(await startProvider({ hasNoise: false }))
    cid = await addTo(kubo, content)
  })
  afterAll(() => stack.disposeAsync())

  async function start(root: string, address: string): Promise<{ child: ChildProcess; node: TestNode }> {
    const node = new TestNode(mkdtempSync(join(folder, 'node-')))
    const routing = [await startRoutingServer([address])]
    const args = [JSON.stringify({ directory: node.directory, api: node.api, listen: [], routing })]
    const env = { ...process.env, NODE_EXTRA_CA_CERTS: join(folder, 'ca.pem'), NODE_PATH: '' }
    const child = spawn(process.execPath, [join(root, 'bundle', 'main.js'), ...args], {
      env,
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    const ended = once(child, 'exit')
    onTestFinished(async () => {
      child.kill()
      await ended
    })
    await once(child.stdout, 'data')
    return { child, node }
  }

  it.each(PROVIDER_KINDS)('fetches from a Kubo that offers only %s', async (kind) => {
    const { child, node } = await start(PACKAGE, await addressOf(kubo, kind, pem))
    await node.pin(cid)
    expect((await node.cat(cid)).equals(content)).toBe(true)
    const isLinux = process.platform === 'linux'
    const libraries = isLinux ? readFileSync(`/proc/${child.pid}/maps`, 'utf8') : ''
    expect(libraries.includes('libp2p-quic')).toBe(isLinux && kind === 'QUIC')
  })

  it('says that QUIC is missing, and fetches in another way', async () => {
    const root = join(folder, 'without-native-code')
    for (const name of ['bundle', 'package.json']) cpSync(join(PACKAGE, name), join(root, name), { recursive: true })
    const address = await addressOf(kubo, 'QUIC', pem)
    const { node } = await start(root, address)
    const pin = { cid: CID.parse(cid), mode: 'recursive', name: '', origins: [address] } as const
    const [failure] = await fetchPins(connectTo(node.api, { stallMs: 3_000 }), [pin])
    expect(String(failure as Error)).toMatch(
      /QUIC is not available.*none can be reached.*QUIC, which is not available/u,
    )
    const [copy] = await fetchPins(node.ipfs, [{ ...pin, origins: [await addressOf(kubo, 'ws', pem)] }])
    expect(copy).not.toBeInstanceOf(Error)
  })
})
