/**
 * Nothing is released before its successor is verified. Everything that gives up a copy or a version asks here first.
 *
 * A peer reports `pinned` only if its own log allocates the pin to it. So peers that give up a pin at the same time
 * never count each other, even if one of them lags behind.
 */
import type { AbortOptions, Consensus, PeerId, Pin, Rpc } from '@pinset/interface'
import { countNodes, SAFE_COPIES } from '@pinset/model'

import { CHECK, type PinInfoResponse, splitList, STATUS } from '../rpc/methods.ts'

export interface VerifyCopiesComponents {
  readonly consensus: Pick<Consensus, 'find' | 'peers'>
  readonly rpc: Pick<Rpc, 'call'>
}

export interface VerifyCopiesOptions extends AbortOptions {
  /** When the release was asked for, in Unix milliseconds. An earlier check does not count. */
  readonly sinceMs: (pin: Pin) => number
  /** The copies of this peer do not count. */
  readonly without?: PeerId
  /** By default, each pin needs its minimum number of copies. */
  readonly needsOneCopy?: (pin: Pin) => boolean
}

export interface Verdict {
  /**
   * `verified`: enough peers have hashed all bytes recently. `checking`: they are doing this now. `lacking`: too few
   * have a copy.
   */
  readonly kind: 'verified' | 'checking' | 'lacking'
  /** The IPFS nodes that report a complete copy. Peers that share a node have one copy together. */
  readonly nodes: ReadonlySet<string>
}

/**
 * Asks the allocated peers of each pin. A peer that does not respond has no copy. Ask again later if a pin is not
 * verified. A sharded pin gets the worst verdict of its shards.
 */
export async function verifyCopies(
  components: VerifyCopiesComponents,
  pins: readonly Pin[],
  options: VerifyCopiesOptions,
): Promise<readonly Verdict[]> {
  const whole = pins.filter(({ shards }) => shards === undefined)
  const verdicts = new Map((await verifyWhole(components, whole, options)).map((verdict, at) => [whole[at], verdict]))

  const all: Verdict[] = []
  for (const pin of pins) all.push(verdicts.get(pin) ?? (await verifyShards(components, pin, options)))
  return all
}

async function verifyShards(
  components: VerifyCopiesComponents,
  root: Pin,
  options: VerifyCopiesOptions,
): Promise<Verdict> {
  const { records } = await components.consensus.find(root.shards ?? [], { signal: options.signal })
  const shards = records.flatMap((record) => record?.pin ?? [])
  // The root was removed meanwhile.
  if (shards.length < records.length) return { kind: 'lacking', nodes: new Set() }

  const verdicts = await verifyWhole(components, shards, { ...options, sinceMs: () => options.sinceMs(root) })
  const worst = (['lacking', 'checking'] as const).find((bad) => verdicts.some(({ kind }) => kind === bad))
  return { kind: worst ?? 'verified', nodes: new Set() }
}

async function verifyWhole(
  { consensus, rpc }: VerifyCopiesComponents,
  pins: readonly Pin[],
  { sinceMs, without, needsOneCopy, signal }: VerifyCopiesOptions,
): Promise<readonly Verdict[]> {
  const members = consensus.peers().membership.members.filter(({ peerId }) => peerId !== without)
  // A pin for all peers does not need them all. Otherwise, one peer that is off or full would block every release.
  const forAll = Math.min(SAFE_COPIES, members.filter((member) => !member.mayBeAway).length)
  const peersOf = ({ allocations }: Pin): readonly PeerId[] =>
    allocations.length === 0 ? members.map(({ peerId }) => peerId) : allocations.filter((id) => id !== without)
  const isEnough = (pin: Pin, copies: readonly Copy[] = []): boolean => {
    const wanted = pin.allocations.length === 0 ? forAll : pin.replicationFactorMin
    return countNodes(copies) >= (needsOneCopy?.(pin) === true ? 1 : Math.max(1, wanted))
  }

  // A check reads all bytes, so it begins only when it can succeed.
  const asked = pins.flatMap((pin) => peersOf(pin).map((peerId) => ({ pin, peerId })))
  const reported = await copiesOf(asked, (peerId, page) => {
    const cids = page.map(({ pin }) => pin.cid)
    return rpc.call(peerId, STATUS, cids, { signal })
  })

  const promising = [...reported].flatMap(([pin, copies]) => (isEnough(pin, copies) ? copies : []))
  const checked = await copiesOf(promising, (peerId, page) => {
    // The clocks of peers may differ, so the request has an age.
    const items = page.map(({ pin }) => ({ cid: pin.cid, maxAgeMs: Math.max(0, Date.now() - sinceMs(pin)) }))
    return rpc.call(peerId, CHECK, items, { signal })
  })
  signal?.throwIfAborted()

  const judge = (pin: Pin): Verdict['kind'] => {
    if (isEnough(pin, checked.get(pin))) return 'verified'
    return isEnough(pin, reported.get(pin)) ? 'checking' : 'lacking'
  }
  return pins.map((pin) => ({
    kind: judge(pin),
    nodes: new Set(reported.get(pin)?.map(({ ipfsPeerId }) => ipfsPeerId)),
  }))
}

interface Copy {
  readonly pin: Pin
  readonly peerId: PeerId
  /** Peers that cannot name their nodes may share one, so they count as one. */
  readonly ipfsPeerId: string
}

/** Returns the copies that their peers report as pinned. A peer that fails is not asked about its further pages. */
async function copiesOf(
  asked: readonly Omit<Copy, 'ipfsPeerId'>[],
  ask: (peerId: PeerId, page: typeof asked) => Promise<readonly PinInfoResponse[]>,
): Promise<ReadonlyMap<Pin, readonly Copy[]>> {
  const copies: Copy[] = []
  await Promise.allSettled(
    [...Map.groupBy(asked, ({ peerId }) => peerId)].map(async ([peerId, share]) => {
      for (const page of splitList(share)) {
        const responses = await ask(peerId, page)
        for (const [row, { pin }] of page.entries()) {
          if (responses[row]?.status === 'pinned') {
            copies.push({ pin, peerId, ipfsPeerId: responses[row].ipfsPeerId || 'unknown' })
          }
        }
      }
    }),
  )
  return Map.groupBy(copies, ({ pin }) => pin)
}
