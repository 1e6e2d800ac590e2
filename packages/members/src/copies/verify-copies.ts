/**
 * Nothing is released before its successor is verified. Everything that gives up a copy or a version asks here first.
 *
 * A peer reports `pinned` only if its own log allocates the pin to it. So peers that give up a pin at the same time
 * never count each other, even if one of them lags behind.
 */
import type { AbortOptions, Consensus, PeerId, Pin, Rpc } from '@pinset/interface'
import { countNodes, SAFE_COPIES } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { PinInfoResponse } from '../calls/methods.ts'
import { findBases, findHolders } from './bases.ts'
import { askStatus, askVerify } from './member-copies.ts'

export interface VerifyCopiesComponents {
  readonly consensus: Pick<Consensus, 'find' | 'peers'>
  readonly rpc: Pick<Rpc, 'call'>
}

/** A pending removal of a version, a copy or a peer. Each check that began after its start counts until its end. */
export interface Release {
  /** Stays the same while the release waits. */
  readonly id: number
  readonly ageMs: () => number
}

/** A pin that must be verified for a release. */
export interface Dependency {
  readonly pin: Pin
  readonly release: Release
  /** The version that is released. The blocks that it shares with `pin` may need no check. */
  readonly oldVersion?: Pin | undefined
  /** By default, the pin needs its minimum number of copies. */
  readonly needsOneCopy?: boolean
}

export interface VerifyCopiesOptions extends AbortOptions {
  /** The copies of this peer do not count. */
  readonly without?: PeerId
}

export interface Verdict {
  /**
   * `verified`: enough peers have hashed the bytes. `checking`: they are doing this now. `lacking`: too few
   * have a copy.
   */
  readonly kind: 'verified' | 'checking' | 'lacking'
  /** The IPFS nodes that report a complete copy. Peers that share a node have one copy together. */
  readonly nodes: ReadonlySet<string>
}

/** A shard, or a pin without shards. */
interface Part extends Dependency {
  readonly bases: readonly CID[]
}

/** A release that is asked for now. Its age ignores jumps of the clock. */
export function beginRelease(): Release {
  const startMs = performance.now()
  return { id: Date.now(), ageMs: () => Math.floor(performance.now() - startMs) }
}

/**
 * Asks the allocated peers of each pin. A peer that does not respond has no copy. Ask again later if a pin is not
 * verified. A sharded pin gets the worst verdict of its shards.
 */
export async function verifyCopies(
  components: VerifyCopiesComponents,
  dependencies: readonly Dependency[],
  options: VerifyCopiesOptions,
): Promise<readonly Verdict[]> {
  const groups = await divideIntoParts(components, dependencies, options)
  const judge = await verifyParts(components, groups.flat(), options)

  return dependencies.map(({ pin }, at) => {
    const verdicts = groups[at]?.map(judge) ?? []
    const [first] = verdicts
    if (first === undefined) return { kind: 'lacking', nodes: new Set() }
    if (pin.placement.kind !== 'shards') return first

    const worst = (['lacking', 'checking'] as const).find((bad) => verdicts.some(({ kind }) => kind === bad))
    return { kind: worst ?? 'verified', nodes: new Set() }
  })
}

async function divideIntoParts(
  components: VerifyCopiesComponents,
  dependencies: readonly Dependency[],
  options: AbortOptions,
): Promise<readonly (readonly Part[])[]> {
  const divided = []
  for (const dependency of dependencies) {
    const { pin, oldVersion } = dependency
    const pins = await findStoredPins(components, pin, options)
    const oldPins = oldVersion === undefined ? [] : await findStoredPins(components, oldVersion, options)
    divided.push({ dependency, pins, oldPins })
  }

  const holders = await findHolders(
    components,
    divided.flatMap(({ oldPins }) => oldPins),
    options,
  )
  return divided.map(({ dependency, pins, oldPins }) => {
    const basesOf = findBases(pins, oldPins, holders)
    return pins.map((pin) => ({ ...dependency, pin, bases: basesOf(pin) }))
  })
}

