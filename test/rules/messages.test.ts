/** Messages name the real cause, and no secret. */
import { silentLogger } from '@pinset/interface'
import { once } from 'node:events'
import { mkdir, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'

import { cidText, startPeer } from '../peers/index.ts'

const warnings: string[] = []
const peer = await startPeer({ logger: { ...silentLogger, warn: (message) => void warnings.push(message) } })
afterAll(peer.stop)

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

  it('name the peer that does not count for the copies @long', async () => {
    await using laptop = await startPeer({ joins: peer })
    await laptop.cluster.ready()
    await peer.cluster.changeMember(laptop.peerId, { mayBeAway: true })

    const { stderr } = await peer.run(['cluster', 'set', 'replication', '2'])
    expect(stderr).toContain('p1 may be away for long')
    expect(stderr).not.toContain('vote')
  })
})
