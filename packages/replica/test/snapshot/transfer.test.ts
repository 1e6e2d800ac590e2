import { CorruptError, PeerUnreachableError, type Row, silentLogger, type StateReceiver } from '@pinset/interface'
import type { Input, InstallSnapshot, SnapshotMeta, SnapshotSink } from '@pinset/raft'
import { describe, expect, it } from 'vitest'

import { encodeSnapshot } from '../../src/snapshot/chunks.ts'
import { SnapshotReception } from '../../src/snapshot/receive.ts'
import { SnapshotSender, toSnapshotMeta } from '../../src/snapshot/send.ts'
import { SnapshotVerifier } from '../../src/snapshot/verifier.ts'
import { microtasks } from '../support/manual-scheduler.ts'
import { notes, NotesBench } from '../support/notes-machine.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

function filledBench(): NotesBench {
  const bench = new NotesBench()
  bench.members()
  bench.fill(20, 'x'.repeat(10_000))
  return bench
}

const offer = (snapshot: SnapshotMeta): InstallSnapshot => ({
  kind: 'installSnapshot',
  from: 'a',
  to: 'b',
  term: 1,
  snapshot,
})

function must<Value>(value: Value | undefined): Value {
  if (value === undefined) {
    throw new Error('there is none')
  }
  return value
}

function setUpReceiver() {
  const clock = new VirtualClock()
  const inputs: Input[] = []
  const receivers: { rows: Row[]; state: 'open' | 'finished' | 'aborted' }[] = []
  const slow = { open: Promise.resolve(), finish: Promise.resolve() }
  const receiveState = async (): Promise<StateReceiver> => {
    await slow.open
    const earlier = receivers.at(-1)
    if (earlier !== undefined) earlier.state = 'aborted'
    const received: (typeof receivers)[number] = { rows: [], state: 'open' }
    receivers.push(received)
    return {
      stateNumber: receivers.length,
      write: async (rows) => void received.rows.push(...rows),
      finish: async () => {
        await slow.finish
        received.state = 'finished'
      },
      abort: async () => {
        received.state = 'aborted'
      },
    }
  }
  const core = { accepts: true }
  const stalls: boolean[] = []
  const reception = new SnapshotReception({
    storage: { receiveState },
    machine: notes,
    clock,
    logger: silentLogger,
    input: (input) => inputs.push(input),
    onFailure: () => {},
    onStall: (isStalled) => stalls.push(isStalled),
    stallMs: 10_000,
    patienceMs: 3_000,
    offer: (_, response) => response(core.accepts),
    resumeMs: 1_000,
  })
  const accepted = async (message: InstallSnapshot): Promise<{ resumeAfter: Uint8Array; sink: SnapshotSink }> => {
    const response = await reception.offer(message)
    if (response.kind === 'refused') {
      throw new Error(response.reason)
    }
    return response
  }
  const reports = () => inputs.flatMap(({ kind }) => (kind.startsWith('snapshot') ? [kind] : []))
  return { clock, core, receivers, slow, reception, accepted, reports, stalls }
}