/** The shards of a pin, or the pin itself. Empty if a sharded pin was removed meanwhile. */
async function findStoredPins(
  { consensus }: VerifyCopiesComponents,
  pin: Pin,
  { signal }: AbortOptions,
): Promise<readonly Pin[]> {
  if (pin.placement.kind !== 'shards') return [pin]

  const { records } = await consensus.find(pin.placement.shards, { signal })
  const shards = records.flatMap((record) => record?.pin ?? [])
  return shards.length < records.length ? [] : shards
}

/** @returns a function that gives the verdict of each part. */
async function verifyParts(
  { consensus, rpc }: VerifyCopiesComponents,
  parts: readonly Part[],
  { without, signal }: VerifyCopiesOptions,
): Promise<(part: Part) => Verdict> {
  const members = consensus.peers().membership.members.filter(({ peerId }) => peerId !== without)
  // A pin for all peers does not need them all. Otherwise, one peer that is off or full would block every release.
  const forAll = Math.min(SAFE_COPIES, members.filter((member) => !member.mayBeAway).length)
  const peersOf = ({ placement }: Pin): readonly PeerId[] =>
    placement.kind === 'peers' ? placement.peers.filter((id) => id !== without) : members.map(({ peerId }) => peerId)
  const isEnough = ({ pin, needsOneCopy }: Part, copies: readonly Copy[] = []): boolean => {
    const wanted = pin.placement.kind !== 'peers' ? forAll : pin.replicationFactorMin
    return countNodes(copies) >= (needsOneCopy === true ? 1 : Math.max(1, wanted))
  }

  // A check reads all bytes, so it begins only when it can succeed.
  const asked = parts.flatMap((part) => peersOf(part.pin).map((peerId) => ({ part, peerId })))
  const failed = new Set<Part>()
  const reported = await copiesOf(asked, async (peerId, share) => {
    const cids = share.map(({ pin }) => pin.cid)
    const { results: infos } = await askStatus(rpc, peerId, cids, { signal })
    for (const part of share.filter((_, at) => infos[at]?.status === 'pin_error')) failed.add(part)
    return infos
  })

  const promising = [...reported].flatMap(([part, copies]) => (isEnough(part, copies) ? copies : []))
  const checked = await copiesOf(promising, async (peerId, share) => {
    const items = share.map((part) => ({
      cid: part.pin.cid,
      releaseId: part.release.id,
      maxAgeMs: part.release.ageMs(),
      // A peer that has no room for the new version loses the shared blocks with the old version.
      bases: failed.has(part) ? [] : part.bases,
    }))
    return (await askVerify(rpc, peerId, items, { signal })).results
  })
  signal?.throwIfAborted()

  return (part) => {
    const nodes = new Set(reported.get(part)?.map(({ ipfsPeerId }) => ipfsPeerId))
    if (isEnough(part, checked.get(part))) return { kind: 'verified', nodes }
    return { kind: isEnough(part, reported.get(part)) ? 'checking' : 'lacking', nodes }
  }
}

interface Copy {
  readonly part: Part
  readonly peerId: PeerId
  /** Peers that cannot name their nodes may share one, so they count as one. */
  readonly ipfsPeerId: string
}

/** Returns the copies that their peers report as pinned. */
async function copiesOf(
  asked: readonly Omit<Copy, 'ipfsPeerId'>[],
  ask: (peerId: PeerId, share: readonly Part[]) => Promise<readonly PinInfoResponse[]>,
): Promise<ReadonlyMap<Part, readonly Copy[]>> {
  const copies = await Promise.all(
    [...Map.groupBy(asked, ({ peerId }) => peerId)].map(async ([peerId, share]) => {
      const parts = share.map(({ part }) => part)
      const responses = await ask(peerId, parts)
      return parts.flatMap((part, row) =>
        responses[row]?.status === 'pinned' ? { part, peerId, ipfsPeerId: responses[row].ipfsPeerId || 'unknown' } : [],
      )
    }),
  )
  return Map.groupBy(copies.flat(), ({ part }) => part)
}
