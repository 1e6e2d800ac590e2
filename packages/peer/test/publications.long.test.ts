/** A real peer sends its IPNS records to real Kubos. */
import type { PinsetClient } from '@pinset/client'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { type Settings, startPeer } from '../../../test/support/peers/index.ts'
import { signRecord } from '../../sharing/src/ipns/keys.ts'

const WAIT = { timeout: 40_000, interval: 200 }
const findStatus = async (admin: PinsetClient) => (await Array.fromAsync(admin.publications()))[0]

async function startWithSite(settings: Settings) {
  const peer = await startPeer({ settings })
  onTestFinished(peer.stop)
  const addVersion = async (text: string) => `/ipfs/${(await peer.add('root', 'name=site', { text }))['']}`
  return { admin: peer.admin, directory: peer.directory, addVersion, first: await addVersion('one') }
}

describe.skipIf(!hasKubo)('publications, with Kubos', { timeout: 120_000 }, () => {
  const stack = new AsyncDisposableStack()
  let reader: TestKubo
  let other: TestKubo
  beforeAll(async () => {
    reader = stack.use(await TestKubo.start({ dht: '' }))
    other = stack.use(await TestKubo.start({ dht: await reader.address() }))
  }, 120_000)
  afterAll(() => stack.disposeAsync())

  it.each([
    ['the DHT', 'ed25519', async () => ({ 'ipfs.dht': [await other.address()] })],
    ['a routing server', 'rsa', async () => ({ 'ipfs.routing': ['http://127.0.0.1:1', await other.gateway()] })],
    ['its Kubo', 'ed25519', async () => ({ 'ipfs.api': await other.url() })],
  ])('takes a name over through %s, with an %s key', async (way, type, settings) => {
    const { admin, directory, first, addVersion } = await startWithSite(await settings())
    const [label, file] = [way.replaceAll(' ', '-'), join(directory, 'key')]
    const name = (await reader.run('key', 'gen', `--type=${type}`, label)).trim()
    await reader.run('key', 'export', label, '-o', file)
    const privateKey = await readFile(file, 'base64')
    const old = { value: '/ipfs/bafkqaalb', sequence: String(2n ** 60n), expiresMs: Date.now() + 3_600_000 }
    const otherCluster = { isOnHold: () => false, status: () => ({ clusterId: null, epoch: 1 }) }
    await writeFile(file, await signRecord(privateKey, { ...old, ipnsName: '' }, otherCluster))
    await reader.run('name', 'put', name, file)
    const resolve = (): Promise<string> => reader.call(`name/resolve?arg=${name}&nocache=true`)

    await admin.addPublication({ name: 'site', privateKey })
    await vi.waitUntil(async () => (await findStatus(admin))?.lastSuccessMs, WAIT)
    expect(await findStatus(admin)).toMatchObject({ ipnsName: name, sequence: String(2n ** 60n + 1n), problem: '' })
    await expect.poll(resolve, WAIT).toContain(first)
    const second = await addVersion('two')
    await expect.poll(resolve, WAIT).toContain(second)

    const { ipnsName } = (await admin.addPublication({ isList: true })).publication
    await writeFile(file, await admin.exportKey(ipnsName), 'base64')
    expect((await other.run('key', 'import', label, file)).trim()).toBe(ipnsName)
  })
})

describe('publications', { timeout: 120_000 }, () => {
  it('reports a server that takes no record, and still renews the record after a day', async () => {
    const { admin, first } = await startWithSite({ 'ipfs.routing': ['http://127.0.0.1:1'] })
    await admin.addPublication({ name: 'site' })
    await expect
      .poll(async () => (await findStatus(admin))?.problem, WAIT)
      .toMatch(/only your own gateways have the record \(127.0.0.1:1/u)
    const before = (await findStatus(admin))?.sequence
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 25 * 3_600_000 })
    onTestFinished(() => void vi.useRealTimers())
    await vi.waitUntil(async () => (await findStatus(admin))?.sequence !== before, WAIT)
    expect((await findStatus(admin))?.value).toBe(first)
  })
})
