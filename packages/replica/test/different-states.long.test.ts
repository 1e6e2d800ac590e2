import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, it, onTestFinished } from 'vitest'

import { NOTES, notes, type NotesMachine } from './support/notes-machine.ts'
import { TestReplica } from './support/test-replicas.ts'

const POLL = { interval: 10, timeout: 15_000 }

/** Applies the value `right` wrongly. */
const faulty: NotesMachine = {
  ...notes,
  apply: (write, context) => notes.apply(write.value === 'right' ? { ...write, value: 'wrong' } : write, context),
}

/** The note `x`, or the code of the error. */
function read({ replica }: TestReplica): Promise<string | undefined> {
  return replica.get(NOTES, ['x'], { consistency: 'linearizable' }).then(
    ({ values }) => values[0],
    (err: unknown) => (err as { code: string }).code,
  )
}

function recordOf(member: TestReplica, on = member) {
  return on.replica.status().members.find(({ peerId }) => peerId === member.peerId)
}

/** Waits until the peer knows that it is outvoted. */
async function repair(peer: TestReplica): Promise<void> {
  await expect.poll(() => recordOf(peer)?.obstacle?.detail, POLL).toContain('state-outvoted')
  expect(await peer.replica.repair()).toBe(true)
}

async function addVoter(leader: TestReplica, name: string, machine = notes): Promise<TestReplica> {
  const peer = await leader.invite(name, machine)
  await expect.poll(() => recordOf(peer)?.suffrage, POLL).toBe('voter')
  return peer
}

/** Writes a new note every 20 ms, until the test ends. */
function keepWriting({ replica }: TestReplica): void {
  const write = (): void => void replica.propose({ key: `${performance.now()}`, value: 'right' }).catch(() => {})
  const timer = setInterval(write, 20)
  onTestFinished(() => clearInterval(timer))
}

describe('a new member', { timeout: 60_000 }, () => {
  it('starts from a snapshot, although the log is complete', async () => {
    const a = await TestReplica.found()
    await a.replica.propose({ key: 'x', value: 'right' })
    expect(await read(await a.invite('b', faulty))).toBe('right')
  })

  it('learns the outcome of a write that began before its snapshot', async () => {
    const a = await TestReplica.found()
    const b = await a.startJoining('b')
    b.disk.intercept = ({ database }) => (database.endsWith('log') ? delay(60) : undefined)
    await expect(b.replica.propose({ key: 'x', value: 'right' })).resolves.toMatchObject({ outcome: null })
  })

  it('gets a vote under a steady load, although it is always behind', async () => {
    const a = await TestReplica.found()
    keepWriting(a)
    const b = await a.invite('b')
    b.disk.intercept = ({ database }) => (database.endsWith('log') ? delay(60) : undefined)

    await expect.poll(() => recordOf(b)?.suffrage, POLL).toBe('voter')
    expect(a.replica.peers().index).toBeLessThan(512)
  })

  it('gets no vote while it differs under load, and holds up nobody else', async () => {
    const a = await TestReplica.found()
    await a.replica.propose({ key: 'x', value: 'right' })
    keepWriting(a)

    const b = await a.invite('b', faulty)
    const c = await addVoter(a, 'c')
    await expect.poll(() => recordOf(b, a)?.obstacle?.kind, POLL).toBe('diverged')
    expect(recordOf(b, a)?.suffrage).toBe('learner')
    expect([await read(a), await read(c)]).toEqual(['right', 'right'])
  })
})

describe('a learner that has not noticed its difference yet', { timeout: 60_000 }, () => {
  it('gets its vote only after the repair', async () => {
    const a = await TestReplica.found()
    const b = await addVoter(a, 'b', faulty)
    await a.replica.changeMember(b.peerId, { vote: 'off' })
    await a.replica.propose({ key: 'x', value: 'right' })

    await a.replica.changeMember(b.peerId, { vote: 'auto' })
    await expect.poll(() => read(b), POLL).toBe('ERR_DIVERGED')
    expect(recordOf(b, a)?.suffrage).toBe('learner')

    await repair(b)
    await expect.poll(() => recordOf(b, a)?.suffrage, POLL).toBe('voter')
    expect(await read(b)).toBe('right')
  })
})

