/** Passwords, quotas, and the everyday commands of users who see only their own pins. */
import { Cluster } from '@nftstorage/ipfs-cluster'
import { createClient, QuotaExceededError } from '@pinset/client'
import { CID } from 'multiformats/cid'
import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { cidText, type InProcessPeer, runCommand, startPeer, until, type UserName } from '../support/peers/index.ts'

const log: string[] = []
let peer: InProcessPeer

beforeAll(async () => {
  const write = (...line: unknown[]): void => void log.push(inspect(line, { depth: null }))
  peer = await startPeer({ logger: { debug: write, info: write, warn: write, error: write } })
})
afterAll(() => peer.stop())

const bearer = (token: string) => ({ authorization: `Bearer ${token}` })
const fetchApi = (path: string, init: RequestInit): Promise<Response> => fetch(`${peer.urls.api}${path}`, init)

describe('users', () => {
  it('two users add, list, read and remove folders with one name, and a third token only adds', async () => {
    const must = async (user: UserName, ...argv: string[]): Promise<string> => (await peer.must(argv, { user })).trim()
    const film = randomBytes(3_000_000)
    const folder = await peer.writeFiles({
      'alice/public/films/film.bin': film,
      'alice/public/alice.txt': 'from alice',
      'bob/public/bob.txt': 'from bob',
    })

    const ofAlice = await must('ci', 'add', '--quieter', join(folder, 'alice', 'public'))
    const ofBob = await must('bob', 'add', '--quieter', join(folder, 'bob', 'public'))
    for (const user of ['alice', 'ci'] as const) {
      const shown = `${await must(user, 'ls', '--json')}${await must(user, 'status', '--wait', '--json')}`
      expect([shown.includes(ofAlice), shown.includes(ofBob)]).toEqual([true, false])
    }

    expect(await must('alice', 'ls', 'public')).toContain('alice.txt')
    await must('alice', 'get', 'public', '--output', join(folder, 'copy'))
    expect(readFileSync(join(folder, 'copy', 'films', 'film.bin')).equals(film)).toBe(true)
    const link = await must('alice', 'link', 'public/alice.txt')
    expect(await (await fetch(link)).text()).toBe('from alice')

    await expect(must('alice', 'cat', `${ofBob}/bob.txt`)).rejects.toThrow('only your own pins')
    await expect(must('ci', 'cat', 'public/alice.txt')).rejects.toThrow('only the scope "add"')
    await expect(must('ci', 'rm', 'public')).rejects.toThrow('only the scope "add"')

    await must('alice', 'rm', 'public')
    expect((await fetch(link)).status).toBe(403)
    expect(await must('bob', 'cat', 'public/bob.txt')).toBe('from bob')
  })

  it('a client of IPFS Cluster keeps its password and gets a token, and guessing ends soon', async () => {
    const password = 'open: sésame '
    const added = await runCommand(['users', 'add', 'old', '--password-stdin', '--data', peer.directory], {
      stdin: `${password}\n`,
    })
    expect(added).toMatchObject({ code: 0, stdout: 'added old\n' })
    const basic = (given: string): { authorization: string } => ({
      authorization: `Basic ${Buffer.from(`old:${given}`).toString('base64')}`,
    })
    const client = new Cluster(peer.urls.api, { headers: basic(password) })
    await Promise.all(Array.from({ length: 20 }, async (_, at) => client.pin(await cidText(`old ${at}`))))
    const response = await fetchApi('/token', { method: 'POST', headers: basic(password) })
    const { token } = (await response.json()) as { token: string }
    expect(await createClient({ url: peer.urls.api, token }).me()).toMatchObject({ name: 'old', pins: 20 })
    const service = await fetch(`${peer.urls.pinningService}/token`, { method: 'POST', headers: basic(password) })
    expect(await service.json()).toEqual({ token })

    const api = peer.urls.api.replace('//', `//old:${encodeURIComponent(password)}@`)
    const { cid } = await client.add(new File(['a letter'], 'letter'))
    const link = (await runCommand(['link', cid, '--api', api])).stdout.trim()
    expect(await (await fetch(link)).text()).toBe('a letter')

    const files = readdirSync(join(peer.directory, 'consensus'), { recursive: true, withFileTypes: true })
    const stored = files.filter((file) => file.isFile()).map((file) => readFileSync(join(file.parentPath, file.name)))
    for (const secret of [password, token]) expect(Buffer.concat(stored).toString() + log.join()).not.toContain(secret)

    const statusOf = async (given: string): Promise<number> => (await fetchApi('/id', { headers: basic(given) })).status
    expect(await statusOf('guess')).toBe(401)
    await until(async () => {
      // Wrong tokens count for the same limit, and need no slow hash.
      await Promise.all(Array.from({ length: 10 }, () => fetchApi('/id', { headers: bearer('guess') })))
      return (await statusOf(password)) === 429
    })
    expect((await createClient({ url: peer.urls.api, token }).me()).name).toBe('old')
  })

  it('a quota refuses on every API with its figures, and the pins of a removed user stay', async () => {
    const token = (await peer.must(['users', 'add', 'carol', '--max-pins', '1', '--max-bytes', '1MB'])).trim()
    const { api, ipfsProxy, pinningService } = peer.urls
    const env = { PINSET_API: api, PINSET_TOKEN: token }
    const song = join(await peer.writeFiles({ song: randomBytes(600_000) }), 'song')
    expect(await runCommand(['add', song], { env })).toMatchObject({ code: 0 })
    const client = createClient({ url: api, token })
    await until(async () => (await client.me()).bytes >= 600_000)

    const figures = 'quota of carol, who uses 1 of 1 pin and 600 kB of 1.0 MB'
    const cid = await cidText('one more')
    await expect(client.pin(CID.parse(cid))).rejects.toThrow(QuotaExceededError)
    const refused = await runCommand(['pin', 'add', cid], { env })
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

    expect(await peer.must(['users', 'set', 'carol', '--max-pins', 'none'])).toBe(
      'carol uses 1 pin and 600 kB of 1.0 MB.\n',
    )
    await expect(client.add([{ path: 'film', content: randomBytes(500_000) }])).rejects.toThrow(QuotaExceededError)
    await client.pin(CID.parse(cid))
    expect(await peer.must(['users', 'ls'])).toContain('carol\tpin\tcarol\t2\t600 kB of 1.0 MB\tnever')
    expect((await runCommand(['users', 'me'], { env })).stdout).toContain('carol uses 2 pins and 600 kB of 1.0 MB')

    expect((await peer.run(['users', 'rm', 'carol'])).stderr).toContain('`pinset ls --owner carol`')
    expect(await peer.must(['ls', '--owner', 'carol'])).toContain('song')
    expect((await peer.run(['users', 'add', 'carol'])).stderr).toContain('carol uses 2 pins and 600 kB of 1.0 MB')
  })
})
