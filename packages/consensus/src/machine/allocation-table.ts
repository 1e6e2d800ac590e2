/**
 * Counts the pins of each owner by their allocations. Pins that all peers hold have no row, so they cost no write here.
 * They are the rest of their owner's counters.
 */
import type { AllocationSum, Pin } from '@pinset/interface'
import { createCodec, field, pb } from '@pinset/protocol'
import type { Rows } from '@pinset/replica'
import type { TunedTable } from '@pinset/replica/internal'
import { hash } from 'node:crypto'
import * as z from 'zod'

import { allocations } from '../codec/pin-codec.ts'
import { addBytes } from './totals.ts'

const allocationRow = createCodec(
  'allocation row',
  pb.AllocationRow,
  z.object({ allocations, pins: field.int({ min: 1 }), bytes: field.int(), unknownSizes: field.int() }),
)

/** By `ownerPrefix` and a hash of the allocations. */
export const ALLOCATIONS: TunedTable<AllocationSum> = { name: 'allocation', encodeLater: true, ...allocationRow }

/** The beginning of all keys of this owner, and of no other key. */
export function ownerPrefix(owner: string): string {
  return `${owner.length} ${owner} `
}

/** Adds a pin to the sums of its owner, or takes it away. */
export function countAllocation(rows: Rows, owner: string, pin: Pin | undefined, by: 1 | -1): void {
  if (pin === undefined || pin.placement.kind !== 'peers') return

  const sorted = pin.placement.peers.toSorted()
  const key = ownerPrefix(owner) + hash('sha256', sorted.join(), 'base64url')
  const { pins = 0, bytes = 0, unknownSizes = 0 } = rows.get(ALLOCATIONS, key) ?? {}

  const sum = {
    allocations: sorted,
    pins: pins + by,
    bytes: addBytes(bytes, by * (pin.bytes ?? 0)),
    unknownSizes: unknownSizes + (pin.bytes === undefined ? by : 0),
  }
  rows.set(ALLOCATIONS, key, sum.pins > 0 ? sum : undefined)
}