describe('SnapshotReception', () => {
  it('offer() is refused when the core does not take it', async () => {
    const { core, reception, receivers, reports } = setUpReceiver()
    const bench = new NotesBench()
    core.accepts = false
    expect((await reception.offer(offer(toSnapshotMeta(bench.store.meta, 'x')))).kind).toBe('refused')
    expect(receivers).toEqual([])
    expect(reports()).toEqual([])
  })

  it('lets a new leader replace a transfer only when it no longer advances', async () => {
    const { accepted, clock, reception } = setUpReceiver()
    const snapshot = await filledBench().store.snapshot()
    const ofNewLeader = { ...offer(toSnapshotMeta(snapshot.meta, 'y')), from: 'c', term: 2 }
    const { sink, resumeAfter } = await accepted(offer(toSnapshotMeta(snapshot.meta, 'x')))

    for await (const chunk of encodeSnapshot(snapshot, 'x', resumeAfter)) {
      await sink.write(chunk)
      clock.advance(2_000)
      expect((await reception.offer(ofNewLeader)).kind).toBe('refused')
    }

    clock.advance(1_000)
    expect((await reception.offer(ofNewLeader)).kind).toBe('accepted')
  })

  it('reports a write that hangs, and its end', async () => {
    const { accepted, clock, slow, stalls } = setUpReceiver()
    const snapshot = await filledBench().store.snapshot()
    const finish = Promise.withResolvers<void>()
    slow.finish = finish.promise
    const { sink, resumeAfter } = await accepted(offer(toSnapshotMeta(snapshot.meta, 'x')))
    for await (const chunk of encodeSnapshot(snapshot, 'x', resumeAfter)) await sink.write(chunk)

    const ending = sink.end()
    clock.advance(10_000)
    expect(stalls).toEqual([true])

    finish.resolve()
    await ending
    expect(stalls).toEqual([true, false])
  })

  it('a broken stream goes on after the last chunk, and all rows are there once', async () => {
    const { accepted, receivers, reports } = setUpReceiver()
    const bench = filledBench()
    const snapshot = await bench.store.snapshot()
    const message = offer(toSnapshotMeta(snapshot.meta, 'x'))
    const first = await accepted(message)
    let sent = 0
    for await (const chunk of encodeSnapshot(snapshot, 'x', first.resumeAfter)) {
      await first.sink.write(chunk)
      sent += 1
      if (sent === 1) {
        break
      }
    }
    first.sink.abort(new Error('broken'))
    expect(reports()).toEqual(['snapshotReceiveFailed'])

    const second = await accepted(message)
    expect(second.resumeAfter.length).toBeGreaterThan(0)
    await expect(first.sink.write(new Uint8Array(1))).rejects.toThrow('replaced')
    for await (const chunk of encodeSnapshot(snapshot, 'x', second.resumeAfter)) {
      await second.sink.write(chunk)
    }
    await second.sink.end()
    expect(reports()).toEqual(['snapshotReceiveFailed', 'snapshotReceived'])
    expect(receivers).toHaveLength(1)
    expect(receivers[0]?.state).toBe('finished')
    expect(receivers[0]?.rows).toHaveLength(bench.store.ordered().length)
  })

  it('a snapshot is received even if its stream breaks off at the end: the next stream is refused', async () => {
    const { accepted, receivers, slow, reports, reception } = setUpReceiver()
    const snapshot = await filledBench().store.snapshot()
    const message = offer(toSnapshotMeta(snapshot.meta, 'x'))
    const finish = Promise.withResolvers<void>()
    slow.finish = finish.promise
    const { sink } = await accepted(message)
    for await (const chunk of encodeSnapshot(snapshot, 'x', new Uint8Array(0))) await sink.write(chunk)
    const ended = sink.end()
    sink.abort(new Error('broken'))
    const again = reception.offer(message)
    finish.resolve()
    await ended
    expect((await again).kind).toBe('refused')
    // The core has forgotten the snapshot when its stream broke off. So it must hear of the snapshot after it has
    // accepted the next stream.
    expect(reports()).toEqual(['snapshotReceiveFailed', 'snapshotReceived', 'snapshotReceived'])
    expect(receivers.map(({ state }) => state)).toEqual(['finished'])
  })

  it('an older stream reports no failure once the core has accepted the snapshot again', async () => {
    const { accepted, slow, reports, reception } = setUpReceiver()
    const snapshot = await filledBench().store.snapshot()
    const message = offer(toSnapshotMeta(snapshot.meta, 'x'))
    const finish = Promise.withResolvers<void>()
    slow.finish = finish.promise
    const { sink } = await accepted(message)
    for await (const chunk of encodeSnapshot(snapshot, 'x', new Uint8Array(0))) await sink.write(chunk)
    const ended = sink.end()
    const again = reception.offer(message)
    await microtasks()
    sink.abort(new Error('broken'))
    expect(reports()).toEqual([])
    finish.resolve()
    await ended
    await again
    expect(new Set(reports())).toEqual(new Set(['snapshotReceived']))
  })

  it('a snapshot that another one replaces while it is being finished is not reported', async () => {
    const { accepted, receivers, slow, reports } = setUpReceiver()
    const snapshot = await filledBench().store.snapshot()
    const finish = Promise.withResolvers<void>()
    slow.finish = finish.promise
    const { sink } = await accepted(offer(toSnapshotMeta(snapshot.meta, 'x')))
    for await (const chunk of encodeSnapshot(snapshot, 'x', new Uint8Array(0))) await sink.write(chunk)
    const ended = sink.end()
    const other = accepted(offer(toSnapshotMeta(snapshot.meta, 'y')))
    await microtasks()
    finish.resolve()
    await ended
    await other
    expect(reports()).toEqual([])
    expect(receivers.map(({ state }) => state)).toEqual(['aborted', 'open'])
  })

  it('a damaged chunk is refused, reported, and never resumed', async () => {
    const { accepted, receivers, reports, clock } = setUpReceiver()
    const snapshot = await filledBench().store.snapshot()
    const message = offer(toSnapshotMeta(snapshot.meta, 'x'))
    const { sink } = await accepted(message)
    for await (const chunk of encodeSnapshot(snapshot, 'x', new Uint8Array(0))) {
      chunk[chunk.length >> 1] = (chunk[chunk.length >> 1] ?? 0) ^ 1
      await expect(sink.write(chunk)).rejects.toBeInstanceOf(CorruptError)
      break
    }
    sink.abort(new Error('refused'))
    expect(reports()).toEqual(['snapshotReceiveFailed'])
    clock.advance(1)
    await microtasks()
    expect(receivers[0]?.state).toBe('aborted')
    expect((await accepted(message)).resumeAfter).toEqual(new Uint8Array(0))
  })

  it('end() without all chunks fails and says so', async () => {
    const { accepted, reports } = setUpReceiver()
    const snapshot = await filledBench().store.snapshot()
    const { sink } = await accepted(offer(toSnapshotMeta(snapshot.meta, 'x')))
    const ended = sink.end()
    await expect(ended).rejects.toThrow('without its meta data')
    sink.abort(new Error('refused'))
    expect(reports()).toEqual(['snapshotReceiveFailed'])
  })

  it('end() refuses a state of a newer version', async () => {
    const { store } = filledBench()
    store.meta = { ...store.meta, operationVersion: 2 }
    const { sink } = await setUpReceiver().accepted(offer(toSnapshotMeta(store.meta, 'x')))
    for await (const chunk of encodeSnapshot(await store.snapshot(), 'x', new Uint8Array(0))) await sink.write(chunk)
    await expect(sink.end()).rejects.toThrow('a newer release')
  })

  it('another snapshot replaces a broken one, whose rows are deleted', async () => {
    const { accepted, receivers } = setUpReceiver()
    const snapshot = await filledBench().store.snapshot()
    const { sink } = await accepted(offer(toSnapshotMeta(snapshot.meta, 'x')))
    sink.abort(new Error('broken'))
    await accepted(offer(toSnapshotMeta(snapshot.meta, 'y')))
    expect(receivers.map(({ state }) => state)).toEqual(['aborted', 'open'])
  })

  it('stop() waits until a state that was just created is deleted', async () => {
    const { slow, reception, receivers } = setUpReceiver()
    const open = Promise.withResolvers<void>()
    slow.open = open.promise
    const response = reception.offer(offer(toSnapshotMeta(new NotesBench().store.meta, 'x')))
    await microtasks()
    const stopped = reception.stop().then(() => receivers.map(({ state }) => state))
    await microtasks()
    open.resolve()
    expect(await stopped).toEqual(['aborted'])
    expect((await response).kind).toBe('refused')
  })

  it('a complete snapshot is deleted once the log has brought the state to its index', async () => {
    const { accepted, receivers, reception } = setUpReceiver()
    const snapshot = await filledBench().store.snapshot()
    const { sink } = await accepted(offer(toSnapshotMeta(snapshot.meta, 'x')))
    for await (const chunk of encodeSnapshot(snapshot, 'x', new Uint8Array(0))) await sink.write(chunk)
    await sink.end()
    reception.discardUpTo(snapshot.meta.appliedIndex - 1)
    await microtasks()
    expect(receivers[0]?.state).toBe('finished')
    reception.discardUpTo(snapshot.meta.appliedIndex)
    await microtasks()
    expect(receivers[0]?.state).toBe('aborted')
  })

  it('what is not resumed in time is deleted', async () => {
    const { accepted, receivers, clock } = setUpReceiver()
    const snapshot = await filledBench().store.snapshot()
    const { sink } = await accepted(offer(toSnapshotMeta(snapshot.meta, 'x')))
    sink.abort(new Error('broken'))
    clock.advance(1_000)
    await microtasks()
    expect(receivers[0]?.state).toBe('aborted')
  })
})

