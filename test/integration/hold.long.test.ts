/** A backup is restored while its cluster has gone on. The tests of the first group are the steps of one story. */
import { signedPath } from '@pinset/endpoints'
import { silentLogger } from '@pinset/interface'
import { SOURCE_READER } from '@pinset/sources'
import { CID } from 'multiformats/cid'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'

import { createKey, keyToName, signRecord } from '../../packages/sharing/src/ipns/keys.ts'
import { LeaderJobs } from '../../packages/sharing/src/leader-jobs.ts'
import { type InProcessPeer, type PeerOptions, send, startPeer, until } from '../support/peers/index.ts'
import { createCarelessFeature } from './careless-feature.ts'

const RESUME = 'pinset cluster resume'
const AT_DOMAIN = { headers: { host: 'site.test' } }

async function addPage(peer: InProcessPeer, query: string, text: string): Promise<string> {
  const { '': cid } = await peer.add('root', query, { 'index.html': text })
  await peer.untilPinned(cid)
  return cid
}

async function restore(old: InProcessPeer, options?: PeerOptions): Promise<InProcessPeer> {
  return await startPeer({ ...options, backup: await buffer(old.cluster.backup()), tokens: old.tokens })
}

async function isPinned(peer: InProcessPeer, cid: string): Promise<boolean> {
  return (await peer.ask('root', `GET /allocations/${cid}`)).status === 200
}

async function findPublication(peer: InProcessPeer, key: string) {
  return (await Array.fromAsync(peer.admin.publications())).find(({ ipnsName }) => ipnsName === key)
}

async function findAddress(peer: InProcessPeer): Promise<string> {
  return String((await peer.cluster.id()).ipfs?.addresses[0])
}

/** Keeps the last record of each name, whatever its sequence number is. */
async function startRoutingServer() {
  const records = new Map<string, Buffer>()
  const respond = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const name = request.url?.split('/').at(-1) ?? ''
    if (request.method === 'PUT') records.set(name, await buffer(request))

    response.writeHead(records.has(name) ? 200 : 404, { 'content-type': 'application/vnd.ipfs.ipns-record' })
    response.end(records.get(name))
  }
  const server = createServer((request, response) => void respond(request, response).catch(() => response.destroy()))
  await once(server.listen(0, '127.0.0.1'), 'listening')

  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    has: (name: string, value: string) => records.get(name)?.includes(value) === true,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  }
}

