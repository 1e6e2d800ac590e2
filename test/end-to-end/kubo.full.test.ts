import { statSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'

import { pinList, storeBlocks } from '../../benchmarks/support/http-content.ts'
import { untilPinned } from '../../benchmarks/support/pin-systems.ts'
import { startCountedKubo } from '../support/kubo/counted-kubo.ts'
import { hasKubo, ipfs, TestKubo } from '../support/kubo/test-kubo.ts'
import { bytesOf, SpawnedCluster, until } from '../support/processes/spawned-cluster.ts'

const BYTES = 1_000_000

/** Does the same as `ipfs add`. */
async function addAsUser(kubo: TestKubo, seed: string): Promise<string> {
  const form = new FormData()
  form.append('file', new Blob([bytesOf(seed, BYTES)]))
  return (JSON.parse(await kubo.call('add?cid-version=1', form)) as { Hash: string }).Hash
}

async function isPinned(kubo: TestKubo, cid: string): Promise<boolean> {
  return (await kubo.call('pin/ls?type=recursive&names=true')).includes(cid)
}

describe.skipIf(!hasKubo)('a peer whose Kubo needs a token (N=1)', () => {
  it('says what to do, pins with the token from a file, and never prints it', async () => {
    const authorization = { AuthSecret: 'bearer:sesame', AllowedPaths: ['/api/v0'] }
    await using kubo = await TestKubo.start({ config: { 'API.Authorizations': { pinset: authorization } } })
    await using cluster = new SpawnedCluster()
    const peer = await cluster.add(['--ipfs', await kubo.url()])
    expect(await peer.must('id')).toContain('pinset config ipfs.authFile FILE')
    const file = join(cluster.directory, 'kubo-secret')
    writeFileSync(file, 'bearer:sesame\n')
    await peer.must('config', 'ipfs.authFile', file)
    await peer.stop()
    await peer.start()
    writeFileSync(join(cluster.directory, 'song'), 'la la')
    const song = (await peer.must('add', join(cluster.directory, 'song'), '--wait', '--quieter')).trim()
    expect(await kubo.run('pin', 'ls', '--api-auth=bearer:sesame')).toContain(song)
    expect((await peer.must('config')) + peer.log).not.toContain('sesame')
  })
})

describe.skipIf(!hasKubo)('peers with a Kubo each (N=3)', () => {
  it('make at most four calls for each pin of a list, and read each block', async () => {
    await using stack = new AsyncDisposableStack()
    const kubos = await Promise.all([1, 2, 3].map(() => startCountedKubo(stack)))
    const cluster = stack.use(new SpawnedCluster())
    for (const { url } of kubos) {
      const invitation = cluster.peers.length === 0 ? [] : ['--join', (await cluster.peer(1).must('invite')).trim()]
      await cluster.add([...invitation, '--ipfs', url])
    }
    await cluster.allVoters(3)

    // The first pin waits until the Kubos are connected.
    const [first = '', ...cids] = await storeBlocks(cluster.peer(2), 129)
    await cluster.peer(1).must('pin', 'add', first, '--wait')
    for (const { calls } of kubos) calls.clear()
    await pinList(cluster.peer(1), cids)
    await untilPinned(cluster.peers, cids.length + 1, 60)

    for (const { calls } of kubos) {
      const total = [...calls.values()].reduce((sum, each) => sum + each)
      expect(total, [...calls].join(' ')).toBeLessThanOrEqual(4 * cids.length)
      expect(calls.get('block/get')).toBeGreaterThanOrEqual(cids.length)
    }
  })
})

describe.skipIf(!hasKubo)('peers with Kubo and with the IPFS node of Pinset (N=3)', () => {
  it("all peers pin what a user adds to Kubo, the user's own pins stay, and a peer starts without its Kubo", async () => {
    await using stack = new AsyncDisposableStack()
    const [first, third] = await Promise.all([TestKubo.start(), TestKubo.start()])
    for (const kubo of [first, third]) stack.use(kubo)
    const diary = await addAsUser(third, 'diary')
    await third.stop()

    const cluster = stack.use(new SpawnedCluster())
    for (const kubo of [first, undefined, third]) {
      const [founder] = cluster.peers
      const invitation = founder === undefined ? [] : ['--join', (await founder.must('invite')).trim()]
      await cluster.add([...invitation, ...(kubo === undefined ? [] : ['--ipfs', kubo.socket])])
    }
    await cluster.allVoters(3)
    expect(await cluster.peer(3).must('id')).toContain('Is it running?')
    await third.resume()

    const film = await addAsUser(first, 'film')
    await cluster.peer(2).must('pin', 'add', film, '--wait')
    for (const kubo of [first, third]) expect(await isPinned(kubo, film)).toBe(true)
    await first.stop()
    await third.stop()
    const back = new Uint8Array(await (await cluster.peer(2).fetch(`/ipfs/${film}`)).arrayBuffer())
    expect(Buffer.compare(back, bytesOf('film', BYTES))).toBe(0)
    await Promise.all([first.resume(), third.resume()])

    writeFileSync(join(cluster.directory, 'song'), bytesOf('song', BYTES))
    utimesSync(join(cluster.directory, 'song'), new Date(), new Date(2001, 5))
    const song = (await cluster.peer(2).must('add', join(cluster.directory, 'song'), '--wait', '--quieter')).trim()
    for (const kubo of [first, third]) expect(await isPinned(kubo, song)).toBe(true)
    const sameSong = await cluster.peer(1).must('add', join(cluster.directory, 'song'), '--quieter')
    expect(sameSong.trim(), 'both kinds of nodes make the same CID').toBe(song)
    await cluster.peer(3).must('get', 'song', '-o', join(cluster.directory, 'copy'))
    expect(statSync(join(cluster.directory, 'copy')).mtime).toEqual(new Date(2001, 5))

    const put = ipfs(cluster.peer(1).runFile.ipfsProxy ?? '', 'block', 'put', '--pin')
    put.stdin.end('a block')
    const block = (await text(put.stdout)).trim()
    await first.call('repo/gc')
    expect(await first.call(`block/get?arg=${block}&offline=true`), 'protected at once').toBe('a block')
    await until('the block is on the other Kubo', () => isPinned(third, block))
    await cluster.peer(2).must('pin', 'rm', block, '--wait')
    expect(await isPinned(first, block), 'the cluster removes its own pins').toBe(false)

    await cluster.peer(2).must('pin', 'rm', film, '--wait')
    expect(await isPinned(third, film), 'Pinset pinned the film there').toBe(false)
    expect(await isPinned(first, film), 'a user added the film there').toBe(true)
    expect(await isPinned(third, diary), 'the pinset never had the diary').toBe(true)
  })
})
