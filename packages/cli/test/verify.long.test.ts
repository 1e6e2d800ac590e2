import { beforeEach, describe, expect, it } from 'vitest'

import { cidOf, cidText } from '../../../test/support/peers/index.ts'
import { override } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { against } from './cli-fixture.ts'

const shared = await shareCluster(3)
const { cluster, peerIds: PEERS } = shared
const pinset = against(shared)

beforeEach(async () => {
  await pinset(['pin', 'add', await cidText('a'), '--name', 'photos'])
})

describe('verify', () => {
  it('says in one sentence whether all peers have the same pins', async () => {
    const { length } = PEERS
    expect(await pinset(['verify'])).toEqual({
      code: 0,
      stdout: `${length} of ${length} peers hold the same 1 pin\n`,
      stderr: '',
    })
    await shared.turnOff(1)
    const ran = await pinset(['verify'])
    expect(ran).toMatchObject({
      code: 2,
      stdout: `${length - 1} of ${length} peers hold the same 1 pin; p1 does not answer\n`,
    })
  })

  it('shows what each peer has found in the content of a pin', async () => {
    const lost = await cidOf('lost')
    override(cluster, 'verifyContent', () => async () => {
      const sound = { peerId: PEERS[0], peerName: 'p0', blocks: 1200, repaired: 0, lost: [], missing: 0, error: '' }
      return [sound, { ...sound, peerId: PEERS[1], peerName: 'p1', repaired: 2, lost: [lost] }]
    })
    const ran = await pinset(['verify', '--content', 'photos'])
    expect(ran.code).toBe(2)
    expect(ran.stdout.split('\n').slice(0, 2)).toEqual([
      'p0: checked 1,200 blocks, none is damaged',
      `p1: checked 1,200 blocks, 2 damaged or lost blocks came again from other peers, 1 damaged or lost block cannot be found: ${lost.toString()}`,
    ])
  })
})
