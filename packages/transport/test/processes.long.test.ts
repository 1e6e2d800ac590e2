import { describe, expect, it } from 'vitest'

import { generatePrivateKey } from '../src/index.ts'
import { addressOf, type LabPeer } from './conformance/lab.ts'
import { FakeAdmission, heartbeat, method, toFailure, until } from './fakes.ts'
import { createFirewall } from './firewall.ts'
import { startMachine } from './machine.ts'

const [memberKey, key] = [await generatePrivateKey(), await generatePrivateKey()]
const ping = method<null, string>('test.ping', { policy: 'open' })
/** So no test passes only because a silent connection is closed in the end. */
const limits = { silentConnectionMs: 60_000 }
let round = 0

function connect(from: LabPeer, to: LabPeer, address = addressOf(to)): void {
  from.transport.setPeers([{ peerId: to.id, addresses: [address] }])
}

async function expectHeard(from: LabPeer, to: LabPeer): Promise<void> {
  const readRound = ++round
  await until('a message arrives', () => {
    from.transport.send(heartbeat(from.id, to.id, readRound))
    return to.handler.messages.some((message) => message.kind === 'heartbeat' && message.readRound === readRound)
  })
}

async function expectRefused(copy: LabPeer, by: LabPeer): Promise<void> {
  const message = heartbeat(copy.id, by.id, ++round)
  await until('the copy is told', () => {
    copy.transport.send(message)
    return copy.admission.duplicatedBy.includes(by.id)
  })
  expect(by.handler.messages).not.toContainEqual(message)
}

/** The original reaches the member through the firewall. */
async function startPair(electionTimeoutMs = 200) {
  const [member, original] = [await startMachine(memberKey, { limits, electionTimeoutMs }), await startMachine(key)]
  const firewall = await createFirewall(addressOf(member), 'open')
  member.transport.handle(ping, async () => 'pong')
  member.transport.setPeers([{ peerId: original.id, addresses: [] }])
  connect(original, member, firewall.address)
  await expectHeard(original, member)
  await expectHeard(member, original)
  return { member, original, firewall }
}

describe('a second process of a member', () => {
  it('exchanges no message and no call, and the original loses nothing', async () => {
    const { member, original } = await startPair()
    member.handler.unreachable.length = 0
    const copy = await startMachine(key)

    await toFailure(copy.transport.callAddress(addressOf(member), ping, null))
    connect(copy, member)
    await expectRefused(copy, member)

    await expectHeard(member, original)
    await expectHeard(original, member)
    expect([copy.handler.messages, original.admission.duplicatedBy, member.handler.unreachable]).toEqual([[], [], []])
    expect(member.logger.matching(/another process/u)).toHaveLength(1)
  })

  it('stays refused while the original restarts', async () => {
    const { member, original } = await startPair()
    const copy = await startMachine(key)
    connect(copy, member)
    await expectRefused(copy, member)

    await original.transport.stop()
    await until('the original is gone', () => member.handler.closed.length > 0)
    const { address } = await createFirewall(addressOf(member), 'open')
    await toFailure(copy.transport.callAddress(address, ping, null))

    const restarted = await startMachine(key)
    connect(restarted, member)
    await expectHeard(restarted, member)
    await expectHeard(member, restarted)
    expect([copy.handler.messages, restarted.admission.duplicatedBy]).toEqual([[], []])
  })

  it('cannot halt an original if the copies have found each other first', async () => {
    const [originals, copies] = [await startPair(), await startPair()]

    const failure = await toFailure(copies.original.transport.callAddress(addressOf(originals.member), ping, null))

    expect(failure.message).toContain('another process')
    await expectHeard(originals.original, originals.member)
    expect(originals.member.admission.duplicatedBy).toEqual([])
  })

  it('replaces a process that has only made calls, as a halted copy does', async () => {
    const [member, halted, original] = [await startMachine(memberKey), await startMachine(key), await startMachine(key)]
    member.transport.handle(ping, async () => 'pong')
    await halted.transport.callAddress(addressOf(member), ping, null)

    connect(original, member)

    await expectHeard(original, member)
    await expectHeard(member, original)
    expect(original.admission.duplicatedBy).toEqual([])
  })

  it('with another database only waits until the first process has stopped', async () => {
    const { member, original } = await startPair()
    const admission = new FakeAdmission()
    admission.current = { ...admission.current, storageId: 'new' }
    const successor = await startMachine(key, { admission })
    connect(successor, member)
    await until('it is refused', () => member.logger.matching(/another process/u).length > 0)

    await original.transport.stop()

    await expectHeard(successor, member)
    expect(admission.duplicatedBy).toEqual([])
  })

  it('is accepted after a power cut, which leaves the old connection open', async () => {
    const { member, original, firewall } = await startPair()
    firewall.dropPresent()
    await original.transport.stop()

    const restarted = await startMachine(key)
    connect(restarted, member)

    await expectHeard(restarted, member)
    await expectHeard(member, restarted)
    expect(restarted.admission.duplicatedBy).toEqual([])
  })

  it('is accepted without a wait when its restarted machine resets the old connection', async () => {
    const { member, original, firewall } = await startPair(60_000)
    const reset = firewall.selectPresent()
    firewall.dropPresent()
    await original.transport.stop()
    const restarted = await startMachine(key)
    connect(restarted, member)
    await until('it is connected', () => restarted.transport.route(member.id) !== null)

    reset()

    await expectHeard(restarted, member)
  })

  it('keeps the first process out for good, once it has taken part in its place', async () => {
    const { member, original, firewall } = await startPair()
    firewall.mode = 'closed'
    firewall.selectPresent()()
    const copy = await startMachine(key)
    connect(copy, member)
    await expectHeard(copy, member)
    await copy.transport.stop()

    firewall.mode = 'open'

    await expectRefused(original, member)
  })
})
