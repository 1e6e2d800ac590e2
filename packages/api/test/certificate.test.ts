/** The API with TLS. Needs `openssl` to make certificates. */
import { silentLogger } from '@pinset/interface'
import { execFileSync } from 'node:child_process'
import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { request } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { PeerCertificate, TLSSocket } from 'node:tls'
import { afterAll, describe, expect, it } from 'vitest'

import { until } from '../../../test/support/peers/index.ts'
import { hang } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { hasTools } from '../../../test/support/tools.ts'
import { createApi } from '../src/index.ts'

const { cluster } = await shareCluster()
const directory = await mkdtemp(join(tmpdir(), 'pinset-tls-'))
afterAll(() => rm(directory, { recursive: true, force: true }))

const files = { cert: join(directory, 'cert.pem'), key: join(directory, 'key.pem') }

/** Replaces both files, as a program that renews certificates does it. */
async function makeCertificate(name: string): Promise<void> {
  const made = { cert: `${files.cert}.new`, key: `${files.key}.new` }
  const subject = ['-subj', `/CN=${name}`, '-addext', 'subjectAltName=IP:127.0.0.1']
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-keyout', made.key]
  execFileSync('openssl', ['req', '-x509', '-days', '2', '-out', made.cert, ...key, ...subject], { stdio: 'ignore' })
  await rename(made.cert, files.cert)
  await rename(made.key, files.key)
}

/** The name in the certificate of the server, and the status of its response. */
async function ask(
  url: string,
  path = '/health',
): Promise<{ readonly name: unknown; readonly status: number | undefined }> {
  return await new Promise((resolve, reject) => {
    const sent = request(`${url}${path}`, { agent: false, rejectUnauthorized: false }, (response) => {
      const certificate: PeerCertificate = (response.socket as TLSSocket).getPeerCertificate()
      response.resume()
      response.on('end', () => resolve({ name: certificate.subject.CN, status: response.statusCode }))
    })
    sent.on('error', reject)
    sent.end()
  })
}

describe.skipIf(!hasTools('openssl'))('the API with TLS', () => {
  it('uses a renewed certificate without a restart, and keeps the old one while the new files are wrong', async () => {
    await makeCertificate('first')
    const reasons: unknown[] = []
    const logger = { ...silentLogger, warn: (message: string) => void reasons.push(message) }
    const api = createApi({ cluster, logger }, { port: 0, tls: files, certificateCheckMs: 5 })
    const { url } = await api.start()
    try {
      expect(url).toMatch(/^https:/)
      expect(await ask(url)).toEqual({ name: 'first', status: 204 })
      await writeFile(files.cert, 'nonsense')
      while (reasons.length === 0) await ask(url)
      expect(await ask(url)).toEqual({ name: 'first', status: 204 })
      await makeCertificate('second')
      while ((await ask(url)).name === 'first');
      expect(await ask(url)).toEqual({ name: 'second', status: 204 })
    } finally {
      await api.stop()
    }
  })

  it('keeps a connection with a running request when there are too many connections', async () => {
    await makeCertificate('first')
    const api = createApi(
      { cluster, logger: silentLogger },
      { port: 0, tls: files, maxConnections: 1, stopGraceMs: 50 },
    )
    const { url } = await api.start()
    const calls = hang(cluster, 'id')
    let hasEnded = false
    const running = ask(url, '/id')
      .catch(() => null)
      .finally(() => {
        hasEnded = true
      })
    await until(() => calls.length === 1)
    const next = await ask(url).catch(() => null)
    const seen = { hasEnded, next }
    await Promise.all([api.stop(), running])

    expect(seen).toEqual({ hasEnded: false, next: null })
  })

  it('does not start with a key that belongs to another certificate', async () => {
    await makeCertificate('first')
    await rename(files.key, `${files.key}.old`)
    await makeCertificate('second')
    const tls = { ...files, key: `${files.key}.old` }
    const create = (): unknown => createApi({ cluster, logger: silentLogger }, { tls })
    expect(create).toThrow(/key\.pem\.old cannot be used: .*api\.tls/u)
  })
})
