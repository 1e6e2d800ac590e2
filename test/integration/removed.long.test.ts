/** What was removed can be listed and brought back. Each test has its own names and content. */
import type { ListedRequest, RemovedRequest } from '@pinset/client'
import { afterAll, describe, expect, it } from 'vitest'

import { cidText, lines, type Ran, startPeer, until } from '../support/peers/index.ts'

const peer = await startPeer()
afterAll(peer.stop)
const alice = peer.client('alice')

const run = (line: string): Promise<Ran> => peer.run(line.split(' '), { user: 'alice' })
const add = async (query: string, file: string): Promise<string> => (await peer.add('alice', query, { file }))['']
const listRemoved = (name: string): Promise<RemovedRequest[]> => Array.fromAsync(alice.removed({ name }))
const listVersions = (name: string): Promise<ListedRequest[]> => Array.fromAsync(alice.requests({ name }))
const refusal = (text: string): object => ({ code: 2, stderr: expect.stringContaining(text) })

describe('a removed pin', () => {
  const ways: Record<string, (cid: string, name: string) => Promise<unknown>> = {
    rm: (_, name) => run(`rm ${name}`),
    proxy: (cid) => peer.ask('alice', `POST /api/v0/pin/rm?arg=${cid}`),
    unpin: (_, name) => run(`unpin ${name}`),
    administrator: (cid) => peer.admin.unpin(cid),
    expiry: (_, name) => run(`pin set ${name} --expire-in 1s`),
    retention: (_, name) => add(`name=${name}&keep=1`, 'the next version'),
    import: async () => await peer.ask('alice', 'POST /pins?replace=true', { body: `${await cidText('')}\n` }),
  }

  it.each(Object.entries(ways))('is listed and comes back after %s', async (name, remove) => {
    const cid = await add(`name=${name}&meta-colour=red`, name)
    await remove(cid, name)
    await until(async () => (await listRemoved(name)).length > 0)
    expect((await run('undelete')).stdout).toContain(cid)

    expect(await run(`undelete ${name} --name old-${name}`)).toMatchObject({ code: 0 })
    await peer.admin.collectGarbage()
    expect((await run(`cat old-${name}/file`)).stdout).toBe(name)
    expect(await listVersions(`old-${name}`)).toMatchObject([
      { expireAtMs: null, successor: null, metadata: { colour: 'red' } },
    ])
  })

  it('gets its old place among the versions, once', async () => {
    for (const text of ['one', 'two', 'one']) await add('name=diary', text)
    const listIds = async (): Promise<unknown[]> =>
      (await listVersions('diary')).map(({ id, version }) => [id, version])
    const before = await listIds()
    await run('rm diary --all')
    const removed = await listRemoved('diary')

    expect(await run('undelete diary --all')).toMatchObject({ code: 0 })
    for (const each of removed) await alice.undelete(each)
    expect([await listIds(), await listRemoved('diary')]).toEqual([before, []])
  })

  it('is not lost to the retention of another folder', async () => {
    await add('name=thesis&source=nas:/thesis', 'the thesis')
    await run('rm thesis')
    await run('undelete thesis')

    const query = 'name=thesis&source=nas:/other&keep=1'
    await expect(add(query, 'no thesis')).rejects.toThrow('new-source')
    await add(`${query}&new-source=true`, 'no thesis')
  })

  it('pushes out no version, and joins no name that has begun again', async () => {
    for (const text of ['monday', 'tuesday']) await add('name=backup&keep=1', text)
    await until(async () => (await listRemoved('backup')).length > 0)
    expect(await run('undelete backup@1')).toMatchObject(refusal('--keep'))

    await run('pin set backup --keep 2')
    await run('undelete backup@1')
    expect(await listVersions('backup')).toMatchObject([2, 1].map((version) => ({ version, successor: null })))

    await run('rm backup --all')
    await add('name=backup', 'another project')
    expect(await run('undelete backup')).toMatchObject(refusal('--name'))
    await add('name=taken&keep=9', 'a third project')
    expect(await run('undelete backup --name taken')).toMatchObject(refusal('something else'))
  })

  it.each(['mode=direct', 'expire-in=1h'])('is listed beside a weaker pin: %s', async (query) => {
    const name = `weaker-${query.slice(0, 4)}`
    const cid = await add(`name=${name}`, name)
    await run(`rm ${name}`)
    await peer.ask('alice', `POST /pins/${cid}?name=${name}&visibility=private&${query}`)
    expect([(await listVersions(name)).length, (await listRemoved(name)).length]).toEqual([1, 1])
  })

  it('takes the last place under a retention only once', async () => {
    for (const text of 'ABC') await add('name=race', `race ${text}`)
    for (const line of ['rm race@1', 'rm race@2', 'pin set race --keep 2']) await run(line)

    await Promise.allSettled((await listRemoved('race')).map((each) => alice.undelete(each)))
    expect(await listVersions('race')).toHaveLength(2)
  })

  it('becomes public only on request', async () => {
    const leak = await add('name=leak&visibility=public', 'a mistake')
    await run('rm leak')
    await run('undelete leak')
    expect(await listVersions('leak')).toMatchObject([{ visibility: 'private' }])
    expect((await peer.visit(`/ipfs/${leak}/file`)).status).toBe(404)

    for (const text of ['home', 'draft']) await add('name=site&visibility=public', text)
    await run('rm site@2')
    expect(await run('undelete site')).toMatchObject(refusal('site is public'))
    expect((await run('undelete site --public')).stdout).toBe('site@2 is back, as a public pin\n')
  })

  it('belongs to its owner', async () => {
    await add('name=letters', 'letters')
    await run('rm letters')
    const path = `/removed/${(await listRemoved('letters'))[0]?.id}`

    expect(lines(await peer.ask('bob', 'GET /removed'))).toEqual([])
    expect((await peer.ask('bob', 'GET /removed?owner=alice')).status).toBe(403)
    expect((await peer.ask('bob', `POST ${path}`)).status).toBe(404)
    expect((await peer.ask('bob', `POST ${path}?owner=alice`)).status).toBe(403)
    expect((await peer.ask('ci', `POST ${path}`)).status).toBe(403)
    expect(await peer.run(['undelete', 'letters', '--owner', 'alice'])).toMatchObject({ code: 0 })
    expect(await listVersions('letters')).toHaveLength(1)
  })

  it('stays away if a deny rule or the quota forbids it', async () => {
    const { '': cid } = await peer.add('bob', 'name=film', { file: 'film' })
    const undelete = (): Promise<Ran> => peer.run(['undelete', 'film'], { user: 'bob' })
    await peer.admin.unpin(cid)

    await peer.run(['users', 'set', 'bob', '--max-bytes', '10B'])
    expect(await undelete()).toMatchObject(refusal('quota'))
    await peer.run(['deny', 'add', cid])
    expect(await undelete()).toMatchObject(refusal('deny'))
  })

  it('stays away if its content is gone', async () => {
    const cid = await add('name=gone', 'gone')
    await run('rm gone')
    await until(async () => {
      await peer.admin.collectGarbage()
      return (await alice.has([cid])).includes(false)
    })

    expect(await run('undelete gone')).toMatchObject(refusal('no running peer has'))
    expect(await listVersions('gone')).toEqual([])
  })

  it('comes back through a peer that has joined later', async () => {
    await using first = await startPeer()
    const { '': cid } = await first.add('root', 'name=photos&replication=1', { file: 'cat' })
    await first.run(['rm', 'photos'])

    await using second = await startPeer({ joins: first })
    await second.cluster.ready()
    expect(await second.run(['undelete', 'photos'])).toMatchObject({ code: 0 })
    await first.untilPinned(cid)
  })
})
