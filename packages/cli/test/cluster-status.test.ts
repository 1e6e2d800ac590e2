import { describe, expect, it } from 'vitest'

import { asVoters, shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { against } from './cli-fixture.ts'
import { TestWindow } from './terminal.ts'

const shared = await shareCluster()
const { cluster } = shared
const { members } = cluster.clusterStatus()
const onTerminal = (): Promise<string> =>
  new TestWindow({ columns: 200, env: { PINSET_API: shared.url } }).run('pinset cluster status')

describe('pinset cluster status', () => {
  it('says that added content is public', async () => {
    expect(await onTerminal()).not.toContain('public')
    await cluster.setDefaultVisibility('public')
    expect(await onTerminal()).toContain('added content is public')
    expect((await against(shared)(['cluster', 'status'])).stdout).toContain('added content is public')
  })

  it('says how many voters must come back, and that they may only be cut off', async () => {
    const off = asVoters(
      ['p0', 'p1', 'p2'].flatMap((name) => members.map((member) => ({ ...member, name }))),
      1,
    )
    const more = off.slice(1).map((member) => Object.assign({ ...member }, { name: `${member.name}b` }))
    const quorum = { size: 3, reachable: 1, tolerates: 0 }
    shared.showClusterStatus({ members: [...off, ...more], quorum, leader: null })
    const shown = await onTerminal()
    expect(shown).toContain('nothing can be written until 2 of p1, p1b, p2, p2b answer')
    expect(shown).toContain('may still run')
  })
})
