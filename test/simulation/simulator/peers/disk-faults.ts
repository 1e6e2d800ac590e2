/** The faults of disks. The other peers must always be able to replace the lost data (see `operator.ts`). */
import type { DiskRead } from '@pinset/storage/testing'

import { BASE_KEY, decodeBase, entryKey } from '../../../../packages/storage/src/log/log-records.ts'
import { payloadOf } from '../../../../packages/storage/src/record/record.ts'
import type { Random } from '../random.ts'
import type { Operator } from './operator.ts'
import type { SimulatedPeer } from './peer.ts'
import { second } from './swarm.ts'
import type { World } from './world.ts'

/** Time until a check finds damage that no read has found. */
const checkedAfter = 10 * second

/**
 * The next write or sync fails, in any database or only in the state. The peer halts. This loses no promised data, so
 * it may happen to all peers at once.
 */
export function failWrite(world: World, peer: SimulatedPeer, random: Random): string | null {
  const failing = (random.chance(0.3) ? world.peers : [peer]).filter(
    ({ process, control }) => process !== null && control.fault === null,
  )
  const phase = random.pick(['write', 'sync'] as const)
  const database = random.chance(0.5) ? 'state' : 'log'
  for (const { control } of failing) control.fault = { kind: 'failure', phase, database, code: 'EIO' }
  if (failing.length > 1) world.count('several disks fail')
  return failing.length === 0
    ? null
    : `${failing.map(({ name }) => name).join(' ')}, the next ${phase} of the ${database}`
}

/**
 * One of the next reads fails, in this run or at the next start. Only a failed read of the log can cost the peer its
 * vote.
 */
export function failRead(world: World, operator: Operator, peer: SimulatedPeer, random: Random): string | null {
  const { process, control, name } = peer
  if (process === null || control.readFault !== null) {
    return null
  }
  const database = random.chance(0.4) ? '/log' : ''
  const left = random.between(1, 12)
  const mayStrike = ({ database: of }: DiskRead): boolean =>
    of.includes('state') || !peer.running || operator.mayBreak(peer)
  const fault = { database, left, mayStrike }
  const what = `read ${left} of ${database === '' ? 'all' : 'the log'}`
  if (random.chance(0.3)) {
    peer.crash((_, unsynced) => random.int(unsynced + 1))
    control.readFaultAtStart = fault
    world.schedule(random.exponential(world.swarm.faults.downMean) + 1, () => peer.start())
    return `${name}, ${what} of its next start`
  }
  control.readFault = fault
  return `${name}, its next ${what}`
}

/**
 * The disk has space for only a few more bytes, until somebody frees some. This loses no promised data, so all disks
 * may be full at the same time.
 */
export function fillDisk(world: World, peer: SimulatedPeer, random: Random): string | null {
  const full = random.chance(0.3) ? world.peers : [peer]
  const filled = full.filter(({ process, control }) => process !== null && !control.isFull)
  const left = random.chance(0.5) ? 0 : random.int(4000)
  for (const { control } of filled) {
    const { disk } = control
    control.fill(left)
    world.schedule(random.exponential(world.swarm.faults.downMean) + 1, () => {
      if (control.disk === disk) {
        control.freeUpSpace()
      }
    })
  }
  if (filled.length > 1) {
    world.count('several disks full')
  }
  return filled.length === 0 ? null : `${filled.map(({ name }) => name).join(' ')}, ${left} bytes are left`
}

/** The process ends, and at its next start one byte on its disk is different. */
export function damage(world: World, operator: Operator, peer: SimulatedPeer, random: Random): string | null {
  if (peer.process === null || !operator.mayBreak(peer)) {
    return null
  }
  const { control, name } = peer
  peer.crash((_, unsynced) => random.int(unsynced + 1))
  world.network.resetNode(peer.id)
  const where = random.pick(['log', 'log', 'roots', 'state', 'state'] as const)
  const prefix = where === 'state' ? 'consensus/state-' : 'consensus/log' // not one that was set aside
  const database = control.disk.databases().find((each) => each.startsWith(prefix))
  if (database === undefined) {
    return null
  }
  const all = control.disk.records(database)
  // Entries before the beginning of the log may still be on disk. Nobody reads them, so their damage does no harm.
  const root = all.find(({ key }) => Buffer.compare(key, BASE_KEY) === 0)
  const payload = payloadOf(BASE_KEY, root?.value ?? new Uint8Array())
  const base = entryKey(payload === null ? 0 : decodeBase(payload, database).index)
  const records = all.filter(({ key, value }) => {
    if (where === 'state') return value.length > 0 // An index key has no value.
    return where === 'log' ? Buffer.compare(key, base) > 0 : Buffer.compare(key, entryKey(0)) < 0
  })
  if (records.length > 0) {
    const { key, value } = random.pick(records)
    if (where === 'log' && random.chance(0.3)) {
      control.disk.removeRecord(database, key)
    } else {
      control.disk.flipByte(database, key, random.int(value.length), 1 << random.int(8))
    }
    peer.damaged(where)
    world.count(`damage: ${where}`)
    const { storageId } = peer
    world.schedule(random.exponential(checkedAfter), () => {
      peer.checkDisk(storageId, database).catch((err: unknown) => world.report(err))
    })
  }
  world.schedule(random.exponential(world.swarm.faults.downMean) + 1, () => peer.start())
  return `${name}, ${where}`
}

/**
 * The power fails, and any of the unsynced sectors have arrived. This loses no promised data, so it may happen to all
 * peers at once.
 */
export function reorderSectors(world: World, peer: SimulatedPeer, random: Random): void {
  peer.crash((database, unsynced) => {
    const kept = peer.control.disk.reorderSectors(database, () => random.chance(0.6))
    if (kept < unsynced) world.count(`sectors out of order: ${database.endsWith('/log') ? 'log' : 'state'}`)
    return kept
  })
}

/** The whole disk is lost. */
export function wipe(operator: Operator, peer: SimulatedPeer): string | null {
  if (!operator.mayBreak(peer)) {
    return null
  }
  operator.replaceDisk(peer)
  return peer.name
}
