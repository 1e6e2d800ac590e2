import { NotAdmittedError, PeerUnreachableError, StoppedError } from '@pinset/interface'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import { FakeAdmission, FakeSink, toFailure, heartbeat, installSnapshot, until } from '../fakes.ts'
import { Lab } from './lab.ts'
import type { LabPeer, TransportAdapter } from './lab.ts'

async function* chunksOf(count: number, bytes: number): AsyncGenerator<Uint8Array> {
  for (let position = 0; position < count; position++) yield new Uint8Array(bytes).fill(position)
}

function accepting(peer: LabPeer, resumeAfter: Uint8Array = new Uint8Array(0)): FakeSink {
  const sink = new FakeSink()
  peer.handler.respond = async () => ({ kind: 'accepted', resumeAfter, sink })
  return sink
}

export function snapshotSuite(createAdapter: () => TransportAdapter): void {
  describe('snapshots', () => {
    let lab: Lab
    beforeEach(() => {
      lab = new Lab(createAdapter())
    })
    afterEach(async () => {
      await lab.close()
    })

    it('sendSnapshot() hands over every chunk in order, and is done when the sink is', async () => {
      const [a, b] = await lab.pair()
      const sink = accepting(b)
      const message = installSnapshot(a.id, b.id)
      const written: number[] = []
      const onWritten = (bytes: number): void => void written.push(bytes)
      const result = await a.transport.sendSnapshot(message, () => chunksOf(40, 50_000), { onWritten })
      expect(written).toEqual(Array.from({ length: 40 }, () => 50_000))
      expect(result).toEqual({ kind: 'received' })
      expect(b.handler.snapshots).toEqual([message])
      expect(sink.ended).toBe(true)
      expect(sink.aborted).toBeNull()
      expect(sink.chunks.map((chunk) => chunk[0])).toEqual(Array.from({ length: 40 }, (_, position) => position))
      expect(sink.bytes).toBe(2_000_000)
    })

    it('sendSnapshot() carries chunks of 1 MiB and empty snapshots', async () => {
      const [a, b] = await lab.pair()
      const large = accepting(b)
      await a.transport.sendSnapshot(installSnapshot(a.id, b.id), () => chunksOf(3, 1024 * 1024))
      expect(large.bytes).toBe(3 * 1024 * 1024)
      const empty = accepting(b)
      await a.transport.sendSnapshot(installSnapshot(a.id, b.id), () => chunksOf(0, 0))
      expect(empty.ended).toBe(true)
    })

    it('sendSnapshot() begins where the receiver wants to resume', async () => {
      const [a, b] = await lab.pair()
      accepting(b, Uint8Array.of(9, 8, 7))
      let asked: Uint8Array | null = null
      await a.transport.sendSnapshot(installSnapshot(a.id, b.id), (resumeAfter) => {
        asked = resumeAfter
        return chunksOf(1, 10)
      })
      expect(asked).toEqual(Uint8Array.of(9, 8, 7))
    })

    it('sendSnapshot() returns the reason of a refusal, and opens no source', async () => {
      const [a, b] = await lab.pair()
      b.handler.respond = async () => ({ kind: 'refused', reason: 'it has a newer state' })
      let opened = false
      const result = await a.transport.sendSnapshot(installSnapshot(a.id, b.id), () => {
        opened = true
        return chunksOf(1, 10)
      })
      expect(result).toEqual({ kind: 'refused', reason: 'it has a newer state' })
      expect(opened).toBe(false)
    })

    it('sendSnapshot() never has more than the window on the way', async () => {
      const [a, b] = await lab.pair({ limits: { snapshotWindowBytes: 200_000 } })
      const sink = accepting(b)
      const gate = Promise.withResolvers<void>()
      sink.onWrite = async () => await gate.promise
      let given = 0
      const sending = a.transport.sendSnapshot(installSnapshot(a.id, b.id), async function* () {
        for (let position = 0; position < 20; position++) {
          given++
          yield new Uint8Array(50_000)
        }
      })
      await until('the window is full', () => given === 5)
      for (let round = 0; round < 20; round++) await new Promise((resolve) => setImmediate(resolve))
      expect(given).toBe(5)
      gate.resolve()
      expect(await sending).toEqual({ kind: 'received' })
      expect(given).toBe(20)
    })

    it('sendSnapshot() ended by its signal throws the reason, and the sink is aborted', async () => {
      const [a, b] = await lab.pair()
      const sink = accepting(b)
      const stop = new AbortController()
      const reason = new Error('another leader')
      const sending = a.transport.sendSnapshot(
        installSnapshot(a.id, b.id),
        async function* () {
          yield new Uint8Array(10)
          await until('the chunk is there', () => sink.chunks.length === 1)
          stop.abort(reason)
          await new Promise(() => undefined)
        },
        { signal: stop.signal },
      )
      expect(await toFailure(sending)).toBe(reason)
      await until('the sink is aborted', () => sink.aborted !== null)
      expect(sink.ended).toBe(false)
    })

    it('sendSnapshot() throws what its source throws, and the sink is aborted', async () => {
      const [a, b] = await lab.pair()
      const sink = accepting(b)
      const damage = new Error('the state is damaged')
      const sending = a.transport.sendSnapshot(installSnapshot(a.id, b.id), async function* () {
        yield new Uint8Array(10)
        throw damage
      })
      expect(await toFailure(sending)).toBe(damage)
      await until('the sink is aborted', () => sink.aborted !== null)
    })

    it('sendSnapshot() says why the receiver could not take it', async () => {
      const [a, b] = await lab.pair()
      const failing = accepting(b)
      failing.onWrite = async () => {
        throw new Error('no space left')
      }
      const writing = await toFailure(
        a.transport.sendSnapshot(installSnapshot(a.id, b.id), () => chunksOf(100, 50_000)),
      )
      expect(writing).toBeInstanceOf(PeerUnreachableError)
      expect(failing.aborted?.message).toMatch(/no space left/)
      const unverified = accepting(b)
      unverified.onEnd = async () => {
        throw new Error('the digest differs')
      }
      const ending = await toFailure(a.transport.sendSnapshot(installSnapshot(a.id, b.id), () => chunksOf(2, 10)))
      expect(ending.message).toMatch(/the digest differs/)
      expect(unverified.aborted?.message).toMatch(/the digest differs/)
    })

    it('sendSnapshot() waits for a slow verification longer than the stall deadline', async () => {
      const [a, b] = await lab.pair({ limits: { snapshotStallMs: 200 } })
      const sink = accepting(b)
      sink.onEnd = async () => await new Promise((resolve) => setTimeout(resolve, 600))
      expect(await a.transport.sendSnapshot(installSnapshot(a.id, b.id), () => chunksOf(2, 10))).toEqual({
        kind: 'received',
      })
    })

    it('a step that never ends breaks the stream off, and the sink is aborted', async () => {
      const [a, b] = await lab.pair({ limits: { snapshotStallMs: 200, snapshotStepMs: 500 } })
      const sink = accepting(b)
      sink.onWrite = async () => await new Promise(() => undefined)
      const failure = await toFailure(a.transport.sendSnapshot(installSnapshot(a.id, b.id), () => chunksOf(2, 10)))
      expect(failure).toBeInstanceOf(PeerUnreachableError)
      await until('the sink is aborted', () => sink.aborted !== null)
    })

    it('sendSnapshot() to a receiver that stops throws PeerUnreachableError, and the sink is aborted', async () => {
      const [a, b] = await lab.pair()
      const sink = accepting(b)
      const sending = a.transport.sendSnapshot(installSnapshot(a.id, b.id), async function* () {
        for (;;) yield new Uint8Array(100_000)
      })
      const failure = toFailure(sending)
      await until('chunks arrive', () => sink.chunks.length > 3)
      await b.transport.stop()
      expect(await failure).toBeInstanceOf(PeerUnreachableError)
      expect(sink.aborted).not.toBeNull()
    })

    it('stop() of the sender ends its transfers', async () => {
      const [a, b] = await lab.pair()
      const sink = accepting(b)
      const sending = toFailure(
        a.transport.sendSnapshot(installSnapshot(a.id, b.id), async function* () {
          for (;;) yield new Uint8Array(100_000)
        }),
      )
      await until('chunks arrive', () => sink.chunks.length > 3)
      await a.transport.stop()
      expect(await sending).toBeInstanceOf(StoppedError)
      await until('the sink is aborted', () => sink.aborted !== null)
    })

    it('sendSnapshot() to a peer that does not admit this one throws NotAdmittedError', async () => {
      const strict = new FakeAdmission()
      strict.members = new Set()
      const [a, b] = await lab.pair({}, { admission: strict })
      accepting(b)
      const failure = await toFailure(a.transport.sendSnapshot(installSnapshot(a.id, b.id), () => chunksOf(1, 10)))
      expect(failure).toBeInstanceOf(NotAdmittedError)
      expect(failure.message).toMatch(/is not a member/)
      expect(b.handler.snapshots).toEqual([])
      b.admission.current = { clusterId: 'cluster-2', epoch: 1, storageId: 'storage' }
      const other = await toFailure(a.transport.sendSnapshot(installSnapshot(a.id, b.id), () => chunksOf(1, 10)))
      expect(other.message).toMatch(/cluster-1.*cluster-2|cluster-2.*cluster-1/)
    })

    it('heartbeats do not wait behind a snapshot', async () => {
      const [a, b] = await lab.pair()
      const sink = accepting(b)
      const gate = Promise.withResolvers<void>()
      sink.onWrite = async () => await gate.promise
      let given = 0
      const sending = a.transport.sendSnapshot(installSnapshot(a.id, b.id), async function* () {
        for await (const chunk of chunksOf(8, 256 * 1024)) {
          given++
          yield chunk
        }
      })
      await until('the window is full', () => given === 5)
      for (let round = 0; round < 20; round++) a.transport.send(heartbeat(a.id, b.id, round))
      await until('all heartbeats are there', () => b.handler.messages.length === 20)
      expect(sink.bytes).toBe(0)
      gate.resolve()
      expect(await sending).toEqual({ kind: 'received' })
    })
  })
}
