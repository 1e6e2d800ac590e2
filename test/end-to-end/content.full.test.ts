import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { packFiles } from '../support/pack-files.ts'
import {
  bytesOf,
  cidOf,
  ipfsNodeOf,
  SpawnedCluster,
  type SpawnedPeer,
  until,
} from '../support/processes/spawned-cluster.ts'

const MEGABYTE = 1 << 20

describe('content: add, pin, read (N=3)', () => {
  it('three peers pin a website of 2000 files, and each returns the same files with `pinset get` and in a browser; unpinning frees space on all', async () => {
    await using cluster = await SpawnedCluster.of(3)
    const [first, second, third] = [cluster.peer(1), cluster.peer(2), cluster.peer(3)]
    const site = join(cluster.directory, 'site')
    const files = new Map<string, Uint8Array>([
      ['film.bin', bytesOf('film', 5 * MEGABYTE + 17)],
      ['disc two/ünï 100%+&#?.txt', bytesOf('odd', 1000)],
      ['disc two/<script>alert(1)<.html', bytesOf('script', 1000)],
      ['disc two/empty', new Uint8Array(0)],
    ])
    for (let n = files.size; n < 2000; n += 1) files.set(`pages/${n % 20}/${n}.html`, bytesOf(`page ${n}`, 100 + n))
    for (const [path, bytes] of files) {
      mkdirSync(dirname(join(site, path)), { recursive: true })
      writeFileSync(join(site, path), bytes)
    }

    const cid = (await first.must('add', site, '--quieter', '--wait')).trim()
    const readBack = async (peer: SpawnedPeer): Promise<void> => {
      const copy = join(cluster.directory, `from ${peer.name}`)
      expect(await peer.must('get', 'site', '-o', copy)).toContain('2000 files')
      for (const [path, bytes] of files) {
        expect(Buffer.compare(readFileSync(join(copy, path)), bytes), `${path} from ${peer.name}`).toBe(0)
      }
      // Read only some files in the browser: the first ones and some of the pages.
      for (const [path, bytes] of [...files].filter((_, n) => n < 10 || n % 20 === 0)) {
        const url = path.split('/').map(encodeURIComponent).join('/')
        const page = new Uint8Array(await (await peer.fetch(`/ipfs/${cid}/${url}`)).arrayBuffer())
        expect(Buffer.compare(page, bytes), `${path} shown by ${peer.name}`).toBe(0)
      }
    }
    await readBack(first)

    const note = join(cluster.directory, 'note.txt')
    writeFileSync(note, bytesOf('note', 2 * MEGABYTE)) // a pack with less than a tenth of garbage keeps its size
    const noteCid = (await first.must('add', note, '--quieter', '--wait')).trim()
    await second.must('pin', 'rm', noteCid, '--wait')
    expect(Object.values(await first.statuses(noteCid))).toEqual(['unpinned', 'unpinned', 'unpinned'])
    expect(await first.pins()).not.toContain(noteCid)
    expect(await first.must('ipfs', 'gc')).toMatch(
      /^(?:peer-\d: deleted [1-9]\d* blocks?, freed [1-9][\d.]* .?B\n){3}$/,
    )

    // The other peers do not need the peer that has added the website.
    await first.stop()
    await Promise.all([readBack(second), readBack(third)])
  })

  it('new files are pinned at once although other pins have no content, and an IPFS node that hangs or dies delays only its own pins', async () => {
    await using cluster = await SpawnedCluster.of(1)
    const peer = cluster.peer(1)
    const pin = async (text: string): Promise<number> =>
      (await peer.fetch(`/pins/${cidOf(text)}`, { method: 'POST' })).status
    expect(new Set(await Promise.all(Array.from({ length: 300 }, (_, n) => pin(`nobody has ${n}`))))).toEqual(
      new Set([200]),
    )
    const add = async (name: string, ...flags: readonly string[]): Promise<string> => {
      writeFileSync(join(cluster.directory, name), name)
      return (await peer.must('add', join(cluster.directory, name), '--quieter', ...flags)).trim()
    }
    const cid = await add('behind', '--wait')

    process.kill(ipfsNodeOf(peer), 'SIGSTOP')
    await until('the status tells that the IPFS node hangs', async () =>
      (await peer.must('status', cid)).includes('PIN_ERROR: the IPFS node does not answer'),
    )
    expect(await pin('written meanwhile')).toBe(200)
    process.kill(ipfsNodeOf(peer), 'SIGCONT')
    await until('the hanging node continues', async () => Object.values(await peer.statuses(cid))[0] === 'pinned')

    process.kill(ipfsNodeOf(peer), 'SIGKILL')
    expect(await pin('written after the crash')).toBe(200)
    await until(
      'another IPFS node runs',
      async () => (await peer.cli('add', '--no-pin', join(cluster.directory, 'behind'))).code === 0,
    )
    await add('after the crash', '--wait')
  })

  it("reads from a broken disk of the leader's IPFS node stop no write, and go on at the others", async () => {
    await using cluster = await SpawnedCluster.of(3)
    const leader = await cluster.leader()
    const cids: string[] = []
    // The peer reads large blocks by itself.
    for (const [at, bytes] of [20_000, 200_000].flatMap((size) => Array<number>(6).fill(size)).entries()) {
      const file = join(cluster.directory, `file ${at}`)
      writeFileSync(file, bytesOf(`file ${at}`, bytes))
      const body = new FormData()
      body.append('file', new Blob([readFileSync(file)]), `file ${at}`)
      const added = await leader.fetch('/add?visibility=public', { method: 'POST', body })
      cids.push(((await added.json()) as { readonly cid: string }).cid)
    }
    for (const cid of cids) {
      await until('all peers have the file', async () =>
        Object.values(await leader.statuses(cid)).every((status) => status === 'pinned'),
      )
    }
    // The search for secrets has read the public files into the block cache. An unpin empties that cache.
    for (const method of ['POST', 'DELETE']) {
      expect((await leader.fetch(`/pins/${cidOf('removed')}`, { method })).status).toBe(200)
    }
    for (const path of packFiles(join(leader.directory, 'ipfs'))) {
      rmSync(path)
      execFileSync('mkfifo', [path]) // A read of this pipe waits forever, because nobody writes.
    }
    const readAll = (get: (path: string) => Promise<Response>): Promise<boolean[]> =>
      Promise.all(
        cids.map(async (cid, at) => {
          const bytes = await (await get(`/ipfs/${cid}`)).bytes()
          return readFileSync(join(cluster.directory, `file ${at}`)).equals(bytes)
        }),
      )
    const reads = readAll((path) => leader.fetch(path))

    for (let n = 0; n < 50; n += 1) {
      expect((await leader.fetch(`/pins/${cidOf(`disk ${n}`)}`, { method: 'POST' })).status).toBe(200)
    }
    expect(await cluster.leader()).toBe(leader)
    expect(await reads).not.toContain(false)

    const other = cluster.peers.find((peer) => peer !== leader) ?? leader
    const problem = `the IPFS node of ${leader.name} does not work: reads from the disk`
    const isNamed = async (): Promise<boolean> => (await (await other.fetch('/cluster')).text()).includes(problem)
    await until('the status names the leader', isNamed, { timeoutMs: 100_000, pauseMs: 1000 })
    expect(await readAll((path) => fetch(`${leader.runFile.gateway}${path}`))).not.toContain(false)
    await leader.must('get', cids[0] ?? '', '--output', join(cluster.directory, 'got'))
    expect(await leader.stop()).toBe(0)
  }, 360_000)
})
