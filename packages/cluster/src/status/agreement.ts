/**
 * Finds out whether all members have the same pinset.
 *
 * Members apply the log at different speeds, so their checksums are compared at the newest revision that all of them
 * know. They remember the checksums of some older revisions.
 */
import {
  type AbortOptions,
  type Consensus,
  NO_REVISION,
  type PeerId,
  type PinsetAgreement,
  type Rpc,
} from '@pinset/interface'
import { askMembers } from '@pinset/members'
import { CONSENSUS_METHODS } from '@pinset/replica/internal'
import { setTimeout as sleep } from 'node:timers/promises'

/** How long to wait until all members know the same revision. */
const AGREEMENT_TIMEOUT_MS = 10_000
const PAUSE_MS = 100

/** The checksums of a member by revision. */
type Checksums = ReadonlyMap<number, string>

/**
 * Returns for each member whether it has the most frequent checksum. If the responding members have no revision in
 * common after ten seconds, this compares a revision that most of them know.
 */
export async function compareMembers(
  { consensus, rpc }: { readonly consensus: Pick<Consensus, 'peers' | 'state'>; readonly rpc: Pick<Rpc, 'call'> },
  { signal }: AbortOptions = {},
): Promise<PinsetAgreement> {
  const { members } = consensus.peers().membership
  const deadlineMs = performance.now() + AGREEMENT_TIMEOUT_MS

  for (;;) {
    const responses = await askMembers(rpc, members, CONSENSUS_METHODS.checkpoints, null, { signal })
    const checksums = new Map<PeerId, Checksums>()
    for (const { peerId, response } of responses) {
      if (response !== null) {
        checksums.set(peerId, new Map(response.checkpoints.map((each) => [each.index, textOf(each)])))
      }
    }

    const known = [...checksums.values()]
    const revision = newestCommon(known, known.length)
    if (revision === NO_REVISION && performance.now() < deadlineMs) {
      await sleep(PAUSE_MS, undefined, { signal })
      continue
    }

    const compared = revision || newestCommon(known, Math.floor(known.length / 2) + 1)
    const usual = mostFrequent(known.map((each) => each.get(compared)))
    const pinsetOf = (peerId: PeerId): PinsetAgreement['members'][number]['pinset'] => {
      if (!checksums.has(peerId)) return 'unreachable'
      const checksum = checksums.get(peerId)?.get(compared)
      if (checksum === undefined) return 'behind'
      return checksum === usual ? 'same' : 'different'
    }

    await using view = await consensus.state({ signal })
    return {
      revision: compared,
      pins: view.count - view.shardCount,
      members: members.map(({ peerId, name }) => ({ peerId, peerName: name, pinset: pinsetOf(peerId) })),
    }
  }
}

function textOf({ head, digest }: { readonly head: Uint8Array; readonly digest: Uint8Array }): string {
  return Buffer.concat([head, digest]).toString('base64')
}

/** The newest revision that at least `count` members know. 0: none. */
function newestCommon(known: readonly Checksums[], count: number): number {
  const revisions = new Set(known.flatMap((checksums) => [...checksums.keys()]))
  return Math.max(0, ...[...revisions].filter((each) => known.filter((one) => one.has(each)).length >= count))
}

function mostFrequent(texts: readonly (string | undefined)[]): string | undefined {
  const present = texts.filter((text) => text !== undefined)
  const countOf = (text: string): number => present.filter((other) => other === text).length
  return present.toSorted((a, b) => countOf(b) - countOf(a))[0]
}
