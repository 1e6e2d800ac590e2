/** A move from IPFS Cluster. The Kubos themselves tell what they pin and store. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { bytesOf, SpawnedCluster, until } from '../support/processes/spawned-cluster.ts'

const BYTES = 300_000
const OLD_PEER = '12D3KooWFmSmBHfALDkBTX2HMg73ErzQ44eCGXL6Z5mAAt69e7z6'

/** Adds a file of two blocks with a pin that has no name, as IPFS Cluster does. */
async function add(kubos: readonly TestKubo[], seed: string): Promise<string> {
  const form = new FormData()
  form.append('file', new Blob([bytesOf(seed, BYTES)]))
  const [response = ''] = await Promise.all(kubos.map((kubo) => kubo.call('add', form)))
  return (JSON.parse(response) as { Hash: string }).Hash
}

/** A line of `ipfs-cluster-service state export`. */
function lineOf(cid: string, factor: number, second: number, more: object = {}): string {
  const line = {
    replication_factor_min: factor,
    replication_factor_max: factor,
    name: '',
    mode: 'recursive',
    shard_size: 0,
    user_allocations: null,
    expire_at: '0001-01-01T00:00:00Z',
    metadata: null,
    pin_update: null,
    origins: [],
    cid,
    type: 'pin',
    allocations: factor === -1 ? [] : [OLD_PEER],
    max_depth: -1,
    reference: null,
    timestamp: new Date(Date.UTC(2021, 0, 1, 0, 0, second)).toISOString().replace('.000', ''),
  }
  return `${JSON.stringify({ ...line, ...more })}\n`
}

async function contentsOf(kubo: TestKubo): Promise<{ pins: string[]; blocks: string[]; count: number }> {
  const linesOf = async (call: string): Promise<string[]> => (await kubo.call(call)).split('\n').filter(Boolean).sort()
  const { NumObjects: count } = JSON.parse(await kubo.call('repo/stat')) as { NumObjects: number }
  const pins = await linesOf('pin/ls?type=recursive&names=true&stream=true')
  return { pins, blocks: await linesOf('refs/local'), count }
}

async function isPinned(kubo: TestKubo, cid: string): Promise<boolean> {
  return (await kubo.call('pin/ls?type=recursive&names=true')).includes(cid)
}

