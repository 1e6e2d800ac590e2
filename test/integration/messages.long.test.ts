/** Messages name the real cause, and no secret. */
import { type LogFields, silentLogger } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { sha256 } from 'multiformats/hashes/sha2'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, rm, truncate } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'

import { dagCbor } from '../../packages/dag/src/codecs/ipld-codecs.ts'
import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { packedBlocks } from '../support/pack-files.ts'
import { blocksToCar, cidText, type InProcessPeer, OTHER_PEER_IDS, startPeer } from '../support/peers/index.ts'

const warnings: string[] = []
const peer = await startPeer({ logger: { ...silentLogger, warn: (message) => void warnings.push(message) } })
afterAll(peer.stop)

const DEAD_ORIGIN = `/ip4/127.0.0.1/tcp/1/p2p/${OTHER_PEER_IDS[0]}`
const SOON = { timeout: 20_000, interval: 200 }

async function readError(on: InProcessPeer, cid: string): Promise<string | undefined> {
  return (await on.cluster.status(CID.parse(cid))).peers[0]?.error
}

describe('a pin that does not arrive', () => {
  it.for(['built-in', 'Kubo'])('names its dead origin at once, with a %s node', async (kind, { skip }) => {
    skip(kind === 'Kubo' && !hasKubo)
    await using kubo = kind === 'Kubo' ? await TestKubo.start() : undefined
    await using own = await startPeer({ settings: { 'ipfs.api': await kubo?.url() } })
    const cid = await cidText('at a dead origin')
    await own.must(['pin', 'add', cid, '--no-status', '--origin', DEAD_ORIGIN])

    await expect.poll(() => readError(own, cid), SOON).toMatch(/127\.0\.0\.1\/tcp\/1\b.*Check that the origins/u)
    expect(await readError(own, cid)).not.toContain('--origin')
  })

  it('is not called private while its node catches up with the public pins', async () => {
    await using own = await startPeer()
    const cid = await cidText('public and absent')
    own.node.access.mayAskOutsiders = () => false
    await own.must(['pin', 'add', cid, '--no-status', '--public'])

    await expect.poll(() => readError(own, cid), SOON).toContain('only members')
    expect(await readError(own, cid)).not.toMatch(/private|not public/u)
  })

  it('names the quota that blocks it, also in the counts for the web page', async () => {
    await using own = await startPeer()
    const { '': cid } = await peer.add('root', 'name=large&visibility=public', { film: randomBytes(2_000_000) })
    await peer.untilPinned(cid)
    const { addresses = [] } = (await peer.cluster.id()).ipfs ?? {}
    await own.must(['users', 'set', 'bob', '--max-bytes', '1MB'])
    await own.must(['pin', 'add', cid, '--no-status', '--origin', addresses[0] ?? ''], { user: 'bob' })

    await expect.poll(() => readError(own, cid), SOON).toContain('quota')
    for (const user of ['root', 'bob'] as const) {
      await expect.poll(() => own.client(user).copies(), SOON).toMatchObject({ withoutCopy: 1, lacksRoom: true })
    }
  })
})

describe('the word "damaged"', () => {
  it('is not used for a block that nobody has sent', async () => {
    const { stderr } = await peer.run(['cat', await cidText('absent'), '--block-timeout', '1s'])
    expect(stderr).toContain('did not arrive')
    expect(stderr).not.toContain('damaged')
  })

  it('is not the only word for a block that the disk has lost', async () => {
    await using own = await startPeer()
    await own.untilPinned((await own.add('root', 'name=photos', { cat: 'cat' }))[''])
    for (const { file, start } of packedBlocks(join(own.directory, 'ipfs')).slice(-1)) await truncate(file, start)
    expect((await own.run(['verify', '--content'])).stdout).toContain('1 damaged or lost block cannot be found')

    for (const [command, text] of [
      ['status photos', 'needs repair'],
      ['peers ls', '1 to repair'],
      ['cluster status', '1 copy to repair'],
    ] as const) {
      const show = async (): Promise<string> => {
        const { stdout, stderr } = await own.run(command.split(' '), { isOutputTerminal: true })
        return (stdout + stderr).replaceAll('damaged or lost', '')
      }
      await expect.poll(show, SOON).toSatisfy((shown: string) => shown.includes(text) && !shown.includes('damaged'))
    }
  })

  it('is not used for a signature over JSON', async () => {
    const bytes = dagCbor.encode({ payload: Buffer.from('{"a":1}'), signatures: [{ signature: new Uint8Array(64) }] })
    const cid = CID.createV1(0x85, await sha256.digest(bytes))

    const response = JSON.stringify(await peer.addCar('root', 'name=signed', blocksToCar([cid], [{ cid, bytes }])))
    expect(response).toContain('has a form that this node cannot read')
    expect(response).not.toContain('damaged')
  })
})

