import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { canMakeMachines } from './machines.ts'
import { bytesWhenQuiet, limitUplink, uplinkOf } from './slow-line.ts'
import { UplinkLayout } from './uplink-layout.ts'

const FILE_BYTES = 3_000_000

describe.skipIf(!canMakeMachines())('a leader with a slow uplink', () => {
  let layout: UplinkLayout

  beforeAll(async () => {
    layout = new UplinkLayout()
    // A busy computer alone must cause no election. The test of the queue below is stricter than any election timeout.
    for (const peer of layout.peers) layout.configure(peer, { PINSET_CLUSTER_ELECTION_TIMEOUT: '2s' })
    layout.configure(layout.server, { PINSET_CLUSTER_UPLOAD_BYTES_PER_SECOND: '1000000' })
    await layout.form()
  })

  afterAll(async () => {
    await layout[Symbol.asyncDispose]()
  })

  it('sends a file about once for two copies, keeps the queue of its router short, and stays the leader', async () => {
    const { router } = layout
    const cid = await layout.storeBytes(randomBytes(FILE_BYTES))
    limitUplink(router, { megabits: 2, queueMs: 4000 })
    const term = await layout.term()
    let longestQueueBytes = 0
    const watch = setInterval(() => {
      longestQueueBytes = Math.max(longestQueueBytes, uplinkOf(router).backlog)
    }, 200)
    await layout.copy([cid]).finally(() => clearInterval(watch))

    expect(await bytesWhenQuiet(router)).toBeLessThan(1.3 * FILE_BYTES)
    // The line sends 250,000 bytes in a second, which is the default election timeout.
    expect(longestQueueBytes).toBeLessThan(200_000)
    expect(await layout.term()).toBe(term)
  })

  it('gets a file no faster than the rate limit of the sender allows', async () => {
    const { server } = layout
    const onlyHere = ['--rmin', '1', '--rmax', '1', '--allocations', server.runFile.peerId]
    const file = await layout.addFile(server, ...onlyHere)
    const startMs = performance.now()
    await server.fetch(`/pins/${file.cid}?replication=3`, { method: 'POST' })
    await layout.copied(file)
    // 1 MiB, of which 200,000 bytes may be a burst.
    expect(performance.now() - startMs).toBeGreaterThan(800)
  })
})
