/** Writes of several owners. They share a few names and CIDs, and often refer to requests that exist. */
import type { Consensus, PinLog, PinRequest, PinAmendment, StoredRequest } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import type { Random } from '../random.ts'
import { membersOf } from './memberships.ts'
import type { SimulatedPeer } from './peer.ts'
import { cidOf, drawOptions } from './pin-options.ts'
import type { PinsetWorld } from './pinset-world.ts'
import { idOf } from './request-model.ts'

/** One name is the beginning of another, to test the keys of the indexes. */
export const OWNERS = ['', 'al', 'alice']
const NAMES = ['', 'site', 'site', 'site 2']

export interface DrawnWrite {
  readonly kind: string
  readonly send: (consensus: Consensus & PinLog) => Promise<unknown>
}

/** A write for one CID. */
export function drawWrite(world: PinsetWorld, peer: SimulatedPeer, random: Random): DrawnWrite {
  const cid = drawCid(world, random)
  const known = drawKnown(world, random, cid)
  const owner = random.pick(OWNERS)
  const kind = random.pick(['pin', 'pin', 'pin', 'version', 'version', 'change', 'unpin', 'unpin', 'remove', 'remove'])
  if (kind === 'unpin' || kind === 'remove') {
    const successor = random.chance(0.4) ? drawKnown(world, random, drawCid(world, random)) : undefined
    const options = {
      owner: random.chance(0.6) ? owner : undefined,
      ...(kind === 'remove' && known && { requestId: idOf(known), ifRequestExists: successor && idOf(successor) }),
    }
    return { kind: 'unpin', send: (consensus) => consensus.logUnpin(cid, options) }
  }
  const request = { ...drawRequest(world, random, cid), owner }
  if (kind === 'change' && known !== undefined) {
    const successor = drawKnown(world, random, drawCid(world, random))
    const changed = {
      ...(random.chance(0.5) ? request : known),
      ...identityOf(known),
      successor: successor && idOf(successor),
    }
    return { kind: 'pin', send: (consensus) => consensus.logPin(changed) }
  }
  const isNew = kind === 'version'
  const options = {
    isNew,
    isUpload: random.chance(0.1),
    ifNameUnchangedSince: isNew && random.chance(0.5) ? Math.max(0, peer.commitIndex - random.int(10)) : undefined,
  }
  const createdMs = isNew && random.chance(0.3) ? known?.createdMs : undefined
  return { kind: 'pin', send: (consensus) => consensus.logPin({ ...request, createdMs }, options) }
}

/** A write for several CIDs, or a new quota. Some have a condition. */
export function drawList(world: PinsetWorld, peer: SimulatedPeer, random: Random): DrawnWrite {
  const first = random.int(world.swarm.workload.cids)
  const cids = Array.from({ length: random.between(1, 8) }, (_, at) => cidOf(first + at))
  const ifUnchangedSince = random.pick([0, Math.floor(peer.log.lastIndex / 2), undefined, undefined])
  const kind = random.pick(['pins', 'pins', 'unpins', 'sizes', 'sizes', 'allocations', 'quota'])
  if (kind === 'quota') {
    const quota = {
      maxPins: random.pick([undefined, null, 2, 5, 20]),
      maxBytes: random.pick([undefined, null, 0, 60, 200]),
    }
    const owner = random.pick(OWNERS.slice(1))
    return { kind, send: (consensus) => consensus.logQuota(owner, quota) }
  }
  if (kind === 'unpins') {
    const removed = cids.map((cid) => {
      const known = random.chance(0.5) ? drawKnown(world, random, cid) : undefined
      return known === undefined ? cid : idOf(known)
    })
    const options = { ifUnchangedSince, owner: random.chance(0.5) ? random.pick(OWNERS) : undefined }
    return { kind, send: (consensus) => consensus.logUnpins(removed, options) }
  }
  if (kind === 'sizes') {
    const updates = cids.map((cid) => ({ cid, bytes: drawBytes(random) }))
    return { kind, send: (consensus) => consensus.logUpdates(updates, { ifUnchangedSince }) }
  }
  if (kind === 'allocations') {
    const updates = cids.map((cid) => drawAllocations(world, random, cid))
    const options = { ifUnchangedSince: Math.max(...cids.map((cid) => world.pinset.versionAt(cid).modifiedIndex)) }
    return { kind, send: (consensus) => consensus.logUpdates(updates, options) }
  }
  // Neighbours share their options in the log, except where they differ.
  const common = { ...drawRequest(world, random, cidOf(first)), createdMs: random.pick([0, 0, 1_000, 2_000]) }
  const other = random.pick([{ expireAtMs: null }, { owner: 'al' }, { isPartial: true }, { name: '' }])
  const pins = cids.map((cid, at) => ({ ...common, cid, ...(at % 3 === 2 && other) }))
  return { kind, send: (consensus) => consensus.logPins(pins, { ifUnchangedSince }) }
}

/** Half of the writes share three CIDs, however many the seed has. */
function drawCid(world: PinsetWorld, random: Random): CID {
  return cidOf(random.int(random.chance(0.5) ? 3 : world.swarm.workload.cids))
}

function drawBytes(random: Random): number {
  return random.pick([0, 1, 10, 50, 100])
}

function drawRequest(world: PinsetWorld, random: Random, cid: CID): PinRequest {
  return {
    ...drawOptions(world, random),
    cid,
    owner: random.pick(OWNERS),
    name: random.pick(NAMES),
    mode: random.chance(0.2) ? 'direct' : 'recursive',
    metadata: random.chance(0.5) ? { number: `${world.newNumber()}` } : {},
    visibility: random.pick([undefined, 'private', 'private', 'public']),
    ...(random.chance(0.2) && { version: random.int(4), isPartial: true }),
    bytes: random.chance(0.3) ? drawBytes(random) : undefined,
  }
}

/** As many members as the pin has allocated peers now. */
function drawAllocations(world: PinsetWorld, random: Random, cid: CID): PinAmendment {
  const { members } = membersOf(world.checker.history.membership())
  const { length } = world.pinset.versionAt(cid).peers
  const first = random.int(members.length)
  const allocations = [...members.slice(first), ...members.slice(0, first)].slice(0, length).map(({ peerId }) => peerId)
  return allocations.length < length ? { cid } : { cid, allocations }
}

/** A committed request for this CID. */
function drawKnown(world: PinsetWorld, random: Random, cid: CID): StoredRequest | undefined {
  const { requests } = world.pinset.versionAt(cid)
  return requests.length === 0 ? undefined : random.pick(requests)
}

function identityOf({ owner, name, createdMs }: StoredRequest): Partial<PinRequest> {
  return { owner, name, createdMs, pinUpdate: null }
}
