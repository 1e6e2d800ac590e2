/** No call waits for a member that is gone. The methods have no time limit that a test could reach. */
import { PeerUnreachableError } from '@pinset/interface'
import { expect, it, onTestFinished } from 'vitest'

import { generateSecret } from '../src/index.ts'
import { addressOf, Lab } from './conformance/lab.ts'
import { method, toFailure, until } from './fakes.ts'
import { createFirewall } from './firewall.ts'
import { createLibp2pAdapter } from './libp2p-adapter.ts'

const HOUR_MS = 3_600_000
const read = method<null, string>('test.read', { timeoutMs: HOUR_MS, isQuick: true })
const work = method<null, string>('test.work', { timeoutMs: HOUR_MS })

it('fails calls to members that are gone, but not to a halted member or to a member that has returned', async () => {
  const lab = new Lab(createLibp2pAdapter(generateSecret()))
  onTestFinished(() => lab.close())
  const init = { limits: { silentConnectionMs: HOUR_MS, dialTimeoutMs: HOUR_MS, relayAfterMs: HOUR_MS } }
  const [self, silent, off, halted] = await Promise.all([
    lab.peer('self', init),
    lab.peer('silent', init),
    lab.peer('off', init),
    lab.peer('halted', init),
  ])
  for (const { transport } of [silent, off, halted]) transport.handle(read, async () => 'here')
  const cable = await createFirewall(addressOf(silent), 'open')
  const { address } = await createFirewall(addressOf(off), 'silent')
  silent.transport.setPeers([{ peerId: self.id, addresses: [] }])
  self.transport.setPeers([
    { peerId: silent.id, addresses: [cable.address] },
    { peerId: off.id, addresses: [address] },
    // It sends no Raft frames, because it has no peers.
    { peerId: halted.id, addresses: [addressOf(halted)] },
  ])
  await until(
    'two members are connected',
    () => self.transport.sinceHeardMs(silent.id) !== null && self.transport.route(halted.id) !== null,
  )

  cable.dropPresent()
  let hasEnded = false
  void toFailure(self.transport.call(silent.id, work, null)).finally(() => {
    hasEnded = true
  })
  const pending = [silent, off].map(({ id }) => toFailure(self.transport.call(id, read, null)))
  for (const failure of await Promise.all(pending)) expect(failure).toBeInstanceOf(PeerUnreachableError)
  for (const { id } of [silent, off]) {
    await expect(self.transport.call(id, work, null)).rejects.toThrow('has stopped answering')
  }
  expect(await self.transport.call(halted.id, read, null)).toBe('here')
  expect(hasEnded).toBe(false)

  off.transport.setPeers([{ peerId: self.id, addresses: [addressOf(self)] }])
  await until('the member has connected', () => self.transport.route(off.id) !== null)
  expect(await self.transport.call(off.id, read, null)).toBe('here')
})
