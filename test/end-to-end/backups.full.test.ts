import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { packedBlocks, rot } from '../support/pack-files.ts'
import {
  bytesOf,
  cidOf,
  PinsetCluster,
  SpawnedCluster,
  type SpawnedPeer,
  until,
} from '../support/processes/spawned-cluster.ts'

const [A, B, C, D] = ['a', 'b', 'c', 'd'].map(cidOf) as [string, string, string, string]

/** `CID name` of each pin in an export. */
function pinsIn(text: string): string[] {
  const lines = text.split('\n').filter((line) => line !== '')
  return lines.map((line) => JSON.parse(line) as { cid: string; name: string }).map(({ cid, name }) => `${cid} ${name}`)
}

/** How often the peer has synced its disk. */
async function syncs(peer: SpawnedPeer): Promise<number> {
  const text = await (await peer.fetch('/metrics')).text()
  return Number(/^pinset_disk_sync_duration_seconds_count (\d+)$/mu.exec(text)?.[1])
}

describe('backups', () => {
  it('return to an export after a mistake, with all files, and check that all peers have the same pins (N=3)', async () => {
    await using cluster = await SpawnedCluster.of(3)
    const [first, second, third] = [cluster.peer(1), cluster.peer(2), cluster.peer(3)]
    for (const [cid, name] of Object.entries({ [A]: 'a', [B]: 'b', [C]: 'c' })) {
      await first.must('pin', 'add', cid, '--name', name, '--no-status')
    }
    const photo = join(cluster.directory, 'photo.jpg')
    writeFileSync(photo, bytesOf('photo', 600_000))
    const photoCid = (await first.must('add', photo, '--quieter', '--wait')).trim()
    const file = join(cluster.directory, 'pins.ndjson')
    await first.must('state', 'export', '--pins-only', file)

    await first.must('pin', 'rm', A, '--no-status')
    await first.must('pin', 'rm', 'photo.jpg', '--wait')
    await first.must('pin', 'add', B, '--name', 'b', '--metadata', 'wrong=yes', '--no-status')
    await first.must('pin', 'add', D, '--name', 'new', '--no-status')
    await until('the second peer has the newest pins', async () => (await second.pins()).has(D))
    const restored = await second.cli('state', 'import', '--replace', '--yes', file)
    expect(restored).toMatchObject({ code: 0, stderr: expect.stringContaining('+2 −1 ~1') as string })
    expect(restored.stderr).not.toContain('changed meanwhile')
    expect(await third.must('verify')).toBe('3 of 3 peers hold the same 4 pins\n')
    expect(await third.must('state', 'export', '--pins-only')).toBe(readFileSync(file, 'utf8'))
    expect((await first.cli('state', 'import', '--replace', file)).stderr).toContain('has all pins of the list already')
    await until('all peers have the photo again', async () =>
      Object.values(await third.statuses(photoCid)).every((status) => status === 'pinned'),
    )
    await third.must('get', 'photo.jpg', '-o', `${photo}.copy`)
    expect(readFileSync(`${photo}.copy`).equals(readFileSync(photo))).toBe(true)

    await first.kill()
    expect(await third.cli('verify')).toMatchObject({
      code: 2,
      stdout: '2 of 3 peers hold the same 4 pins; peer-1 does not answer\n',
    })
  })

  it('bring back the order, the numbers and the ids of versions (N=1)', async () => {
    await using cluster = await PinsetCluster.of(1)
    const peer = cluster.peer(1)
    const call = async (method: string, path: string): Promise<string> =>
      await (await peer.fetch(path, { method })).text()
    for (const owner of ['local', 'alice']) {
      for (const cid of [D, A, B, A, C]) await call('POST', `/pins/${cid}?name=site&keep=0&owner=${owner}`)
    }
    await call('DELETE', `/pins/${D}`)
    await call('POST', '/names/prune?name=site&owner=alice&keep=2')
    const before = await call('GET', '/requests')
    expect(
      before
        .match(/"version":\d/gu)
        ?.join('')
        .replaceAll(/\D/gu, ''),
    ).toBe('54325432')
    expect(before.match(/"successor":"/gu)).toHaveLength(2)
    const file = join(cluster.directory, 'pins.ndjson')
    await peer.must('state', 'export', '--pins-only', file)

    for (const cid of [A, B, C]) await call('DELETE', `/pins/${cid}`)
    await peer.must('state', 'import', file)
    expect(await call('GET', '/requests')).toBe(before)
    expect((await peer.cli('state', 'import', '--replace', file)).stderr).toContain('has all pins of the list already')
  })

  it('an export of a stopped peer also has changes that only its log has (N=2)', async () => {
    await using cluster = await PinsetCluster.of(2)
    const [leader, follower] = [await cluster.leader(), await cluster.follower()]
    await leader.must('pin', 'add', A, '--name', 'a', '--no-status')
    await leader.must('pin', 'add', B, '--name', 'b', '--no-status')
    await follower.kill()
    const unanswered: Promise<unknown>[] = []
    for (const pin of [`${B}?replication=-1`, `${C}?name=c`]) {
      const before = await syncs(leader)
      unanswered.push(leader.fetch(`/pins/${pin}`, { method: 'POST' }).catch(() => {}))
      await until('the pin is in the log', async () => (await syncs(leader)) > before)
    }
    expect([...(await leader.pins())].sort()).toEqual([A, B].sort())
    await leader.kill()
    await Promise.all(unanswered)

    const stopped = await leader.cli('state', 'export', '--pins-only')
    expect(stopped).toMatchObject({ code: 0, stderr: expect.stringContaining('is stopped') as string })
    expect(pinsIn(stopped.stdout).sort()).toEqual([`${A} a`, `${B} b`, `${B} `, `${C} c`].sort())
    // The peer can still start, and has not changed.
    await Promise.all([leader.start(), follower.start()])
    await cluster.allVoters(2)
    expect(await leader.must('verify')).toContain('2 of 2 peers hold the same')
  })

  it('a damaged file on the disk of one peer comes again from another (N=2)', async () => {
    await using cluster = await SpawnedCluster.of(2)
    const [first, second] = [cluster.peer(1), cluster.peer(2)]
    const path = join(cluster.directory, 'film.bin')
    writeFileSync(path, bytesOf('film', 3_000_000))
    await first.must('add', path, '--wait')
    for (const block of packedBlocks(join(first.directory, 'ipfs')).slice(0, 1)) rot(block)

    expect(await second.must('verify', '--content', 'film.bin')).toMatch(
      /^peer-1: checked \d+ blocks, 1 damaged or lost block came again from other peers\npeer-2: checked \d+ blocks, none is damaged\n$/u,
    )
    await second.kill()
    const { stdout } = await first.cli('verify', '--content')
    expect(stdout).toMatch(/^peer-1: checked \d+ blocks, none is damaged\npeer-2: ERROR: /u)
    await first.must('get', 'film.bin', '-o', `${path}.copy`)
    expect(readFileSync(`${path}.copy`).equals(readFileSync(path))).toBe(true)

    // The disk of the killed peer is enough. The names are in its pinset, or else in a backup.
    const listing = (): string => execFileSync('ls', ['-lRA', '--full-time', second.directory]).toString()
    const before = listing()
    expect(await second.must('ls')).toMatch(/\tfilm\.bin@1\n$/u)
    await second.must('get', 'film.bin', '-o', `${path}.disk`)
    expect(listing()).toBe(before)
    rmSync(join(second.directory, 'consensus'), { recursive: true })
    mkdirSync(join(second.directory, 'backups'))
    const backup = join(second.directory, 'backups', 'pinset-2030-01-01T00-00-00Z.backup')
    await first.must('state', 'export', backup)
    await second.must('get', 'film.bin', '-o', `${path}.backup`)
    for (const copy of ['disk', 'backup']) expect(readFileSync(`${path}.${copy}`).equals(readFileSync(path))).toBe(true)
  })
})
