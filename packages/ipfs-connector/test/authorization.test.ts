import { silentLogger } from '@pinset/interface'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { KuboConnector } from '../src/index.ts'

const SECRETS = ['bearer:first-token', 'second-token', 'basic:anna:her password', `basic:${btoa('ben:his-password')}`]

describe.skipIf(!hasKubo)('a Kubo with API.Authorizations', () => {
  let kubo: TestKubo
  let url: string

  beforeAll(async () => {
    const users = [
      ...SECRETS.map((AuthSecret) => ({ AuthSecret, AllowedPaths: ['/api/v0'] })),
      { AuthSecret: 'bearer:small-token', AllowedPaths: ['/api/v0/version'] },
    ]
    kubo = await TestKubo.start({ config: { 'API.Authorizations': Object.fromEntries(users.entries()) } })
    url = await kubo.url()
  })
  afterAll(() => kubo[Symbol.asyncDispose]())

  function connect(api: string, authSecret?: string): KuboConnector {
    const ipfs = new KuboConnector({ api, authSecret, clusterId: () => null, logger: silentLogger })
    onTestFinished(() => ipfs.stop())
    return ipfs
  }

  it.each(SECRETS)('accepts the secret %s, also for the calls of the IPFS proxy', async (secret) => {
    const id = (await kubo.run('config', 'Identity.PeerID', `--api-auth=${secret}`)).trim()
    for (const api of [url, kubo.socket]) expect((await connect(api, secret).id()).id).toBe(id)
    const response = await connect(url, secret).call({ command: 'version', headers: {}, body: Readable.from([]) })
    expect(await text(response.bytes)).toContain('"Version"')
  })

  it('accepts a password in the URL', async () => {
    expect((await connect(url.replace('//', '//ben:his-password@')).id()).servesEverybody).toBe(true)
  })

  it('is explained if it refuses this peer, without the secret', async () => {
    await expect(connect(url).id()).rejects.toThrow(/needs a secret.*pinset config ipfs\.authFile/u)
    for (const ipfs of [
      connect(url, 'bearer:wrong-token'),
      connect(url, 'bearer:small-token'),
      connect(url.replace('//', '//ben:wrong-token@')),
    ]) {
      const message = await ipfs.id().then(String, String)
      expect(message).toMatch(/refuses the secret.*AllowedPaths/u)
      expect(message).not.toContain('-token')
    }
  })
})
