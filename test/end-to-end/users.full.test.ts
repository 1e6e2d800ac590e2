/** Users and quotas after a crash. `test/integration/users.long.test.ts` has their rules. */
import { createClient } from '@pinset/client'
import { describe, expect, it } from 'vitest'

import { SpawnedCluster, type SpawnedPeer } from '../support/processes/spawned-cluster.ts'

const REQUIRE_LOGIN = { PINSET_API_REQUIRE_LOGIN: 'true' }

function bearer(token: string): { authorization: string } {
  return { authorization: `Bearer ${token}` }
}

async function nameOfToken(peer: SpawnedPeer, token: string): Promise<string> {
  return (await createClient({ url: peer.runFile.api, token }).me()).name
}

describe('users and quotas (N=2)', () => {
  it('reach a peer that joins, and survive a crash and `cluster recover`', async () => {
    await using cluster = await SpawnedCluster.of(1)
    const first = cluster.peer(1)
    const admin = first.client
    const tokens: string[] = []
    for (const at of [0, 1, 2]) {
      tokens.push((await admin.addUser({ name: `user-${at}`, scope: 'pin', maxPins: 7 })).token)
    }
    await admin.rmUser('user-1')

    const second = await cluster.add(['--join', (await first.must('invite')).trim()])
    await cluster.allVoters(2)
    await cluster.agree()
    await first.kill()
    await second.kill()
    await second.must('cluster', 'recover', '--yes')
    await second.start(REQUIRE_LOGIN)
    for (const at of [0, 2]) expect(await nameOfToken(second, tokens[at] ?? '')).toBe(`user-${at}`)
    expect((await second.fetch('/id', { headers: bearer(tokens[1] ?? '') })).status).toBe(401)
    expect((await second.must('users', 'ls')).match(/0 of 7/gu)).toHaveLength(2)
  })
})
