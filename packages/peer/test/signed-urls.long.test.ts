/** Signed links of a real peer, at its public gateway and at its API. */
import { createClient } from '@pinset/client'
import { signedPath } from '@pinset/endpoints'
import { IpfsError, silentLogger } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { randomBytes } from 'node:crypto'
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest'

import { send, startPeer, type UserName } from '../../../test/support/peers/index.ts'

const logged: unknown[] = []
const note = (...line: unknown[]): void => void logged.push(line)
const peer = await startPeer({ logger: { ...silentLogger, debug: note, warn: note, error: note } })
afterAll(() => peer.stop())
const as = (user: UserName) => createClient({ url: peer.urls.api, token: peer.tokens[user] })
const admin = as('root')

let visitors = 0
/** The API limits the wrong links of each address. */
const visit = (url: string) => {
  visitors += 1
  return send(url, { headers: { 'x-forwarded-for': `192.0.2.${visitors % 250}` } })
}
const statusOf = async (url: string): Promise<number> => (await visit(url)).status

describe.each(['gateway', 'api'] as const)('a link at the %s', (listener) => {
  const base = peer.urls[listener]
  const share = async (user: UserName = 'root') => {
    const name = `hush-${randomBytes(4).toString('hex')}`
    const files = { 'hush.txt': name, 'hushed/Sea 1/a.txt': 'waves', 'hushed/Sea 1/deep/b.txt': 'fish' }
    const cids = await peer.add(user, `name=${name}`, files)
    const made = await as(user).link(`${name}/hushed/Sea 1`)
    expect(made).toMatch(new RegExp(`^${peer.urls.gateway}/signed/[\\w-]+/Sea%201/$`, 'u'))
    return { name, cids, files, url: made.replace(peer.urls.gateway, base) }
  }

  it('shows the folder with its name, in a sandbox', async () => {
    const { url } = await share()
    const page = await visit(url)
    expect(page.text).toContain('<h1>Sea 1</h1>')
    expect(page.text).not.toContain('../')
    expect((await visit(url.slice(0, -1))).headers.location).toBe('./Sea%201/')
    expect((await visit(`${url}?format=tar`)).headers['content-disposition']).toContain('"Sea 1.tar"')
    const part = await send(`${url}a.txt`, { headers: { range: 'bytes=1-3', host: 'localhost', accept: 'text/html' } })
    expect(part).toMatchObject({ status: 206, text: 'ave' })
    expect(part.headers['content-security-policy']).toMatch(/^sandbox /u)
  })

  it('tells no CID and no name above the folder, and is kept from caches and other servers', async () => {
    const { url, cids } = await share('alice')
    const above = [cids[''], cids['hushed']].map((text) => CID.parse(text ?? ''))
    const secrets = [
      'hush',
      ...above.flatMap((cid) => [cid.toString(), cid.toV0().toString(), Buffer.from(cid.multihash.digest)]),
    ]
    const seen = [Buffer.from(url), Buffer.from(url.split('/')[4] ?? '', 'base64url')]
    for (const path of ['', 'deep', 'deep/', 'a.txt', 'none', 'a.txt/none', '..%2F']) {
      for (const format of ['', 'car', 'car&dag-scope=block', 'tar', 'raw', 'dag-json']) {
        const response = await fetch(`${url}${path}?format=${format}`, { redirect: 'manual' })
        const { headers, status } = response
        seen.push(Buffer.from(await response.arrayBuffer()), Buffer.from([...headers].join()))
        expect(headers.get('cache-control')).toMatch(/^(?:private, no-cache|no-store)$/u)
        expect(status >= 400 || headers.get('referrer-policy') === 'no-referrer').toBe(true)
      }
    }
    const isShown = (part: string | Buffer): boolean => seen.some((bytes) => bytes.includes(part))
    expect(isShown(Buffer.from(CID.parse(cids['hushed/Sea 1'] ?? '').multihash.digest))).toBe(true)
    expect(secrets.filter(isShown)).toEqual([])
    expect(await statusOf(`${peer.urls.gateway}/ipfs/${cids['hushed/Sea 1']}/a.txt`)).toBe(404)
  })

  it('hides the errors of the peer, whose log has no signature', async () => {
    const { url } = await share()
    const { content } = peer.cluster
    const open = content.open.bind(content)
    onTestFinished(() => {
      content.open = open
    })
    content.open = () => Promise.reject(new IpfsError('block hush is damaged'))
    logged.length = 0
    expect(await visit(url)).toMatchObject({ status: 502, text: expect.not.stringContaining('hush') as string })
    expect(JSON.stringify(logged)).toContain('"/signed/Sea%201/"')
  })

  it.each(['root', 'alice'] as const)(
    'of %s ends with its pin, although the content stays or returns',
    async (user) => {
      const { url, name, files } = await share(user)
      await as(user).pin(name, { name: `other ${name}` })
      expect(await statusOf(url)).toBe(200)
      await as(user).unpin(name)
      await peer.add(user, `name=${name}`, files)
      expect(await visit(url)).toMatchObject({ status: 403, text: expect.stringContaining('has ended') as string })
    },
  )

  it('follows deny rules, also those for a path from the root of the pin', async () => {
    const { url, cids } = await share()
    for (const path of [
      cids[''],
      cids['hushed'],
      `${cids['']}/hushed/Sea%201/a.txt`,
      `${cids['hushed/Sea 1']}/a.txt`,
      cids['hushed/Sea 1/a.txt'],
    ]) {
      const rules = [`/ipfs/${path}`]
      await admin.changeDenyRules({ rules })
      const status = await statusOf(`${url}a.txt`)
      await admin.changeDenyRules({ rules, remove: true })
      expect(status, path).toBe(410)
    }
  })

  it('is refused if it was changed, has expired, or its user may not read the pin', async () => {
    const { name, cids } = await share('alice')
    const [request] = await Array.fromAsync(admin.requests({ name }))
    const sign = (token: string, changes = {}): string =>
      signedPath(
        token,
        { requestId: request?.id ?? '', path: 'hush.txt', expireAtMs: Date.now() + 60_000, ...changes },
        'a.txt',
      )
    const { alice, bob, ci } = peer.tokens
    const { requestId } = await as('bob').pin(cids[''] ?? '', { mode: 'direct' })
    const good = sign(alice)
    expect((await visit(base + good)).text).toBe(name)
    expect((await send(base + good, { method: 'POST' })).status).toBe(listener === 'api' ? 401 : 405)
    const changed = [good.replace('a.txt', 'a.html'), good.slice(0, 50) + good.slice(54), '/signed/x/a', '/signed//a']
    for (const path of [
      ...changed,
      sign(alice, { expireAtMs: 1 }),
      sign('wrong'),
      sign(ci),
      sign(bob),
      sign(bob, { requestId }),
    ]) {
      expect(await statusOf(base + path), path).toBe(403)
    }
  })
})

it('a running download ends with its link', async () => {
  await admin.add([{ path: 'film', content: new Uint8Array(64 << 20) }], { pin: { name: 'film' } })
  const response = await fetch(await admin.link('film'))
  await admin.unpin('film')
  const removedMs = performance.now()
  await vi.waitUntil(() => performance.now() > removedMs + 1000, { timeout: 10_000 })
  await expect(response.arrayBuffer()).rejects.toThrow('terminated')
})