function setUpSender() {
  const clock = new VirtualClock()
  const inputs: Input[] = []
  const transfers: {
    message: InstallSnapshot
    readFirstChunk: (resumeAfter?: Uint8Array) => Promise<Uint8Array>
    settle: (result: 'received' | 'broken') => void
  }[] = []
  const handles = { opened: 0, closed: 0 }
  const bench = filledBench()
  const sender = new SnapshotSender({
    id: 'a',
    resumeMs: 1_000,
    openSnapshot: async () => {
      handles.opened += 1
      const snapshot = await bench.store.snapshot()
      const close = async (): Promise<void> => {
        handles.closed += 1
      }
      return Object.assign(snapshot, { close })
    },
    raftTransport: {
      sendSnapshot: (message, open) =>
        new Promise((resolve, reject) => {
          transfers.push({
            message,
            readFirstChunk: async (resumeAfter = new Uint8Array(0)) =>
              (await open(resumeAfter)[Symbol.asyncIterator]().next()).value as Uint8Array,
            settle: (result) =>
              result === 'received' ? resolve({ kind: 'received' }) : reject(new PeerUnreachableError('broken')),
          })
        }),
    },
    clock,
    logger: silentLogger,
    random: () => 0.5,
    input: (input) => inputs.push(input),
  })
  const opened = () => inputs.flatMap((input) => (input.kind === 'snapshotOpened' ? [input.snapshot] : []))
  const sent = () => inputs.flatMap((input) => (input.kind === 'snapshotSent' ? [input.received] : []))
  return { clock, sender, transfers, handles, opened, sent }
}

