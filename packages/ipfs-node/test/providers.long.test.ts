import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, type TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { hasTools } from '../../../test/support/tools.ts'
import { bytesOf } from '../../ipfs-connector/test/samples.ts'
import { addressOf, addTo, PROVIDER_KINDS, startProvider } from './kubo-providers.ts'
import { TestNodes } from './test-nodes.ts'
import { createCertificate, startRoutingServer } from './test-servers.ts'

const nodes = new TestNodes()
afterEach(() => nodes.close())

describe.skipIf(!hasKubo || !hasTools('openssl'))('a Kubo as the provider', () => {
  const content = bytesOf(3_000_000, 7)
  const stack = new AsyncDisposableStack()
  let withNoise: TestKubo
  let withTls: TestKubo
  let cid: string
  let pem: string

  beforeAll(async () => {
    pem = createCertificate()
    stack.adopt(getCACertificates(), setDefaultCACertificates)
    setDefaultCACertificates([pem])
    withNoise = stack.use(await startProvider({ hasNoise: true }))
    withTls = stack.use(await startProvider({ hasNoise: false }))
    cid = await addTo(withNoise, content)
    await addTo(withTls, content)
  }, 60_000)
  afterAll(() => stack.disposeAsync())

  it.each(PROVIDER_KINDS)('is used if a routing server names only %s', async (kind) => {
    const address = await addressOf(kind === 'TLS' ? withTls : withNoise, kind, pem)
    const node = await nodes.start({ routing: [await startRoutingServer([address])] })
    await node.pin(cid)
    expect((await node.cat(cid)).equals(content)).toBe(true)
  })

  it.each(PROVIDER_KINDS)('is used if it is an origin with %s', async (kind) => {
    const node = await nodes.start()
    await node.connect(await addressOf(withTls, kind, pem))
    expect((await node.cat(cid)).equals(content)).toBe(true)
  })

  it('cannot connect to the node with TLS, but with noise', async () => {
    const address = await (await nodes.start()).address()
    await expect(withTls.call(`swarm/connect?arg=${address}`)).rejects.toThrow('protocols not supported')
    await withNoise.call(`swarm/connect?arg=${address}`)
  })
})
