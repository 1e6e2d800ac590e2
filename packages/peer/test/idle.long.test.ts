/** An idle peer wakes up for Raft, and for little else. */
import { expect, it, onTestFinished, vi } from 'vitest'

import { startPeer, until } from '../../../test/support/peers/index.ts'
import { override } from '../../../test/support/peers/overrides.ts'
import { MemberProgress } from '../../replica/src/driver/member-progress.ts'
import { SYSTEM_CLOCK } from '../../resources/src/waiting/clock.ts'
import { DEFAULT_LIMITS } from '../../transport/src/limits.ts'
import { Transport } from '../../transport/src/transport.ts'

const SHORT_PAUSE_MS = 500
const HEARTBEATS = 20

it('an idle peer has no short pauses of workers, no timer for relays, and rarely reads its addresses', async () => {
  const shortPauses = new Set<object>()
  override(SYSTEM_CLOCK, 'setTimer', (setTimer) => (delayMs, callback) => {
    const cancel = setTimer(delayMs, callback)
    if (delayMs <= SHORT_PAUSE_MS) shortPauses.add(cancel)
    return () => {
      shortPauses.delete(cancel)
      cancel()
    }
  })
  onTestFinished(() => void vi.restoreAllMocks())
  const [started, cleared] = [vi.spyOn(globalThis, 'setInterval'), vi.spyOn(globalThis, 'clearInterval')]

  await using _ = await startPeer()
  await until(async () => shortPauses.size === 0)

  const heartbeats = vi.spyOn(MemberProgress.prototype, 'update')
  const addresses = vi.spyOn(Transport.prototype, 'listenAddresses')
  await until(async () => heartbeats.mock.calls.length >= HEARTBEATS)
  expect(addresses.mock.calls.length).toBeLessThan(HEARTBEATS / 2)

  const ofMesh = started.mock.results.filter(
    (__, at) => started.mock.calls[at]?.[1] === DEFAULT_LIMITS.relayAfterMs / 4,
  )
  expect(ofMesh).not.toEqual([])
  expect(ofMesh.filter(({ value }) => !cleared.mock.calls.some(([timer]) => timer === value))).toEqual([])
})
