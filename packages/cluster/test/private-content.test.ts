import type { Provenance, ReadOptions } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { describe, expect, it, onTestFinished } from 'vitest'

import { PrivateContent } from '../src/privacy/private-content.ts'
import { PROVENANCE } from '../src/rpc/methods.ts'
import { FakeConsensus } from './fakes/fake-consensus.ts'
import { FakeRpc } from './fakes/fake-rpc.ts'
import { cidOf, memberOf, pinOf } from './fakes/samples.ts'

const [SELF, HOLDER] = [memberOf('self'), memberOf('holder')]
const INNER = cidOf('an inner block')
const DIARY = pinOf('diary', { visibility: 'private', allocations: [HOLDER.peerId] })

/** Gets the changes that it has missed only with a linearizable read. */
class LaggingConsensus extends FakeConsensus {
  readonly missed: (() => void)[] = []
  linearizableReads = 0

  override find(cids: readonly CID[], options: ReadOptions = {}): ReturnType<FakeConsensus['find']> {
    if (options.consistency === 'linearizable') {
      this.linearizableReads += 1
      for (const apply of this.missed.splice(0)) apply()
    }
    return super.find(cids, options)
  }
}

async function start(): Promise<{ consensus: LaggingConsensus; rpc: FakeRpc; content: PrivateContent }> {
  const [consensus, rpc] = [new LaggingConsensus(), new FakeRpc()]
  consensus.members.push(SELF, HOLDER)
  const access = { provenance: async (cids: readonly CID[]) => cids.map((): Provenance => 'unknown') }
  const content = new PrivateContent({ consensus, rpc, access, watch: { error: null } }, SELF.peerId)
  await content.start()
  onTestFinished(() => content.stop())
  return { consensus, rpc, content }
}

describe('PrivateContent', () => {
  it.each(['has just started', 'was cut off'])('catches up first on a peer that %s', async (past) => {
    const { consensus, rpc, content } = await start()
    rpc.respond(HOLDER.peerId, PROVENANCE, (cids) => cids.map((cid) => (cid.equals(INNER) ? 'private' : 'unknown')))
    if (past === 'was cut off') {
      await content.check([cidOf('film')])
      consensus.emit('leader:change', { leader: null, term: 1 })
    }
    consensus.missed.push(() => consensus.put(DIARY))
    expect(await content.check([INNER])).toEqual(['private'])

    const reads = consensus.linearizableReads
    expect(await content.check([cidOf('film')])).toEqual(['foreign'])
    expect(consensus.linearizableReads, 'later pins need no round trip to the leader').toBe(reads)
  })

  it('does not read the whole pinset for each new pin while a holder is down', async () => {
    const { consensus, content } = await start()
    consensus.put(DIARY)
    await content.check([INNER])
    const scans = consensus.viewsOpened
    for (const name of ['one', 'two']) {
      consensus.put(pinOf(name))
      expect(await content.check([INNER])).toEqual(['private'])
    }
    expect(consensus.viewsOpened).toBe(scans)

    consensus.put({ ...DIARY, visibility: 'public' })
    await content.check([INNER])
    expect(await content.check([INNER])).toEqual(['foreign'])
  })
})
