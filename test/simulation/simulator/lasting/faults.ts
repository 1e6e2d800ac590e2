/** The faults that last for a whole round, and the burdens of healthy peers. */
import type { DiskEvent } from '@pinset/storage/testing'

import type { ConnectionShape } from '../network.ts'
import type { SimulatedPeer } from '../peers/peer.ts'
import { second } from '../peers/swarm.ts'
import { Uplink } from '../peers/uplink.ts'
import type { World } from '../peers/world.ts'
import type { Random } from '../random.ts'
import type { Lifetime } from './lifetime.ts'

export interface Target {
  readonly world: World
  readonly peer: SimulatedPeer
  readonly random: Random
  readonly lifetime: Lifetime
  /** The election timeout in µs. */
  readonly timeout: number
}

export interface LastingFault {
  readonly name: string
  /** The peer cannot confirm any entry. */
  readonly blocksLog: boolean
  readonly begin: (target: Target) => void
}

const cut: ConnectionShape = { isCut: true }

export const down: LastingFault = { name: 'down', blocksLog: true, begin: keepDown }

export const slowApply: LastingFault = {
  name: 'slow-apply',
  blocksLog: false,
  begin: (target) => {
    const { peer, random, lifetime, timeout } = target
    slowDownApply(target, random.pick([0.1, 0.3, 2]))

    // Only a restart ends a computation that has begun.
    lifetime.onEnd(() => {
      if ((peer.process?.busyFor ?? 0) > timeout) crash(target)
    })
  },
}

/** The faults of all worlds. */
export const commonFaults: readonly LastingFault[] = [
  down,
  { name: 'paused', blocksLog: true, begin: keepPaused },
  { name: 'flapping', blocksLog: false, begin: flap },
  { name: 'hanging-syncs', blocksLog: true, begin: (target) => hang(target, ({ phase }) => phase === 'sync') },
  { name: 'hanging-disk', blocksLog: true, begin: (target) => hang(target, () => true) },
  {
    name: 'hanging-state',
    blocksLog: false,
    begin: (target) => hang(target, ({ database }) => database.includes('state')),
  },
  { name: 'slow-disk', blocksLog: false, begin: (target) => slowDownSyncs(target, target.random.pick([0.4, 1.5, 6])) },
  { name: 'full-disk', blocksLog: true, begin: keepFull },
  { name: 'sends-only', blocksLog: true, begin: (target) => shapeConnections(target, () => ({ incoming: cut })) },
  { name: 'receives-only', blocksLog: true, begin: (target) => shapeConnections(target, () => ({ outgoing: cut })) },
  { name: 'some-connections-cut', blocksLog: false, begin: cutSomeConnections },
  {
    name: 'slow-connections',
    blocksLog: false,
    begin: (target) => slowDownConnections(target, 0.2, target.random.pick([20_000, 50_000])),
  },
  {
    name: 'very-slow-connections',
    blocksLog: false,
    begin: (target) => slowDownConnections(target, target.random.pick([0.6, 1.2]), target.random.pick([5000, 50_000])),
  },
]

/** Each sync takes between so many election timeouts and twice as many. */
export function slowDownSyncs({ peer, random, lifetime, timeout }: Target, timeouts: number): void {
  lifetime.set(peer.control, 'holdUp', ({ phase }, process) =>
    phase === 'sync' ? process.delay(Math.ceil((1 + random.float()) * timeouts * timeout)) : undefined,
  )
}

/** Each command takes so many election timeouts. */
export function slowDownApply({ peer, lifetime, timeout }: Target, timeouts: number): void {
  lifetime.set(peer, 'applyTime', Math.ceil(timeouts * timeout))
}

/** Each direction takes so many election timeouts. */
export function slowDownConnections(target: Target, timeouts: number, bytesPerTimeout: number): void {
  const { timeout } = target
  const shape = { latency: Math.ceil(timeouts * timeout), bytesPerSecond: (bytesPerTimeout * second) / timeout }
  shapeConnections(target, () => ({ incoming: shape, outgoing: shape }))
}

/** All connections of the peer together send so many bytes in an election timeout. */
export function slowDownUplink({ world, peer, lifetime, timeout }: Target, bytesPerTimeout: number): void {
  world.uplinks.set(peer.id, new Uplink(world, (bytesPerTimeout * second) / timeout))
  lifetime.onEnd(() => world.uplinks.delete(peer.id))
}

function keepDown(target: Target): void {
  target.lifetime.set(target.peer, 'staysDown', true)
  crash(target)
}

/** The fault is renewed, because a timer of the first phase may end it. */
function keepPaused({ peer, lifetime, timeout }: Target): void {
  lifetime.repeat(
    () => timeout / 4,
    () => peer.process?.pause(),
  )
}

function keepFull({ peer, lifetime, timeout }: Target): void {
  lifetime.repeat(
    () => timeout / 4,
    () => {
      peer.control.disk.capacityBytes = 0
    },
  )
}

/** The peer keeps the noise of the first phase. It also crashes, pauses and loses its connections again and again. */
function flap(target: Target): void {
  const { world, peer, random, lifetime, timeout } = target
  const noisy = { options: world.swarm.network }
  world.calmPeers.delete(peer.id)
  shapeConnections(target, () => ({ incoming: noisy, outgoing: noisy }))

  const strikes = [() => crash(target), () => peer.process?.pause(), () => world.network.closeAll(peer.id)]
  lifetime.repeat(
    () => random.exponential(2 * timeout),
    () => {
      if (peer.process === null) peer.start()
      else if (peer.process.paused) peer.process.resume()
      else random.pick(strikes)()
    },
  )
}

function crash({ world, peer, random }: Target): void {
  peer.crash((_, unsynced) => random.int(unsynced + 1))
  if (random.chance(0.5)) world.network.closeAll(peer.id)
}

/** A slow disk stays slow for the other events. */
function hang({ peer, lifetime }: Target, hangs: (event: DiskEvent) => boolean): void {
  const { holdUp } = peer.control
  lifetime.set(peer.control, 'holdUp', (event, process) =>
    hangs(event) ? new Promise((resolve) => lifetime.onEnd(() => process.later(1, resolve))) : holdUp?.(event, process),
  )
}

function cutSomeConnections(target: Target): void {
  shapeConnections(target, () =>
    target.random.pick([{}, {}, { incoming: cut }, { outgoing: cut }, { incoming: cut, outgoing: cut }]),
  )
}

function shapeConnections(
  { world, peer, lifetime }: Target,
  choose: () => { readonly incoming?: ConnectionShape; readonly outgoing?: ConnectionShape },
): void {
  for (const other of world.peers.filter((each) => each !== peer)) {
    const { incoming, outgoing } = choose()
    if (incoming !== undefined) lifetime.onEnd(world.network.shape(other.id, peer.id, incoming))
    if (outgoing !== undefined) lifetime.onEnd(world.network.shape(peer.id, other.id, outgoing))
  }
}
