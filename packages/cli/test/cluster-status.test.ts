import { afterAll, describe, expect, it } from 'vitest'

import { startApi } from '../../api/test/api-fixture.ts'
import { against } from './cli-fixture.ts'
import { TestWindow } from './terminal.ts'

const fixture = await startApi()
afterAll(() => fixture.api.stop())
const { members } = fixture.cluster.clusterStatus()
const onTerminal = (): Promise<string> =>
  new TestWindow({ columns: 200, env: { PINSET_API: fixture.url } }).run('pinset cluster status')

describe('pinset cluster status', () => {
  it('says that added content is public', async () => {
    fixture.cluster.clusterStatusChanges = {}
    expect(await onTerminal()).not.toContain('public')
    fixture.cluster.clusterStatusChanges = { visibility: 'public' }
    expect(await onTerminal()).toContain('added content is public')
    expect((await against(fixture)(['cluster', 'status'])).stdout).toContain('added content is public')
  })

  it('says how many voters must come back, and that they may only be cut off', async () => {
    const off = members.map((member, at) => Object.assign({ ...member }, { reachable: at < 1 }))
    const more = off.slice(1).map((member) => Object.assign({ ...member }, { name: `${member.name}b` }))
    const quorum = { size: 3, reachable: 1, tolerates: 0 }
    fixture.cluster.clusterStatusChanges = { members: [...off, ...more], quorum, leader: null }
    const shown = await onTerminal()
    expect(shown).toContain('nothing can be written until 2 of p1, p1b, p2, p2b answer')
    expect(shown).toContain('may still run')
  })
})