describe.skipIf(!hasKubo)('a take-over from IPFS Cluster', () => {
  it('copies nothing, makes the listed pins removable, and leaves all other pins alone (N=3)', async () => {
    await using stack = new AsyncDisposableStack()
    const kubos = await Promise.all([TestKubo.start(), TestKubo.start(), TestKubo.start()])
    for (const kubo of kubos) stack.use(kubo)
    const [a, b, c] = kubos
    const all = () => Promise.all(kubos.map(contentsOf))
    const diary = await add(kubos, 'diary')
    const named = await add([a], 'named')
    await a.call(`pin/add?arg=${named}&name=mine`)
    for (const kubo of kubos) await kubo.call('repo/gc')
    const ownContents = await all()

    const places = [[a], [b], [c], [a, b], [b, c], [a, c], kubos]
    const lines = [lineOf(named, 1, 0)]
    const cids = [named]
    for (const [at, holders] of [...places, ...places].entries()) {
      const cid = await add(holders, `listed ${at}`)
      const more = at === 0 ? { name: 'n'.repeat(300), metadata: { note: 'v'.repeat(1500) } } : {}
      lines.push(lineOf(cid, holders === kubos ? -1 : holders.length, at + 1, more))
      cids.push(cid)
    }
    const before = await all()

    const cluster = stack.use(new SpawnedCluster())
    const first = await cluster.add(['--ipfs', a.socket])
    const invitation = (await first.must('invite')).trim()
    const [second, third] = [
      await cluster.add(['--join', invitation, '--ipfs', b.socket]),
      await cluster.add(['--join', invitation, '--ipfs', c.socket]),
    ]
    await cluster.allVoters(3)
    const file = join(cluster.directory, 'pins.json')
    writeFileSync(file, lines.join(''))
    const token = (await first.must('users', 'add', 'alice', '--scope', 'pin')).trim()
    const takeOver = ['state', 'import', '--adopt', '--owner', 'alice', file]

    await third.kill()
    await cluster.leader([first, second])
    expect((await first.cli(...takeOver)).stderr).toContain('needs all peers and their IPFS nodes, but peer-3')
    expect(await first.pins()).toEqual(new Set())
    await third.start()
    const forecast = await until('all peers respond', async () => {
      const { code, stderr } = await first.cli(...takeOver, '--dry-run')
      return code === 0 && stderr
    })
    expect(forecast).toContain('would take over 24 pins of the Kubos')
    expect(forecast).toContain('no content would be copied')

    // Three copies of everything need 2 more of 7 files, and 1 more of 6 files.
    const { stdout } = await first.cli(...takeOver, '--dry-run', '--replication', '3', '--json')
    const { TotalSize } = JSON.parse(await a.call(`dag/stat?arg=${named}&progress=false`)) as { TotalSize: number }
    expect(JSON.parse(stdout.trim().split('\n').at(-1) ?? '')).toMatchObject({
      adoption: { copies: 20, bytes: 20 * TotalSize },
    })

    await until('the leader knows all peers', async () => (await second.cli(...takeOver)).code === 0)
    expect((await first.cli(...takeOver)).stderr).toContain('the pinset has all pins of the list already')
    await cluster.agree()
    for (const cid of cids) {
      await until(`${cid} is verified`, async () =>
        Object.values(await first.statuses(cid)).every((status) => status === 'pinned' || status === 'remote'),
      )
    }
    const after = (await all()).map((each) => ({ ...each, pins: each.pins.filter((pin) => !pin.includes('pinset-')) }))
    expect(after, 'no block was copied, and no old pin has changed').toEqual(before)
    const exported = (await first.must('state', 'export', '--pins-only')).trim().split('\n')
    const essence = (line: string): string => {
      const { cid, name, metadata, timestamp, user_allocations } = JSON.parse(line) as Record<string, unknown>
      return JSON.stringify([cid, name, metadata, Date.parse(String(timestamp)), user_allocations])
    }
    expect(exported.map(essence).sort()).toEqual(lines.map(essence).sort())
    expect(exported.filter((line) => !line.includes('"owner":"alice"') || line.includes('"private"'))).toEqual([])
    const service = async (path: string): Promise<unknown> =>
      await (
        await fetch(`${first.runFile.pinningService}${path}`, { headers: { authorization: `Bearer ${token}` } })
      ).json()
    expect(await service('/pins?limit=100')).toMatchObject({
      results: cids.map((cid) => ({ pin: { cid } })).toReversed(),
    })
    expect(await service(`/pins/${named}`), 'the old request id').toMatchObject({ pin: { cid: named } })

    await first.must('pin', 'add', diary, '--replication', 'all', '--wait')
    await third.kill()
    await cluster.leader([first, second])
    for (const cid of [...cids, diary]) expect((await first.fetch(`/pins/${cid}`, { method: 'DELETE' })).ok).toBe(true)
    await third.start()
    for (const cid of cids.slice(1)) {
      for (const kubo of kubos) await until(`${cid} is unpinned`, async () => !(await isPinned(kubo, cid)))
    }
    await until('only the other pins and their blocks are left', async () => {
      await first.must('ipfs', 'gc')
      expect(await all()).toEqual(ownContents)
      return true
    })
    await until('the status names the pin that keeps the content', async () =>
      (await first.must('status', named)).includes(`ipfs pin rm ${named}`),
    )

    const surplus = await add(kubos, 'surplus')
    writeFileSync(file, lineOf(surplus, 2, 0))
    // A take-over that stops after it has recorded a pin leaves the same state.
    await until(
      'the pin is recorded',
      async () => (await first.cli(...takeOver.filter((word) => word !== '--adopt'))).code === 0,
    )
    expect((await first.cli(...takeOver)).stderr).toContain('1 copy is more than the pins need')
    await until('the third copy is handed over', async () => {
      const arePinned = await Promise.all(kubos.map((kubo) => isPinned(kubo, surplus)))
      return arePinned.filter(Boolean).length === 2
    })
  })

  it.each(['direct', 'recursive'])('frees shards with a %s index once the file is verified (N=2)', async (mode) => {
    await using a = await TestKubo.start()
    await using b = await TestKubo.start()
    const link = async (kubo: TestKubo, cids: readonly string[], pin: boolean): Promise<string> => {
      const form = new FormData()
      const links = Object.fromEntries(cids.map((cid, at) => [at, { '/': cid }]))
      form.append('file', new Blob([JSON.stringify(links)]))
      return (JSON.parse(await kubo.call(`dag/put?pin=${pin}`, form)) as { Cid: { '/': string } }).Cid['/']
    }
    const pinsBefore = await a.call('pin/ls')
    const film = await add([a, b], 'film')
    const leaves = (await a.run('refs', film)).trim().split('\n')
    const shards = [await link(a, leaves.slice(0, 1), true), await link(b, leaves.slice(1), true)]
    const index = await link(b, shards, false)
    await link(b, leaves.slice(0, 1), false)
    await b.call(`pin/add?recursive=${mode === 'recursive'}&arg=${index}`)
    // The first block of the file is missing for now.
    const root = new FormData()
    root.append('file', new Blob([await a.call(`dag/get?arg=${film}`)]))
    for (const kubo of [a, b]) {
      for (const call of [`pin/rm?arg=${film}`, 'repo/gc']) await kubo.call(call)
    }

    await using cluster = new SpawnedCluster()
    const peer = await cluster.add(['--ipfs', a.socket])
    await cluster.add(['--join', (await peer.must('invite')).trim(), '--ipfs', b.socket])
    await until('both peers are members', async () => (await peer.must('peers', 'ls')).includes('peer-2'))
    await peer.must('users', 'add', 'alice', '--scope', 'pin')
    const file = join(cluster.directory, 'pins.json')
    const lines = shards.map((cid) => lineOf(cid, 1, 0, { type: 'shard-pin' }))
    writeFileSync(file, [...lines, lineOf(film, -1, 0, { type: 'meta-pin', reference: index })].join(''))
    const takeOver = ['state', 'import', '--adopt', '--owner', 'alice', file]
    await until('the leader knows all peers', async () => (await peer.cli(...takeOver)).code === 0)
    const { code, stderr } = await peer.cli(...takeOver, '--wait', '--wait-timeout', '1s')
    expect([code, stderr]).toEqual([62, expect.stringContaining('took over 3 pins')])
    expect(stderr).not.toContain('no peer has')
    expect(await peer.pins()).toEqual(new Set([film, index, ...shards]))

    await a.call('dag/put?store-codec=dag-pb', root)
    await until('the shards have left the pinset', async () => (await peer.pins()).size === 1)
    expect(await peer.must(...takeOver, '--wait')).toBe('verified on 2 machines: 1 of 1 pin\n')
    await peer.fetch(`/pins/${film}`, { method: 'DELETE' })
    for (const kubo of [a, b]) await until('the pins are gone', async () => (await kubo.call('pin/ls')) === pinsBefore)
  })

  it('fetches the content from the old Kubo into a built-in node (N=1)', async () => {
    await using kubo = await TestKubo.start()
    await using cluster = await SpawnedCluster.of(1)
    const peer = cluster.peer(1)
    const cid = await add([kubo], 'film')
    const file = join(cluster.directory, 'pins.json')
    writeFileSync(file, lineOf(cid, -1, 0))
    expect((await peer.cli('state', 'import', '--adopt', '--dry-run', file)).stderr).toContain('no peer has 1 pin')

    await peer.must('state', 'import', '--origin', await kubo.address(), file)
    await until('the content is there', async () => Object.values(await peer.statuses(cid))[0] === 'pinned')
    await kubo.stop()
    const bytes = new Uint8Array(await (await peer.fetch(`/ipfs/${cid}`)).arrayBuffer())
    expect(Buffer.compare(bytes, bytesOf('film', BYTES))).toBe(0)
  })
})
