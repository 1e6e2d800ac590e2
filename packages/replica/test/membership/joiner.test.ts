import type { Logger, Member, Rpc } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { Joiner } from '../../src/membership/joiner.ts'
import { CLUSTER_ID, committed, MemberRpc } from '../fakes/member-rpc.ts'
import { microtasks } from '../support/manual-scheduler.ts'
import { partOfRuntime } from '../support/part-of-runtime.ts'
import { member, peer } from '../support/samples.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

/** A peer that nobody lets in. */
function setUp() {
  const clock = new VirtualClock()
  const asked: string[] = []
  const errors: string[] = []
  const bound: number[] = []
  const logger: Logger = {
    debug: () => {},
    info: () => {},
    warn: () => {},
    error: (message: string) => errors.push(message),
  }
  const members = new MemberRpc()
  const rpc = {
    call: members.call.bind(members),
    callAddress: (address: string) => {
      asked.push(address)
      return Promise.reject(new Error('nobody there'))
    },
  } as unknown as Rpc
  const joiner = new Joiner(
    partOfRuntime({
      storage: {
        identity: { storageId: 'storage-b', clusterId: null, epoch: 0, admission: new Uint8Array(0) },
        bind: async ({ epoch }: { epoch: number }) => void bound.push(epoch),
      },
      clock,
      logger,
      random: () => 0.5,
      timing: { electionTimeoutMs: 100 },
      orHalt: (action: () => unknown) => action(),
    }),
    rpc,
    () => member('b', { storageId: 'storage-b' }),
    () => {},
  )
  const pass = async (ms: number): Promise<void> => {
    clock.advance(ms)
    await microtasks()
  }
  /** `by` contacts the peer, and answers that these are the members. */
  const contact = async (others: readonly Member[], { clusterId = CLUSTER_ID, by = 'a' } = {}): Promise<void> => {
    members.responses.set(by, committed(7, [member(by), ...others], { clusterId }))
    joiner.contacted(peer(by))
    await microtasks()
  }
  return { joiner, asked, bound, errors, pass, contact }
}

const address = '/memory/a/p2p/a'

describe('Joiner', () => {
  it('asking goes on, with pauses that grow, until it is stopped', async () => {
    const { joiner, asked, errors, pass } = setUp()
    joiner.start({ addresses: [address] })
    await microtasks()
    expect(asked).toHaveLength(1)
    await pass(100)
    await pass(100)
    expect(asked).toHaveLength(2)
    await pass(100)
    expect(asked).toHaveLength(3)
    await joiner.stop()
    await pass(60_000)
    expect(asked).toHaveLength(3)
    expect(errors).toEqual([])
  })

  it('a halted peer asks nobody any more, and says so once', async () => {
    const { joiner, asked, errors, pass } = setUp()
    joiner.start({ addresses: [address] })
    await microtasks()
    joiner.halted(new Error('EIO'))
    joiner.halted(new Error('EIO'))
    await pass(60_000)
    expect(asked).toHaveLength(1)
    expect(errors).toEqual(['this peer has halted: it does not ask to be admitted any more'])
    joiner.start({ addresses: [address] })
    await pass(60_000)
    expect(asked).toHaveLength(1)
    await joiner.stop()
  })

  it('a peer that is contacted joins only where it is a member with its present database', async () => {
    const { joiner, asked, bound, pass, contact } = setUp()
    joiner.start({ addresses: [address] })
    await microtasks()
    await contact([])
    await contact([member('b', { storageId: 'storage-before' })])
    expect(bound).toEqual([])
    await pass(100)
    await pass(100)
    expect(asked).toHaveLength(2)
    await contact([member('b', { storageId: 'storage-b' })])
    expect(bound).toEqual([1])
    await joiner.stop()
  })

  it('a peer with an invitation joins no other cluster, and believes only peers in the invitation', async () => {
    const { joiner, bound, contact } = setUp()
    joiner.start({ addresses: [address], clusterId: CLUSTER_ID })
    const self = member('b', { storageId: 'storage-b' })
    // Somebody who knows the secret, for example a peer that was removed.
    await contact([self], { by: 'aRemovedPeer' })
    await contact([self], { clusterId: 'f'.repeat(64) })
    expect(bound).toEqual([])
    await contact([self])
    expect(bound).toEqual([1])
    await joiner.stop()
  })
})