describe('the log', () => {
  it('has a snapshot once, unused settings, and the name of a member that is back', async () => {
    const entries: [string, LogFields | undefined][] = []
    const log = (message: string, fields?: LogFields): void => void entries.push([message, fields])
    const find = (text: string): unknown[] =>
      entries.filter(([message]) => message.includes(text)).map(([, fields]) => fields)

    await using first = await startPeer()
    const logger = { ...silentLogger, info: log, warn: log }
    const listen = '/ip4/127.0.0.1/tcp/0,/ip6/2001:db8::1/tcp/0'
    const settings = { 'ipfs.authFile': 'secret', 'cluster.listen': listen, 'ipfs.listen': listen }
    await using second = await startPeer({ joins: first, logger, settings })
    await second.cluster.ready()
    expect(find('replaced by a snapshot')).toHaveLength(1)
    expect(find('ipfs.authFile has no effect')).toHaveLength(1)
    expect(find('cannot listen on IPv6')).toHaveLength(2)

    await first.shutDown()
    await expect.poll(() => find('cannot be reached'), SOON).not.toEqual([])
    await first.start()
    await expect.poll(() => find('can be reached again'), SOON).toContainEqual({ member: 'p0', peer: first.peerId })
  })
})

describe('messages', () => {
  it.each([[[]], [['--json']], [['--dry-run']]])('hide a token that a list repeats, with %j', async (flags) => {
    const token = 'the-token-of-the-old-service'
    const list = `${await cidText('')}\n${token}\n`
    await using server = createServer(({ url }, response) =>
      response.writeHead(url === '/pins.txt' ? 200 : 404).end(list),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')

    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/pins.txt`
    const file = join(await peer.writeFiles({ token }), 'token')
    const { stdout, stderr } = await peer.run(['state', 'import', url, '--token-file', file, ...flags])
    expect(stdout + stderr).toMatch(/line\W+2/u)
    expect(stdout + stderr).not.toContain(token)
  })

  it('warn when the blocks of a stopped peer were deleted, but not after a plain restart', async () => {
    await peer.untilPinned((await peer.add('alice', 'name=photos', { cat: 'cat' }))[''])
    await peer.restart()
    await expect.poll(() => peer.node.garbage.isAllowed, { timeout: 20_000 }).toBe(true)
    expect(warnings.join()).not.toContain('has lost')

    const blocks = join(peer.directory, 'ipfs', 'blocks')
    await peer.shutDown()
    await rm(blocks, { recursive: true })
    await mkdir(blocks)
    await peer.start()
    await expect.poll(() => warnings.join(), { timeout: 20_000 }).toContain('has lost')
  })

  it('name the peer that does not count for the copies', async () => {
    await using laptop = await startPeer({ joins: peer })
    await laptop.cluster.ready()
    await peer.cluster.changeMember(laptop.peerId, { mayBeAway: true })

    const { stderr } = await peer.run(['cluster', 'set', 'replication', '2'])
    expect(stderr).toContain('p1 may be away for long')
    expect(stderr).not.toContain('vote')
  })
})

describe('a wait for a pin', () => {
  it('ends when somebody removes the pin', async () => {
    const cid = await cidText('removed during the wait')
    const waiting = peer.run(['pin', 'add', cid, '--wait', '--wait-timeout', '20s'])
    await expect.poll(() => peer.must(['pin', 'ls']), SOON).toContain(cid)
    await peer.admin.unpin(cid)

    expect(await waiting).toMatchObject({ code: 1, stderr: expect.stringContaining(`${cid} was removed`) })
  })
})
