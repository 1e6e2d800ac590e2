/** Two releases of a program in one cluster. */
import { describe, expect, it, onTestFinished } from 'vitest'

import { ADDITIONS } from '../../protocol/generated/messages.js'
import { NOTES, notes, type NotesMachine } from './support/notes-machine.ts'
import { TestReplica } from './support/test-replicas.ts'

const OLD = { key: 'old', value: 'text' }
const NEW = { key: 'new', value: 'text' }
const next: NotesMachine = { ...notes, version: 2, versionOf: ({ key }) => (key === NEW.key ? 2 : 1) }

async function upgrade(peer: TestReplica, machine: NotesMachine): Promise<void> {
  await peer.stop()
  await peer.start(machine)

  const self = () => peer.replica.peers().membership.members.find(({ peerId }) => peerId === peer.peerId)
  await expect.poll(() => self()?.supportedVersion, { timeout: 15_000 }).toBe(2)
}

/** The upgraded peer leads. */
async function startMixed(machine: NotesMachine): Promise<[TestReplica, TestReplica]> {
  const a = await TestReplica.found()
  const b = await a.invite('b')
  await a.replica.changeMember(b.peerId, { vote: 'off' })
  await upgrade(a, machine)
  return [a, b]
}

describe('an upgrade', () => {
  it('the leader refuses a new command until all members know it, and names the old members', async () => {
    const [a, b] = await startMixed(next)
    const [refused, taken] = [a.replica.propose(NEW), a.replica.propose(OLD)]
    await expect(refused).rejects.toThrow(`newer release on ${b.peerId};`)
    await taken

    await upgrade(b, next)
    expect((await b.replica.propose(NEW)).outcome).toBeNull()
    await a.stop()
    await expect(a.start()).rejects.toThrow('a newer release')
  })

  it('the leader refuses what its own prepare has made new', async () => {
    const [, b] = await startMixed({ ...next, prepare: () => NEW })
    await expect(b.replica.propose(OLD)).rejects.toThrow('newer release')
  })

  it('the leader refuses a new field of the membership until all members know it', async () => {
    // As if the newest record had added the field `may_be_away` to invitations.
    const { MembershipEntry, Invitation } = ADDITIONS
    ADDITIONS['MembershipEntry'] = { ...MembershipEntry, 8: { version: 1, type: 'Invitation' } }
    ADDITIONS['Invitation'] = { ...Invitation, 5: { version: 1000, type: 'bool' } }
    onTestFinished(() => void Object.assign(ADDITIONS, { MembershipEntry, Invitation }))

    const [a, b] = await startMixed(next)
    const invitation = {
      name: '',
      ticketHash: new Uint8Array(32),
      createdMs: 0,
      expireAtMs: 1,
      mayBeAway: true,
      used: null,
    }
    const change = { kind: 'add-invitation', invitation } as const
    await expect(a.replica.changeSettings(change)).rejects.toThrow(`newer release on ${b.peerId};`)

    await upgrade(b, next)
    await a.replica.changeSettings(change)
  })

  it('an old leader never gets a new command', async () => {
    const a = await TestReplica.found()
    const b = await a.invite('b', next)
    await expect(b.replica.propose(NEW)).rejects.toThrow(`newer release on ${a.peerId};`)
  })

  it('apply gets the version of the entry', async () => {
    const apply: NotesMachine['apply'] = (write, context) =>
      notes.apply(context.version < 2 ? write : { ...write, value: 'corrected' }, context)
    const [a, b] = await startMixed({ ...next, apply })
    await a.replica.propose(OLD)
    await upgrade(b, { ...next, apply })
    await a.replica.propose(NEW)

    for (const { replica } of [a, b]) {
      const { values } = await replica.get(NOTES, [OLD.key, NEW.key], { consistency: 'linearizable' })
      expect(values).toEqual(['text', 'corrected'])
    }
  })
})
