/** A peer between two servers of a real nginx: a cache in front of its API, and a proxy in front of its Kubo. */
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { get, type IncomingMessage } from 'node:http'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { startNginx } from '../support/processes/nginx.ts'
import { bytesOf, pinset, SpawnedCluster, type SpawnedPeer } from '../support/processes/spawned-cluster.ts'
import { hasTools } from '../support/tools.ts'

const FILM = bytesOf('film', 3_000_000)

describe.skipIf(!hasKubo || !hasTools('nginx'))('a peer behind and in front of nginx', () => {
  const resources = new AsyncDisposableStack()
  let cluster: SpawnedCluster
  let kubo: TestKubo
  let peer: SpawnedPeer
  let cid: string

  /** @returns the path of the Unix socket at which nginx listens. */
  async function startProxy(name: string, directives: string): Promise<string> {
    const location = `location / { proxy_http_version 1.1; client_max_body_size 0; ${directives} }`
    return resources.use(await startNginx(join(cluster.directory, name), location)).socket
  }

  beforeAll(async () => {
    cluster = resources.use(new SpawnedCluster())
    kubo = resources.use(await TestKubo.start())
    peer = await cluster.add(['--ipfs', await startProxy('kubo', `proxy_pass ${await kubo.url()};`)])
    writeFileSync(join(cluster.directory, 'film'), FILM)
    cid = (await peer.must('add', join(cluster.directory, 'film'), '--wait', '--quieter')).trim()
  })
  afterAll(() => resources.disposeAsync())

  it('a cache gives nothing to a client without a token', async () => {
    const socketPath = await startProxy(
      'api',
      `proxy_pass ${peer.runFile.api}; proxy_set_header X-Forwarded-For 192.0.2.1; proxy_cache cache; proxy_cache_valid 1h;`,
    )
    const authorization = `Bearer ${(await peer.must('users', 'add', 'alice', '--scope', 'read')).trim()}`
    for (const path of [`/ipfs/${cid}`, `/ipfs/${cid}?format=car`, `/allocations/${cid}`, '/peers']) {
      const statuses = []
      for (const headers of [{}, { authorization }, {}]) {
        const [response] = (await once(get({ socketPath, path, headers }), 'response')) as [IncomingMessage]
        await once(response.resume(), 'end')
        statuses.push(response.statusCode)
      }
      expect(statuses, path).toEqual([401, 200, 401])
    }
  })

  it('downloads fail if Kubo cannot read a block in the middle', async () => {
    const output = (name: string): string[] => ['-o', join(cluster.directory, name), '--data', peer.directory]
    expect(await pinset(['get', cid, '--format', 'car', ...output('whole.car')])).toMatchObject({ code: 0 })
    // This empties the block cache, which has the sound block.
    await peer.must('ipfs', 'gc')
    const blocks = join(dirname(kubo.socket), 'blocks')
    const lateBytes = Buffer.from(FILM.subarray(2_500_000, 2_500_064))
    for (const name of readdirSync(blocks, { recursive: true, encoding: 'utf8' })) {
      if (name.endsWith('.data') && readFileSync(join(blocks, name)).includes(lateBytes)) {
        writeFileSync(join(blocks, name), 'not a block')
      }
    }

    await expect(peer.fetch(`/ipfs/${cid}`).then((response) => response.arrayBuffer())).rejects.toThrow(/terminated/u)
    // The peer now deletes the damaged block, and no other node has it.
    const wait = ['--block-timeout', '500ms']
    for (const format of ['car', 'unixfs']) {
      const { code } = await pinset(['get', cid, '--format', format, ...wait, ...output(format)])
      expect([format, code === 0, existsSync(join(cluster.directory, format))]).toEqual([format, false, false])
    }
    expect((await pinset(['cat', cid, ...wait, '--data', peer.directory])).code).not.toBe(0)
    expect(await pinset(['ipfs', 'gc', '--data', peer.directory])).toMatchObject({ code: 2 })
  })
})
