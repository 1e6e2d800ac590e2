import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import { cidText, type Ran, type RunOptions } from '../../../test/peers/index.ts'
import type { ApiFixture } from '../../api/test/api-fixture.ts'
import { startApi } from '../../api/test/api-fixture.ts'
import { PEERS } from '../../api/test/fake-cluster.ts'
import { against } from './cli-fixture.ts'

let fixture: ApiFixture
let pinset: (argv: readonly string[], options?: RunOptions) => Promise<Ran>

beforeEach(async () => {
  fixture = await startApi()
  pinset = against(fixture)
  await pinset(['pin', 'add', await cidText('a'), '--name', 'photos'])
})
afterEach(() => fixture.api.stop())

describe('verify', () => {
  it('says in one sentence whether all peers have the same pins', async () => {
    const { length } = fixture.cluster.peerIds
    expect(await pinset(['verify'])).toEqual({
      code: 0,
      stdout: `${length} of ${length} peers hold the same 1 pin\n`,
      stderr: '',
    })
    Object.assign(fixture.cluster, { peersDown: [PEERS[1]] })
    const ran = await pinset(['verify'])
    expect(ran).toMatchObject({
      code: 2,
      stdout: `${length - 1} of ${length} peers hold the same 1 pin; p1 does not answer\n`,
    })
  })

  it('shows what each peer has found in the content of a pin', async () => {
    const ran = await pinset(['verify', '--content', 'photos'])
    const lost = await cidText('lost')
    expect(ran.code).toBe(2)
    expect(ran.stdout.split('\n').slice(0, 2)).toEqual([
      'p0: checked 1,200 blocks, none is damaged',
      `p1: checked 1,200 blocks, 2 damaged blocks came again from other peers, 1 damaged block cannot be found: ${lost}`,
    ])
    expect(fixture.cluster.calls.at(-1)).toMatchObject({ method: 'verifyContent' })
  })
})
