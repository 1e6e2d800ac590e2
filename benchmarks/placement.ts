/**
 * Simulates the placement of 100 TB, in two copies, on 64 machines of 1 to 16 TB. Then one machine joins, or dies.
 *
 * ```
 * npm run bench -- placement
 * npm run bench -- placement --pins 200000
 * ```
 *
 * `allocate` and `Rebalancer` make all decisions. The disks are only numbers, and the leader knows them without delay.
 * The sizes of the pins differ by a factor of up to 10,000. Each run gives the same figures.
 */
import type { PeerId, Pin } from '@pinset/interface'
import { allocationsOf, toPlacement } from '@pinset/model'
import { parseArgs } from 'node:util'

import { pinOf } from '../packages/members/test/support/samples.ts'
import { allocate, type Candidate, hashToFraction } from '../packages/placement/src/allocator/allocate.ts'
import { Rebalancer } from '../packages/placement/src/allocator/rebalance.ts'
import { printTable } from './support/script.ts'

const TB = 1e12
const CONTENT_BYTES = 100 * TB
const COPIES = 2
const MACHINES = 64
const DISKS_TB = [1, 2, 2, 4, 4, 4, 8, 16]

interface Disk {
  readonly capacityBytes: number
  loadBytes: number
}

const { values } = parseArgs({ options: { pins: { type: 'string', default: '20000' } } })
const disks = new Map<PeerId, Disk>()
const lines = [['step', 'emptiest', 'fullest', 'copied', 'least possible', 'time']]
let pins = createPins(Number(values.pins))
let copiedBytes = 0

for (let machine = 0; machine < MACHINES; machine += 1) addMachine(machine, DISKS_TB[machine % DISKS_TB.length] ?? 0)
await step('add the pins', COPIES * CONTENT_BYTES, placeMissingCopies)
await step('rebalance', 0, rebalance)

const dead = idOf(MACHINES - 1)
const lostBytes = disks.get(dead)?.loadBytes ?? 0
disks.delete(dead)
await step('a machine of 16 TB dies', lostBytes, placeMissingCopies)

addMachine(MACHINES, 8)
const capacityBytes = [...disks.values()].reduce((sum, disk) => sum + disk.capacityBytes, 0)
await step('one of 8 TB joins; rebalance', (COPIES * CONTENT_BYTES * 8 * TB) / capacityBytes, rebalance)
await step('rebalance again', 0, rebalance)
printTable(lines)

async function step(title: string, leastBytes: number, work: () => void | Promise<void>): Promise<void> {
  const sinceMs = performance.now()
  copiedBytes = 0
  await work()

  const shares = [...disks.values()].map((disk) => (100 * disk.loadBytes) / disk.capacityBytes)
  lines.push([
    title,
    ...[Math.min(...shares), Math.max(...shares)].map((share) => `${share.toFixed(1)} %`),
    ...[copiedBytes, leastBytes].map((bytes) => `${(bytes / TB).toFixed(2)} TB`),
    `${((performance.now() - sinceMs) / 1000).toFixed(1)} s`,
  ])
}

function placeMissingCopies(): void {
  pins = pins.map((pin) => {
    const { cid, bytes } = pin
    const present = allocationsOf(pin)
    if (present.filter((peerId) => disks.has(peerId)).length === COPIES) return pin
    return move(pin, allocate({ cid, bytes, min: COPIES, max: COPIES, userAllocations: [], present }, listCandidates()))
  })
}

async function rebalance(): Promise<void> {
  const rebalancer = new Rebalancer(listCandidates())
  for (const pin of pins) rebalancer.add(pin)
  await rebalancer.plan()
  pins = pins.map((pin) => move(pin, rebalancer.allocationsOf(pin)))
}

function move(pin: Pin, allocations: readonly PeerId[] | undefined): Pin {
  if (allocations === undefined) return pin

  for (const [peerId, disk] of disks) {
    const addedBytes =
      (Number(allocations.includes(peerId)) - Number(allocationsOf(pin).includes(peerId))) * (pin.bytes ?? 0)
    disk.loadBytes += addedBytes
    copiedBytes += Math.max(0, addedBytes)
  }
  return { ...pin, placement: toPlacement({ allocations }) }
}

function listCandidates(): readonly Candidate[] {
  return Array.from(disks, ([peerId, disk]) => {
    const freeBytes = disk.capacityBytes - disk.loadBytes
    return { peerId, name: peerId, tags: {}, freeBytes, problem: null, isLost: false, ...disk }
  })
}

function createPins(count: number): readonly Pin[] {
  const weights = Array.from({ length: count }, (_, at) => 10_000 ** hashToFraction(at))
  const scale = CONTENT_BYTES / weights.reduce((sum, weight) => sum + weight)
  const factors = { replicationFactorMin: COPIES, replicationFactorMax: COPIES }
  return weights.map((weight, at) => pinOf(`${at}`, { ...factors, bytes: Math.round(weight * scale) }))
}

function addMachine(machine: number, terabytes: number): void {
  disks.set(idOf(machine), { capacityBytes: terabytes * TB, loadBytes: 0 })
}

function idOf(machine: number): PeerId {
  return `machine-${machine}` as PeerId
}
