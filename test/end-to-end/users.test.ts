/** Users, passwords and quotas, with real peers. */
import { Cluster } from '@nftstorage/ipfs-cluster'
import { createClient, QuotaExceededError } from '@pinset/client'
import { CID } from 'multiformats/cid'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { bytesOf, cidOf, pinset, TestCluster, type TestPeer, until } from './harness.ts'

const REQUIRE_LOGIN = { PINSET_API_REQUIRE_LOGIN: 'true' }

function bearer(token: string): { authorization: string } {
  return { authorization: `Bearer ${token}` }
}

async function nameOfToken(peer: TestPeer, token: string): Promise<string> {
  return (await createClient({ url: peer.runFile.api, token }).me()).name
}

describe('users with passwords and quotas (N=1)', () => {
  let cluster: TestCluster
  let peer: TestPeer

  beforeAll(async () => {
    cluster = await TestCluster.of(1)
    peer = cluster.peer(1)
    await peer.stop()
    await peer.start(REQUIRE_LOGIN)
  })
  afterAll(() => cluster[Symbol.asyncDispose]())

  it('a client of IPFS Cluster keeps its password and gets a token, and guessing ends soon', async () => {
    const password = 'open: sésame '
    const added = await pinset(['users', 'add', 'old', '--password-stdin', '--data', peer.directory], {
      input: `${password}\n`,
    })
    expect(added).toMatchObject({ code: 0, stdout: 'added old\n' })
    const basic = (given: string): { authorization: string } => ({
      authorization: `Basic ${Buffer.from(`old:${given}`).toString('base64')}`,
    })
    const client = new Cluster(peer.runFile.api, { headers: basic(password) })
    await Promise.all(Array.from({ length: 20 }, (_, at) => client.pin(cidOf(`old ${at}`))))
    const response = await peer.fetch('/token', { method: 'POST', headers: basic(password) })
    const { token } = (await response.json()) as { token: string }
    expect(await createClient({ url: peer.runFile.api, token }).me()).toMatchObject({ name: 'old', pins: 20 })
    const service = await fetch(`${peer.runFile.pinningService}/token`, { method: 'POST', headers: basic(password) })
    expect(await service.json()).toEqual({ token })

    const api = peer.runFile.api.replace('//', `//old:${encodeURIComponent(password)}@`)
    const { cid } = await client.add(new File(['a letter'], 'letter'))
    const link = (await pinset(['link', cid, '--api', api])).stdout.trim()
    expect(await (await fetch(link)).text()).toBe('a letter')

    const files = readdirSync(join(peer.directory, 'consensus'), { recursive: true, withFileTypes: true })
    const stored = files.filter((file) => file.isFile()).map((file) => readFileSync(join(file.parentPath, file.name)))
    for (const secret of [password, token]) expect(Buffer.concat(stored).toString() + peer.log).not.toContain(secret)

    const statusOf = async (given: string): Promise<number> =>
      (await peer.fetch('/id', { headers: basic(given) })).status
    expect(await statusOf('guess')).toBe(401)
    await until('the right password is refused too', async () => {
      // Wrong tokens count for the same limit, and need no slow hash.
      await Promise.all(Array.from({ length: 10 }, () => peer.fetch('/id', { headers: bearer('guess') })))
      return (await statusOf(password)) === 429
    })
    expect(await nameOfToken(peer, token)).toBe('old')
  })

  it('a quota refuses on every API with its figures, and the pins of a removed user stay', async () => {
    const token = (await peer.must('users', 'add', 'alice', '--max-pins', '1', '--max-bytes', '1MB')).trim()
    const { api, ipfsProxy, pinningService } = peer.runFile
    const env = { PINSET_API: api, PINSET_TOKEN: token, XDG_CACHE_HOME: join(cluster.directory, 'cache') }
    const song = join(cluster.directory, 'song')
    writeFileSync(song, bytesOf('song', 600_000))
    expect(await pinset(['add', song], { env })).toMatchObject({ code: 0 })
    const client = createClient({ url: api, token })
    await until('the size is known', async () => (await client.me()).bytes >= 600_000)

    const figures = 'quota of alice, who uses 1 of 1 pin and 600 kB of 1.0 MB'
    const cid = cidOf('one more')
    await expect(client.pin(CID.parse(cid))).rejects.toThrow(QuotaExceededError)
    const refused = await pinset(['pin', 'add', cid], { env })
    expect(refused.code).toBe(2)
    expect(refused.stderr).toContain(figures)
    expect(refused.stderr).toContain('pinset users set NAME --max-pins')
    const post = { method: 'POST', headers: bearer(token) }
    expect(await (await fetch(`${ipfsProxy}/api/v0/pin/add?arg=${cid}`, post)).text()).toContain(figures)
    const headers = { ...post.headers, 'content-type': 'application/json' }
    const service = await fetch(`${pinningService}/pins`, { ...post, headers, body: JSON.stringify({ cid }) })
    expect([service.status, await service.json()]).toEqual([
      409,
      { error: { reason: 'INSUFFICIENT_FUNDS', details: expect.stringContaining(figures) as string } },
    ])

    expect(await peer.must('users', 'set', 'alice', '--max-pins', 'none')).toBe(
      'alice uses 1 pin and 600 kB of 1.0 MB.\n',
    )
    await expect(client.add([{ path: 'film', content: bytesOf('film', 500_000) }])).rejects.toThrow(QuotaExceededError)
    await client.pin(CID.parse(cid))
    expect(await peer.must('users', 'ls')).toContain('alice\tpin\talice\t2\t600 kB of 1.0 MB\tnever')
    expect((await pinset(['users', 'me'], { env })).stdout).toContain('alice uses 2 pins and 600 kB of 1.0 MB')

    expect((await peer.cli('users', 'rm', 'alice')).stderr).toContain('`pinset ls --owner alice`')
    expect(await peer.must('ls', '--owner', 'alice')).toContain('song')
    expect((await peer.cli('users', 'add', 'alice')).stderr).toContain('alice uses 2 pins and 600 kB of 1.0 MB')
  })
})

describe('users and quotas (N=2)', () => {
  it('reach a peer that joins, and survive a crash and `cluster recover`', async () => {
    await using cluster = await TestCluster.of(1)
    const first = cluster.peer(1)
    const admin = first.client
    const tokens: string[] = []
    for (const at of [0, 1, 2]) {
      tokens.push((await admin.addUser({ name: `user-${at}`, scope: 'pin', maxPins: 7 })).token)
    }
    await admin.rmUser('user-1')

    const second = await cluster.add(['--join', (await first.must('invite')).trim()])
    await cluster.allVoters(2)
    await cluster.agree()
    await first.kill()
    await second.kill()
    await second.must('cluster', 'recover', '--yes')
    await second.start(REQUIRE_LOGIN)
    for (const at of [0, 2]) expect(await nameOfToken(second, tokens[at] ?? '')).toBe(`user-${at}`)
    expect((await second.fetch('/id', { headers: bearer(tokens[1] ?? '') })).status).toBe(401)
    expect((await second.must('users', 'ls')).match(/0 of 7/gu)).toHaveLength(2)
  })
})
