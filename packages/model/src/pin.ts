/** Compares pins, and finds their peers. */
import {
  ALL_PEERS,
  DEFAULT_FACTOR,
  type GlobalPinInfo,
  type PeerId,
  type Pin,
  type PinOptions,
  type Placement,
  type ReplicationFactors,
  type Visibility,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

const EVERYWHERE: Placement = Object.freeze({ kind: 'everywhere' })

/** Reads a placement from the two lists that rows and the REST API have. */
export function toPlacement(lists: {
  readonly allocations: readonly PeerId[]
  readonly shards?: readonly CID[] | undefined
}): Placement {
  const { allocations: peers, shards } = lists
  if (shards !== undefined) return { kind: 'shards', shards }
  return peers.length === 0 ? EVERYWHERE : { kind: 'peers', peers }
}

/**
 * The peers that the allocator has chosen for this pin. It chooses none for a pin on all peers, and none for a sharded
 * pin. To learn who keeps the content, use `isAllocatedTo` or `placement`.
 */
export function allocationsOf(pin: Partial<Pick<Pin, 'placement'>> | undefined): readonly PeerId[] {
  return pin?.placement?.kind === 'peers' ? pin.placement.peers : []
}

/** The top and the other shards. Undefined unless there is a pin, and it is sharded. */
export function shardsOf(pin: Pick<Pin, 'placement'> | undefined): readonly CID[] | undefined {
  return pin?.placement.kind === 'shards' ? pin.placement.shards : undefined
}

/**
 * Whether this peer has to keep the content of the pin. No peer keeps a sharded pin itself. But the status of such a
 * pin describes its weakest shard.
 */
export function isAllocatedTo(
  pin: Pick<Pin, 'placement'> | Pick<GlobalPinInfo, 'allocations'>,
  peerId: PeerId,
): boolean {
  if (!('placement' in pin)) return pin.allocations.length === 0 || pin.allocations.includes(peerId)
  return pin.placement.kind === 'everywhere' || allocationsOf(pin).includes(peerId)
}

/** Whether outsiders get the content of a pin or of a stored request. Without a visibility, it must be foreign. */
export function visibilityOf({ visibility, isForeign }: Pick<Pin, 'isForeign' | 'visibility'>): Visibility {
  return visibility ?? (isForeign === true ? 'public' : 'private')
}

/** Whether a pin or a stored request is private only because no holder has reported where its content came from. */
export function awaitsProvenance({ visibility, isForeign }: Pick<Pin, 'isForeign' | 'visibility'>): boolean {
  return visibility === undefined && isForeign !== true
}

/**
 * A text that is equal for pins with the same options. Allocated peers, time and `pinUpdate` do not matter.
 *
 * @param defaults - of the cluster, for factors that are 0.
 */
export function pinOptionsKey(pin: PinOptions, defaults: ReplicationFactors): string {
  return JSON.stringify([
    pin.name,
    pin.mode,
    pin.replicationFactorMin || defaults.min,
    pin.replicationFactorMax || defaults.max,
    pin.userAllocations,
    pin.expireAtMs,
    Object.entries(pin.metadata).sort(([a], [b]) => (a < b ? -1 : 1)),
    pin.origins,
    pin.visibility,
  ])
}

/** Whether two pins have the same options. Their names may differ. */
export function haveSameOptions(a: PinOptions, b: PinOptions): boolean {
  return (
    a.mode === b.mode &&
    a.visibility === b.visibility &&
    a.expireAtMs === b.expireAtMs &&
    a.pinUpdate?.toString() === b.pinUpdate?.toString() &&
    a.replicationFactorMin === b.replicationFactorMin &&
    a.replicationFactorMax === b.replicationFactorMax &&
    areEqual(a.userAllocations, b.userAllocations) &&
    areEqual(a.origins, b.origins) &&
    (a.metadata === b.metadata || areEqual(Object.entries(a.metadata).flat(), Object.entries(b.metadata).flat()))
  )
}

function areEqual(a: readonly string[], b: readonly string[]): boolean {
  return a === b || (a.length === b.length && a.every((text, at) => text === b[at]))
}

type Factors = Pick<PinOptions, 'replicationFactorMin' | 'replicationFactorMax'>

/**
 * Returns the present replication factors, replaced by the given ones. A factor of 0 counts as not given. If only one
 * factor is given, and it contradicts the other, both get the given value.
 */
export function withFactors(
  present: Factors,
  given: { readonly [Key in keyof Factors]?: number | undefined },
): Factors {
  let min = given.replicationFactorMin || present.replicationFactorMin
  let max = given.replicationFactorMax || present.replicationFactorMax

  const fits =
    min === DEFAULT_FACTOR || max === DEFAULT_FACTOR || ((min === ALL_PEERS) === (max === ALL_PEERS) && min <= max)
  if (!fits && !given.replicationFactorMin) min = max
  else if (!fits && !given.replicationFactorMax) max = min
  return { replicationFactorMin: min, replicationFactorMax: max }
}
