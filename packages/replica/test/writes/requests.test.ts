import {
  CommitOutcomeUnknownError,
  DataLossError,
  InvalidRequestError,
  NoLeaderError,
  RefusedError,
} from '@pinset/interface'
import { beforeEach, describe, expect, it } from 'vitest'

import { LOG_LIMITS } from '../../src/codec/limits.ts'
import { type LeaderResponse } from '../../src/codec/rpc-messages.ts'
import type { CommandResult } from '../../src/state/apply-entry.ts'
import { Requests, type IdentifiedRequest } from '../../src/writes/requests.ts'
import { Serials } from '../../src/writes/serials.ts'
import { partOfRuntime } from '../support/part-of-runtime.ts'
import { peer } from '../support/samples.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

interface Sending {
  readonly leader: string
  readonly request: IdentifiedRequest<unknown>
  readonly respond: (response: LeaderResponse) => void
}

const APPLIED = { kind: 'applied', outcome: 'done' } as const
const removal = { change: { kind: 'rm-peer', peerId: peer('c'), force: false } } as const

describe('Requests', () => {
  let clock: VirtualClock
  let leader: string | null
  let sent: Sending[]
  let requests: Requests<unknown>
  let halts: Error[]

  beforeEach(async () => {
    clock = new VirtualClock()
    leader = 'b'
    sent = []
    halts = []
    let floor = 1
    const serials = new Serials(async ({ count, above }) => {
      const first = Math.max(floor, above + 1)
      floor = first + count
      return first
    })
    await serials.reserveAbove(0)
    requests = new Requests(
      partOfRuntime({
        peerId: peer('a'),
        storage: { identity: { storageId: 's1' } },
        clock,
        driver: { halt: (cause: Error) => halts.push(cause) },
        random: () => 0.5,
        limits: { maxPendingCalls: 10_000, leaderWaitMs: 1000 },
        retryDelayMs: 100,
        get leader() {
          return leader === null ? null : peer(leader)
        },
        peerset: { membershipIndex: 3 },
        describeQuorum: () => '2 of 3 voters reachable',
      }),
      serials,
      (to, request, respond) => sent.push({ leader: to, request, respond }),
    )
  })

  function write(number: number) {
    const ended = requests.submit({ command: number })
    ended.catch(() => {})
    return ended
  }

  /** This peer applies the request of this sending at `index`. */
  function apply(
    sending: Sending | undefined,
    index: number,
    result: CommandResult<unknown> = APPLIED,
    other = {},
  ): void {
    const { serial, ...submitter } = (sending as Sending).request.requestId
    const group = { ...submitter, ...other, serials: [serial], commands: [null] }
    requests.applied([{ index, groups: [[group, [result]]], membership: null }])
  }

  it('is answered by the own log, whatever the leader says', async () => {
    const ended = write(1)
    apply(sent[0], 7)
    expect(await ended).toMatchObject({ revision: 7 })
    sent.at(-1)?.respond({ kind: 'retry', detail: 'too late' })
    expect(requests.count).toBe(0)
  })

  it('sends a request again with the same id: to another leader at once, without a response after a pause', () => {
    void write(1)
    leader = 'c'
    requests.sendAll()
    sent.at(-1)?.respond({ kind: 'lost', detail: 'the connection broke' })
    requests.tick()
    expect(sent.length).toBe(2)
    clock.advance(200)
    requests.tick()
    expect(sent.map((sending) => sending.leader)).toEqual(['b', 'c', 'c'].map(peer))
    expect(new Set(sent.map(({ request }) => request.requestId.serial))).toEqual(new Set([1]))
  })

  it('says that nothing has changed only when no attempt can be in a log', async () => {
    const [never, maybe] = [write(1), write(2)]
    sent[0]?.respond({ kind: 'retry', detail: 'busy' })
    sent[1]?.respond({ kind: 'taken' })
    leader = null
    clock.advance(1000)
    requests.tick()
    await expect(never).rejects.toThrow(NoLeaderError)
    await expect(maybe).rejects.toThrow(CommitOutcomeUnknownError)
  })

  it('passes on a refusal, unless an earlier attempt may have taken effect', async () => {
    const [refused, maybe] = [write(1), write(2)]
    sent[0]?.respond({ kind: 'refused', error: new InvalidRequestError('too large') })
    await expect(refused).rejects.toThrow(InvalidRequestError)
    requests.sendAll()
    sent.at(-1)?.respond({ kind: 'refused', error: new RefusedError('no') })
    await expect(maybe).rejects.toThrow(CommitOutcomeUnknownError)
  })

  it('has as many open writes as the state can remember, whatever a change of the membership does meanwhile', () => {
    void requests.submit(removal).catch(() => {})
    for (let number = 0; number < LOG_LIMITS.maxOpenRequests + 10; number++) void write(number)
    expect(sent.length).toBe(1 + LOG_LIMITS.maxOpenRequests)
    for (let at = 1; at <= 10; at++) apply(sent[at], 10 + at)
    expect(sent.length).toBe(11 + LOG_LIMITS.maxOpenRequests)
    for (const { request } of sent) {
      const { serial, lowWater } = request.requestId
      expect(serial > lowWater && serial <= lowWater + LOG_LIMITS.maxSerialWindow).toBe(true)
    }
  })

  it('sends a change of the members at once, however many writes wait', () => {
    for (let number = 0; number < 10_000; number++) void write(number)
    void requests.submit(removal).catch(() => {})
    expect(sent.at(-1)?.request).toMatchObject(removal)
  })

  it('ends when this peer is removed: the removal itself is done, the rest is not', async () => {
    const itself = requests.submit({ change: { kind: 'rm-peer', peerId: peer('a'), force: false } })
    const written = write(1)
    requests.removed(9)
    expect(await itself).toEqual({ outcome: null, revision: 9 })
    await expect(written).rejects.toThrow(CommitOutcomeUnknownError)
  })

  it('is sent again after an attempt that had no effect because this peer was no member', async () => {
    const [added, gone] = [write(1), write(2)]
    apply(sent[0], 7, { kind: 'not-member' })
    apply(sent[1], 8, { kind: 'not-member' })
    clock.advance(200)
    requests.tick()
    expect(sent.map(({ request }) => request.requestId.serial)).toEqual([1, 2, 1, 2])
    apply(sent[2], 9)
    expect(await added).toMatchObject({ revision: 9 })
    apply(sent[3], 10, { kind: 'not-member' })
    requests.removed(10)
    await expect(gone).rejects.toThrow(RefusedError)
  })

  it('is not answered by a request from before a restart, even if the serials are equal', async () => {
    const ended = requests.submit(removal)
    const requestId = sent[0]?.request.requestId
    const startedMs = requestId?.startedMs ?? 0
    const applyRemoval = (startedMs: number, index: number): void => {
      const cause = { op: 'rm-peer', requestId: { ...requestId, startedMs } }
      requests.applied([{ index, groups: [], membership: { cause } as never }])
    }
    applyRemoval(startedMs - 1, 5)
    applyRemoval(startedMs, 9)
    expect(await ended).toEqual({ outcome: null, revision: 9 })
  })

  it('ends with its signal, and keeps no listener', async () => {
    const giveUp = new AbortController()
    const ended = requests.submit(removal, giveUp.signal)
    giveUp.abort(new Error('enough'))
    await expect(ended).rejects.toThrow('enough')
    expect(requests.count).toBe(0)
  })

  it('is not answered by the same serial of another peer, database or start', () => {
    void write(1)
    for (const other of [{ peerId: 'b' }, { storageId: 's2' }, { startedMs: 1 }]) apply(sent[0], 7, APPLIED, other)
    expect(requests.count).toBe(1)
  })

  it('sends a request again after a snapshot; its outcome is unknown if the snapshot has contained it', async () => {
    const [contained, later] = [write(1), write(2)]
    requests.restored()
    apply(sent[2], 7, { kind: 'repeated' })
    apply(sent[3], 8)
    expect(halts).toEqual([])
    await expect(contained).rejects.toThrow(CommitOutcomeUnknownError)
    expect(await later).toEqual({ outcome: 'done', revision: 8 })
  })

  it('halts if the cluster knows a serial that this peer has never seen applied', () => {
    void write(1)
    apply(sent[0], 7)
    apply(sent[0], 8, { kind: 'repeated' })
    expect(halts).toEqual([])
    void write(2)
    apply(sent[1], 9, { kind: 'repeated' })
    expect(halts).toEqual([expect.any(DataLossError)])
  })
})