describe('a restored cluster', () => {
  const owned = new AsyncDisposableStack()
  const warnings: string[] = []
  const keys = { site: '', blog: '', photo: '', list: '' }
  const cids = { site: '', newerSite: '', blog: '', newerBlog: '', photo: '', draft: '', expiring: '' }
  let routing: Awaited<ReturnType<typeof startRoutingServer>>
  let old: InProcessPeer
  let peer: InProcessPeer
  let outsider: InProcessPeer
  let link: string
  let listSequence: string | undefined

  beforeAll(async () => {
    routing = owned.use(await startRoutingServer())
    const settings = { 'ipfs.routing': [routing.url] }
    old = owned.use(await startPeer({ settings }))
    outsider = owned.use(await startPeer())

    for (const name of ['site', 'blog', 'photo'] as const) {
      cids[name] = await addPage(old, `name=${name}`, `old ${name}`)
      keys[name] = (await old.admin.addPublication({ name })).publication.ipnsName
      await until(() => routing.has(keys[name], cids[name]))
    }
    await old.admin.publish('site', { domain: 'site.test' })
    keys.list = (await old.admin.addPublication({ isList: true })).publication.ipnsName
    await until(() => routing.has(keys.list, '/ipfs/'))
    link = new URL(await old.admin.link(cids.site, { path: 'index.html' })).pathname
    const backup = await buffer(old.cluster.backup())

    cids.newerSite = await addPage(old, 'name=site', 'newer site')
    await old.must(['pin', 'set', 'photo', '--private'])
    await until(() => routing.has(keys.site, cids.newerSite))

    const logger = { ...silentLogger, warn: (message: string) => warnings.push(message) }
    peer = owned.use(await startPeer({ settings, logger, backup, tokens: old.tokens }))
    listSequence = (await findPublication(peer, keys.list))?.sequence
  })
  afterAll(() => owned.disposeAsync())

  it('fetches public content from outsiders', async () => {
    await peer.ask('root', `POST /pins/${cids.blog}?origins=${await findAddress(old)}`)
    await peer.untilPinned(cids.blog)
    expect((await peer.ask('reader', `GET /ipfs/${cids.blog}/index.html`)).text).toBe('old blog')
  })

  it('names the pins that stay on the old disk, and those that were private there', async () => {
    await old.shutDown()
    const { code, stderr } = await peer.run(['state', 'import-blocks', old.directory])
    expect(code).toBe(0)
    expect(stderr).toMatch(new RegExp(`not copied.*${cids.newerSite} site.*but private.*${cids.photo} photo`, 'su'))

    const onlyBlocks = await peer.run(['state', 'import-blocks', join(old.directory, 'ipfs')])
    expect(onlyBlocks.stderr).toContain('may have content that the cluster lacks')
  })

  it('serves nothing at its public gateway', async () => {
    const paths = [
      `/ipfs/${cids.site}/`,
      `/ipns/${keys.site}/`,
      `/ipns/${keys.list}/`,
      `/routing/v1/ipns/${keys.site}`,
      `/routing/v1/providers/${cids.site}`,
      link,
    ]
    for (const path of paths) expect((await peer.visit(path)).status, path).toBe(503)
    expect((await peer.visit('/', AT_DOMAIN)).status).toBe(503)
    await expect.poll(() => peer.must(['publish']), { timeout: 20_000 }).toMatch(/none.*lets it serve version 1/u)
  })

  it('neither serves nor makes links, and publishes nothing', async () => {
    expect((await send(`${peer.urls.api}${link}`)).status).toBe(503)
    await expect(peer.admin.link(cids.site)).rejects.toThrow(RESUME)
    await expect(peer.admin.addPublication({ name: 'site' })).rejects.toThrow(RESUME)
    await expect(peer.admin.publish('blog', { domain: 'blog.test' })).rejects.toThrow(RESUME)
  })

  it('serves the previews of its own web page, but no older ones', async () => {
    const [pin] = await Array.fromAsync(peer.admin.requests({ name: 'site' }))
    const shown = { requestId: String(pin?.id), path: 'index.html', expireAtMs: Date.now() + 60_000 }
    const preview = (epoch: number): string => signedPath(peer.tokens.root, { ...shown, epoch }, 'index.html')
    const { epoch } = peer.cluster.clusterStatus()

    expect((await send(`${peer.urls.api}${preview(epoch)}`)).text).toBe('old site')
    expect((await send(`${peer.urls.api}${preview(1)}`)).status).toBe(503)
    expect((await peer.visit(preview(epoch))).status).toBe(503)
  })

  it('gives no block to other IPFS nodes', async () => {
    await outsider.ask('root', `POST /pins/${cids.site}?origins=${await findAddress(peer)}`)

    const { access } = peer.node
    await until(() => access.publicPins(CID.parse(cids.site)).length > 0)
    expect(access.isPublic(CID.parse(cids.site))).toBe(false)
  })

  it('refuses followers', async () => {
    const follow = { name: 'copy', source: peer.urls.api, token: peer.tokens.root }
    await expect(outsider.admin.addFollow(follow)).rejects.toThrow('is on hold')
  })

  it.each([
    ['pinningService', 'GET /pins'],
    ['ipfsProxy', 'POST /api/v0/pin/ls'],
  ] as const)('refuses followers at its %s', async (api, line) => {
    const { headers } = await peer.ask('root', line, { api, headers: { 'user-agent': SOURCE_READER } })
    expect(headers['x-pinset-error']).toBe('ERR_ON_HOLD')
  })

  it('names the command in its status, log, metrics and alerts', async () => {
    expect((await peer.run(['cluster', 'status'])).stdout).toContain(RESUME)
    expect(warnings.join()).toContain(RESUME)
    expect(await peer.cluster.metrics()).toMatch(/pinset_problem\{feature="hold".*pinset cluster resume/u)
    await until(() => peer.cluster.alerts().some(({ message }) => message?.includes(RESUME)))
  })

  it('signs nothing, runs no job and deletes nothing, also after a restart', async () => {
    using report = vi.spyOn(LeaderJobs.prototype, 'report')
    cids.draft = await addPage(peer, 'name=notes&keep=1', 'draft')
    await addPage(peer, 'name=notes', 'final')
    cids.newerBlog = await addPage(peer, 'name=blog', 'newer blog')
    cids.expiring = await addPage(peer, 'name=brief&expire-in=1s', 'brief')
    await peer.must(['pin', 'set', 'photo', '--private'])
    await peer.restart()

    // Another cluster shows how long these tasks take.
    const { '': later } = await outsider.add('root', 'name=brief&expire-in=2s', { a: 'later' })
    await until(async () => !(await isPinned(outsider, later)))

    expect([await isPinned(peer, cids.draft), await isPinned(peer, cids.expiring)]).toEqual([true, true])
    // A pin that has expired, but stays, can still be changed.
    await peer.must(['pin', 'set', 'brief', '--private'])
    expect(await findPublication(peer, keys.blog)).toMatchObject({ value: `/ipfs/${cids.blog}` })
    expect(routing.has(keys.site, cids.newerSite)).toBe(true)
    expect(report, 'each round of a job reports its result').not.toHaveBeenCalled()
    expect((await peer.ask('root', 'POST /ipfs/gc')).text).toContain(RESUME)
  })

  it('goes on when an administrator resumes it', async () => {
    expect((await peer.ask('alice', 'POST /cluster/resume')).status).toBe(403)
    expect((await peer.run(['cluster', 'resume'])).stderr).toContain('pinset publish --pinset')

    expect((await peer.visit('/', AT_DOMAIN)).text).toBe('old site')
    expect((await peer.visit(link)).text).toBe('old site')
    expect((await peer.visit(`/ipfs/${cids.photo}/`)).status).toBe(404)
    await outsider.ask('root', `POST /pins/${cids.blog}?origins=${await findAddress(peer)}`)
    await outsider.untilPinned(cids.blog)
    await until(async () => !(await isPinned(peer, cids.draft)) && !(await isPinned(peer, cids.expiring)))
  })

  it('replaces an IPNS record only when a person publishes again', async () => {
    expect(await findPublication(peer, keys.blog)).toMatchObject({ value: `/ipfs/${cids.blog}` })
    expect(routing.has(keys.site, cids.newerSite)).toBe(true)
    expect((await findPublication(peer, keys.site))?.problem).toContain('may have lost a newer one')
    expect((await findPublication(peer, keys.list))?.sequence).toBe(listSequence)

    expect((await peer.admin.addPublication({ name: 'site' })).publication.problem).toBe('')
    await until(() => routing.has(keys.site, cids.site))
    await peer.admin.addPublication({ name: 'blog' })
    await until(() => routing.has(keys.blog, cids.newerBlog))
  })

  it('gets the newer pins of the old disk with the commands that `import-blocks` names', async () => {
    const file = join(await peer.writeFiles({}), 'old.backup')
    await peer.must(['state', 'export', '--data', old.directory, file])
    expect((await peer.run(['state', 'import', '--pins-only', file])).stderr).toContain('add --merge')
    await peer.must(['state', 'import', '--pins-only', '--merge', file])

    expect((await peer.run(['state', 'import-blocks', old.directory])).stderr).not.toContain('not copied')
    expect(await peer.must(['cat', 'site/index.html'])).toBe('newer site')
  })
})

describe('during a hold', () => {
  it('a new feature that never names the hold signs, serves and deletes nothing', async () => {
    using routing = await startRoutingServer()
    await using old = await startPeer()
    const privateKey = await createKey()
    const ipnsName = await keyToName(privateKey)
    const fields = { ipnsName, value: '/ipfs/bafkqaaa', sequence: '1', expiresMs: Date.now() + 3_600_000 }
    const signer = { isOnHold: () => false, status: () => old.cluster.clusterStatus() }
    const record = await signRecord(privateKey, fields, signer)

    const onWork = vi.fn<() => void>()
    const extraFeatures = [createCarelessFeature({ privateKey, ipnsName, record, onWork })]
    await using peer = await restore(old, { settings: { 'ipfs.routing': [routing.url] }, extraFeatures })
    const site = await addPage(peer, 'name=site&visibility=public', 'site')
    const first = await addPage(peer, '', 'first')
    const second = await addPage(peer, '', 'second')
    const third = await addPage(peer, '', 'third')

    const tryAll = async () => {
      const website = (await peer.visit('/', { headers: { host: 'careless.test' } })).status
      const openRoute = (await send(`${peer.urls.api}/careless`)).status
      const writes = new Set<number>()
      for (const path of ['sign', 'send', `remove/${first}`, `log/${second}`, `replace/${site}`]) {
        writes.add((await peer.ask('root', `POST /careless/${path}`)).status)
      }

      const pinned = await Promise.all([first, second, third].map((cid) => isPinned(peer, cid)))
      const isSent = routing.has(ipnsName, fields.value)
      return { website, openRoute, writes: [...writes], pinned, isSent, rounds: onWork.mock.calls.length }
    }

    const nothing = {
      website: 503,
      openRoute: 423,
      writes: [423],
      pinned: [true, true, true],
      isSent: false,
      rounds: 0,
    }
    expect(await tryAll()).toEqual(nothing)

    await peer.admin.resume()
    const all = { website: 200, openRoute: 204, writes: [204], pinned: [false, false, false], isSent: true, rounds: 1 }
    expect(await tryAll()).toEqual(all)
  })

  it('an administrator can still end sites and follows', async () => {
    await using list = createServer((_request, response) => response.end('bafkqaaly\n'))
    await once(list.listen(0, '127.0.0.1'), 'listening')
    await using old = await startPeer()
    await addPage(old, 'name=site', 'site')
    await old.admin.publish('site', { domain: 'site.test' })
    const { ipnsName } = (await old.admin.addPublication({ name: 'site' })).publication
    await old.admin.addFollow({ name: 'list', source: `http://127.0.0.1:${(list.address() as AddressInfo).port}/pins` })
    await until(() => isPinned(old, 'bafkqaaly'))

    await using peer = await restore(old)
    const paths = ['/domains/site.test', `/publications/${ipnsName}?delete-key=true`, '/follows/list?remove-pins=true']
    for (const path of paths) expect((await peer.ask('root', `DELETE ${path}`)).status, path).toBeLessThan(300)
    expect(await isPinned(peer, 'bafkqaaly')).toBe(false)
  })
})

describe('the hold', () => {
  const probe = async (peer: InProcessPeer): Promise<number> => (await peer.visit('/ipfs/bafkqaaa')).status

  it('learns from the old disk what was removed or kept since the backup', async () => {
    await using old = await startPeer()
    const removed = await addPage(old, 'name=removed&visibility=public', 'removed')
    await addPage(old, 'name=kept&keep=1', 'first')
    const idle = Array.from({ length: 11 }, (_, at) => `idle${at}`)
    for (const name of idle) await addPage(old, `name=${name}&keep=1`, 'idle')
    await using held = await restore(old)
    await old.admin.unpin(removed)
    for (const name of idle) await old.must(['pin', 'set', name, '--keep', '5'])
    await addPage(old, 'name=kept&keep=0', 'second')
    await old.shutDown()

    const { stderr } = await held.run(['state', 'import-blocks', old.directory])
    expect(stderr).toMatch(new RegExp(`but not pinned in.*${removed}.*deny rules`, 'su'))
    for (const name of idle) expect(stderr).toContain(`pinset pin set --keep 5 ${name}\``)
    expect(stderr).toMatch(/pinset pin set --keep all kept.*to bring them back/su)

    for (const name of idle) await held.must(['pin', 'set', '--keep', '5', name])
    await held.must(['pin', 'set', '--keep', 'all', 'kept'])
    expect((await held.run(['state', 'import-blocks', old.directory])).stderr).not.toContain('--keep')
  })

  it('leaves the IPNS name to the live cluster during a trial of a restore', async () => {
    using routing = await startRoutingServer()
    const settings = { 'ipfs.routing': [routing.url] }
    await using live = await startPeer({ settings })
    await addPage(live, 'name=site', 'saved')
    const { ipnsName } = (await live.admin.addPublication({ name: 'site' })).publication
    await using trial = await restore(live, { settings })
    const newer = await addPage(live, 'name=site', 'newer')
    await until(() => routing.has(ipnsName, newer))

    await trial.restart()
    await addPage(trial, 'name=site', 'only a trial')
    // A job would have run before this pin expires.
    const { '': timer } = await live.add('root', 'name=timer&expire-in=2s', { a: 'timer' })
    await until(async () => !(await isPinned(live, timer)))

    expect(routing.has(ipnsName, newer)).toBe(true)
  })

  it('covers a peer that joins, and begins again after each restore or recovery', async () => {
    await using old = await startPeer()
    await using first = await restore(old)
    await using joined = await startPeer({ joins: first })
    expect([await probe(old), await probe(first), await probe(joined)]).toEqual([200, 503, 503])

    await joined.admin.resume()
    await until(async () => (await probe(first)) === 200 && (await probe(joined)) === 200)
    await using second = await restore(first)
    expect(await probe(second)).toBe(503)

    await Promise.all([first.shutDown(), joined.shutDown()])
    expect((await joined.run(['cluster', 'recover', '--yes'])).stdout).toContain(RESUME)
    await joined.start()
    expect(await probe(joined)).toBe(503)
  })
})
