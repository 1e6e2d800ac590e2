/** The bundle loads the code for each kind of provider when it needs it. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'

import { addressOf, addTo, PROVIDER_KINDS, startProvider } from '../../packages/ipfs-node/test/kubo-providers.ts'
import { TestNode } from '../../packages/ipfs-node/test/test-nodes.ts'
import { createCertificate, startRoutingServer } from '../../packages/ipfs-node/test/test-servers.ts'
import { hasKubo, type TestKubo } from '../kubo/test-kubo.ts'
import { hasTools } from '../tools.ts'
import { bytesOf } from './harness.ts'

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

  async function start(
    root: string,
    address: string,
  ): Promise<{ child: ChildProcess; api: string; call: (path: string) => Promise<Response> }> {
    const args = [
      `--directory=${mkdtempSync(join(folder, 'node-'))}`,
      '--api=127.0.0.1:0',
      `--routing=${await startRoutingServer([address])}`,
    ]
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
    const { api } = JSON.parse(String(await once(child.stdout, 'data'))) as { readonly api: string }
    return { child, api, call: (path) => fetch(`${api}/api/v0/${path}`, { method: 'POST' }) }
  }

  it.each(PROVIDER_KINDS)('fetches from a Kubo that offers only %s', async (kind) => {
    const { child, api, call } = await start(PACKAGE, await addressOf(kubo, kind, pem))
    expect(await (await call(`pin/add?arg=${cid}`)).json()).toEqual({ Pins: [cid] })
    expect((await new TestNode(api, '').cat(cid)).equals(content)).toBe(true)
    const isLinux = process.platform === 'linux'
    const libraries = isLinux ? readFileSync(`/proc/${child.pid}/maps`, 'utf8') : ''
    expect(libraries.includes('libp2p-quic')).toBe(isLinux && kind === 'QUIC')
  })

  it('says that QUIC is missing, and fetches in another way', async () => {
    const root = join(folder, 'without-native-code')
    for (const name of ['bundle', 'package.json']) cpSync(join(PACKAGE, name), join(root, name), { recursive: true })
    const address = await addressOf(kubo, 'QUIC', pem)
    const { call } = await start(root, address)
    expect(await (await call(`swarm/connect?arg=${address}`)).text()).toContain('QUIC is not available')
    let progress = ''
    for await (const chunk of (await call(`pin/add?arg=${cid}&progress=true`)).body ?? []) {
      progress += Buffer.from(chunk as Uint8Array).toString()
      if (progress.includes('QUIC, which is not available')) break
    }
    expect(progress).toContain('none can be reached')
    await call(`swarm/connect?arg=${await addressOf(kubo, 'ws', pem)}`)
    expect(await (await call(`pin/add?arg=${cid}`)).json()).toEqual({ Pins: [cid] })
  })
})