describe('SnapshotSender', () => {
  it('a broken transfer goes on with the same snapshot', async () => {
    const { sender, transfers, handles, opened, sent } = setUpSender()
    sender.needed('b')
    await microtasks()
    const [first] = opened()
    expect(handles.closed).toBe(0)
    sender.send(offer(must(first)))
    transfers[0]?.settle('broken')
    await microtasks()
    expect(sent()).toEqual([false])
    sender.needed('b')
    expect(opened().map(({ id }) => id)).toEqual([first?.id, first?.id])
    sender.send(offer(must(first)))
    transfers[1]?.settle('received')
    await microtasks()
    expect(sent()).toEqual([false, true])
    expect(handles).toEqual({ opened: 1, closed: 1 })
  })

  it('a running transfer serves the next term too', async () => {
    const { sender, transfers, opened, sent } = setUpSender()
    for (const term of [1, 2]) {
      sender.needed('b')
      await microtasks()
      sender.send({ ...offer(must(opened()[term - 1])), term })
    }
    expect(transfers).toHaveLength(1)

    must(transfers[0]).settle('received')
    await microtasks()
    expect(sent()).toEqual([true])
  })

  it('attempts that send no chunk do not keep the snapshot any longer', async () => {
    const { clock, sender, transfers, handles, opened } = setUpSender()
    for (const attempt of [0, 1]) {
      sender.needed('b')
      await microtasks()
      sender.send(offer(must(opened().at(-1))))
      must(transfers[attempt]).settle('broken')
      await microtasks()
      clock.advance(500)
    }
    expect(handles.closed).toBe(1)
  })

  it('a chunk keeps the snapshot for another hold time', async () => {
    const { clock, sender, transfers, handles, opened } = setUpSender()
    sender.needed('b')
    await microtasks()
    const snapshot = must(opened()[0])
    sender.send(offer(snapshot))
    clock.advance(900)
    await must(transfers[0]).readFirstChunk()
    clock.advance(900)
    expect(handles.closed).toBe(0)
  })

  it('a transfer that starts over does not keep the snapshot any longer', async () => {
    const { clock, sender, transfers, handles, opened, sent } = setUpSender()
    const closed: number[] = []
    for (const attempt of [0, 1]) {
      sender.needed('b')
      await microtasks()
      sender.send(offer(must(opened().at(-1))))
      await must(transfers[attempt]).readFirstChunk()
      must(transfers[attempt]).settle('broken')
      await microtasks()
      clock.advance(500)
      closed.push(handles.closed)
    }
    expect(closed).toEqual([0, 1])
    expect(sent()).toEqual([false, false])
  })

  it('a resumed transfer keeps the snapshot longer only if it gets further than before', async () => {
    const { clock, sender, transfers, handles, opened } = setUpSender()
    sender.needed('b')
    await microtasks()
    const snapshot = must(opened()[0])
    const verifier = new SnapshotVerifier(snapshot)
    const isKept: boolean[] = []
    for (const attempt of [0, 1, 2]) {
      if (attempt > 0) sender.needed('b')
      sender.send(offer(snapshot))
      const chunk = await must(transfers[attempt]).readFirstChunk(verifier.cursor())
      // The follower stores the first chunk, but never the second.
      if (attempt === 0) verifier.accept(chunk)
      must(transfers[attempt]).settle('broken')
      await microtasks()
      clock.advance(600)
      isKept.push(handles.closed === 0)
    }
    expect(isKept).toEqual([true, true, false])
  })

  it('what the core did not send when it was offered is closed, and a fresh one is opened', async () => {
    const { sender, handles, opened } = setUpSender()
    sender.needed('b')
    await microtasks()
    sender.needed('b')
    await microtasks()
    expect(handles).toEqual({ opened: 2, closed: 1 })
    expect(opened()).toHaveLength(2)
  })

  it('what is still being opened when everything is released is closed', async () => {
    const { sender, handles, opened, sent } = setUpSender()
    sender.needed('b')
    sender.releaseAll()
    await microtasks()
    expect(handles).toEqual({ opened: 1, closed: 1 })
    expect(opened()).toEqual([])
    expect(sent()).toEqual([false])
    sender.needed('b')
    sender.releaseAll()
    sender.needed('b') // It leads again before the first is open.
    await microtasks()
    expect(handles).toEqual({ opened: 3, closed: 2 })
    expect(opened()).toHaveLength(1)
    expect(sent()).toEqual([false])
  })

  it('a handle without progress is closed when its time is up, and at stop()', async () => {
    const { clock, sender, handles, transfers, opened } = setUpSender()
    sender.needed('b')
    await microtasks()
    clock.advance(1_000)
    await microtasks()
    expect(handles.closed).toBe(1)
    sender.needed('b')
    await microtasks()
    sender.send(offer(must(opened().at(-1))))
    const stopped = sender.stop()
    transfers[0]?.settle('broken')
    await stopped
    await sender.stop()
    expect(handles).toEqual({ opened: 2, closed: 2 })
  })
})
