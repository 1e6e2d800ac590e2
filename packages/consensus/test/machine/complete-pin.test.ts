import { EVERYWHERE, InvalidRequestError, NotFoundError, type PeerId, type PinRequest } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { type LoggedRequest, toLoggedRequest } from '../../src/codec/pin-codec.ts'
import type { AllocationRequest } from '../../src/machine/complete-pin.ts'
import { completePin, pinsToRead } from '../../src/machine/complete-pin.ts'
import { recordOfRow } from '../../src/machine/pin-row.ts'
import { requestOf } from '../support/consensus-cluster.ts'

const [alice, bob, carol] = ['alice', 'bob', 'carol'] as PeerId[] as [PeerId, PeerId, PeerId]
const defaults = { replicationFactorMin: 0, replicationFactorMax: 0 }

function complete(
  request: PinRequest,
  present: readonly (PinRequest & Pick<LoggedRequest, 'allocations'>)[] = [],
  clusterDefault = EVERYWHERE,
): { pin: LoggedRequest; asked: AllocationRequest | undefined } {
  let asked: AllocationRequest | undefined
  const records = present.map(({ allocations, ...each }) =>
    recordOfRow({ requests: [{ ...toLoggedRequest(each), bytes: undefined }], allocations, modifiedIndex: 1 }),
  )
  const pin = completePin(toLoggedRequest(request), {
    nowMs: 7,
    defaults: clusterDefault,
    find: (cid) => records.find(({ pin }) => pin.cid.equals(cid)),
    allocate: (given) => {
      asked = given
      return [bob]
    },
  })
  return { pin, asked }
}

describe('completePin', () => {
  it('needs no look-up for a pin that all peers hold', async () => {
    const request = await requestOf('x', defaults)
    expect(pinsToRead(toLoggedRequest(request), EVERYWHERE, 7)).toEqual([])
    const { pin, asked } = complete(request)
    expect(asked).toBeUndefined()
    expect(pin).toMatchObject({ replicationFactorMin: -1, replicationFactorMax: -1, allocations: [], createdMs: 0 })
  })

  it('uses the default of the cluster for factors that the request does not name', async () => {
    const cluster = { min: 2, max: 3 }
    const factors = async (min: number, max: number, from?: typeof cluster): Promise<readonly number[]> => {
      const request = await requestOf('x', { replicationFactorMin: min, replicationFactorMax: max })
      const { pin } = complete(request, [], from)
      return [pin.replicationFactorMin, pin.replicationFactorMax]
    }
    expect(await factors(0, 0, cluster)).toEqual([2, 3])
    expect(await factors(1, 0, cluster)).toEqual([1, 3])
    expect(await factors(0, 4, cluster)).toEqual([2, 4])
    expect(await factors(5, 0, cluster)).toEqual([5, 5])
    expect(await factors(0, 1, cluster)).toEqual([1, 1])
    expect(await factors(-1, -1, cluster)).toEqual([-1, -1])
    expect(await factors(2, 0)).toEqual([2, 2])
    expect(await factors(0, 2)).toEqual([2, 2])
    await expect(factors(3, 2)).rejects.toThrow(InvalidRequestError)
    await expect(factors(2, -1)).rejects.toThrow(InvalidRequestError)
  })

  it('tells the present allocated peers to the allocation', async () => {
    const request = await requestOf('x', { replicationFactorMin: 1, replicationFactorMax: 2, userAllocations: [carol] })
    const present = { ...request, allocations: [alice, bob], createdMs: 1 }
    const { pin, asked } = complete(request, [present])
    const privacy = { placement: { kind: 'peers', peers: [alice, bob] }, userAllocations: [carol, carol] }
    expect(asked).toEqual({
      cid: request.cid,
      min: 1,
      max: 2,
      userAllocations: [carol],
      present: [alice, bob],
      privacy,
    })
    expect(pin.allocations).toEqual([bob])
  })

  it('refuses a pin that would expire at once, but lets an old one move', async () => {
    const request = await requestOf('x', { replicationFactorMin: 1, replicationFactorMax: 1, expireAtMs: 7 })
    expect(() => complete(request)).toThrow(/would be removed at once.*Check the clock/)
    expect(complete({ ...request, expireAtMs: 8 }).pin.expireAtMs).toBe(8)
    const present = { ...request, allocations: [alice], createdMs: 1 }
    expect(complete(request, [present]).pin.allocations).toEqual([bob])
  })

  it('uses the allocated peers of an updated pin, and none of its options', async () => {
    const old = {
      ...(await requestOf('site', {
        replicationFactorMin: 1,
        replicationFactorMax: 2,
        metadata: { a: '1' },
        expireAtMs: 5_000,
      })),
      allocations: [alice],
      createdMs: 1,
    }
    const next = await requestOf('next', {
      replicationFactorMin: 1,
      replicationFactorMax: 1,
      mode: 'direct',
      pinUpdate: old.cid,
    })
    const { pin, asked } = complete(next, [old])
    expect(asked?.present).toEqual([alice])
    expect(pin).toEqual({ ...toLoggedRequest(next), allocations: [bob] })
    expect(() => complete(next)).toThrow(NotFoundError)
    expect(() => complete({ ...next, owner: 'bob' }, [old]), 'the pin of another owner').toThrow(NotFoundError)
    expect(() => complete(next, [{ ...old, owner: 'bob' }]), 'also for an administrator').toThrow(NotFoundError)
  })
})