describe('a voter that differs from the majority', { timeout: 60_000 }, () => {
  it('hands over the leadership, gets a snapshot at its repair, and stays a voter', async () => {
    const a = await TestReplica.found(faulty)
    const b = await addVoter(a, 'b')
    await addVoter(a, 'c')
    const { index } = a.replica.peers()
    await a.replica.propose({ key: 'x', value: 'right' })

    await repair(a)
    expect(await read(a)).toBe('right')
    expect(await read(b)).toBe('right')
    expect(a.replica.status()).toMatchObject({ haltedReason: null, membershipIndex: index })
    await expect.poll(() => b.replica.status().quorum.tolerates, POLL).toBe(1)
  })

  it('begins no dispute with a restarted voter, while the third voter is off', async () => {
    const a = await TestReplica.found()
    const b = await addVoter(a, 'b')
    const c = await addVoter(a, 'c', faulty)
    await a.replica.propose({ key: 'x', value: 'right' })
    await expect.poll(() => recordOf(c)?.obstacle?.detail, POLL).toContain('state-outvoted')

    await Promise.all([a.stop(), b.stop()])
    await b.start()
    await expect.poll(() => b.replica.status().role, POLL).toBe('leader')
    await expect.poll(() => recordOf(c, b)?.appliedIndex, POLL).toBeGreaterThan(0)
    expect(await read(b)).toBe('right')

    await repair(c)
    expect(await read(c)).toBe('right')
  })

  it('keeps its state until somebody repairs it, and does not lead meanwhile', async () => {
    const a = await TestReplica.found()
    await addVoter(a, 'b')
    const c = await addVoter(a, 'c', faulty)
    let snapshots = 0
    c.replica.events.on('snapshot:install', () => {
      snapshots += 1
    })
    keepWriting(a)
    await expect.poll(() => read(c), POLL).toBe('ERR_DIVERGED')

    const { term } = a.replica.status()
    await a.replica.transferLeadership(c.peerId)
    await expect.poll(() => c.replica.status().term, POLL).toBeGreaterThan(term + 1)
    expect(await c.replica.get(NOTES, ['x'])).toBeDefined()
    expect(snapshots).toBe(0)
  })
})

describe('two voters that differ', { timeout: 60_000 }, () => {
  it('send no snapshot before they have noticed it, because the copy would decide the dispute', async () => {
    const a = await TestReplica.found(faulty)
    await addVoter(a, 'b')
    await a.replica.propose({ key: 'x', value: 'right' })

    const c = await a.startJoining('c')
    await expect.poll(() => recordOf(c, a)?.obstacle, POLL).toBeDefined()
    expect(c.replica.status().appliedIndex).toBe(0)
  })

  it('refuse linearizable reads and send no snapshot, until one loses its vote', async () => {
    const a = await TestReplica.found(faulty)
    const b = await addVoter(a, 'b')
    await a.replica.propose({ key: 'x', value: 'right' })
    await expect.poll(() => Promise.all([a, b].map(read)), POLL).toEqual(['ERR_DIVERGED', 'ERR_DIVERGED'])
    expect((await a.replica.get(NOTES, ['x'])).values).toEqual(['wrong'])
    await expect(a.replica.repair({ signal: AbortSignal.timeout(20_000) })).rejects.toThrow('no majority')

    const joining = a.invite('c')
    // The leader hands over if it is the first to notice the difference.
    const leader = () => [a, b].map(({ replica }) => replica.status()).find(({ role }) => role === 'leader')
    const waiting = () => leader()?.members.find(({ suffrage }) => suffrage === 'learner')
    await expect.poll(waiting, POLL).toMatchObject({ matchIndex: 0, obstacle: {} })

    await b.replica.changeMember(a.peerId, { vote: 'off' })
    expect(await read(await joining)).toBe('right')
    await repair(a)
    await expect.poll(() => Promise.all([a, b].map(read)), POLL).toEqual(['right', 'right'])
  })
})
