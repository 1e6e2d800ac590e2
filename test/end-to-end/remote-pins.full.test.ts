/** Kubo reads the Pinning Service API in pages, and asks for each page with the time of the last pin. */
import { describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { cidText, startPeer } from '../support/peers/index.ts'

describe.skipIf(!hasKubo)('`ipfs pin remote ls`', () => {
  it('lists each imported pin once, with equal dates and without dates', { timeout: 300_000 }, async () => {
    await using peer = await startPeer()
    await using kubo = await TestKubo.start()
    const cids = await Promise.all(Array.from({ length: 13_000 }, (_, at) => cidText(`${at}`)))
    const lines = cids.map((cid, at) => ({ cid, ...(at < 10_500 && { timestamp: '2024-05-01T12:00:00Z' }) }))
    const stdin = lines.map((line) => `${JSON.stringify(line)}\n`).join('')
    await peer.must(['state', 'import', '--private'], { user: 'alice', stdin })

    await kubo.run('pin', 'remote', 'service', 'add', 'home', peer.urls.pinningService, peer.tokens.alice)
    const listed = await kubo.run('pin', 'remote', 'ls', '--service=home', '--status=queued,pinning,pinned,failed')
    expect(listed.match(/^\w+/gmu)?.toSorted()).toEqual(cids.toSorted())
  })
})
