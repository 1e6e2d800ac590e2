/**
 * What the pinset must do once the cluster has recovered (`liveness.ts`).
 *
 * - All members have the rows that the log gives.
 * - Every member answers new writes and linearizable reads, also many at a time (`rush.ts`).
 * - Every pin has enough allocated peers, and no pin is left whose time has passed (`finished-pins.ts`).
 * - Committed time agrees with the clocks of the voters, although some of these clocks are wrong.
 */
import type { PinsetConsensus } from '@pinset/consensus/internal'

import { listIndexKeys } from '../../../../packages/consensus/src/machine/pin-index.ts'
import { decodePinRecord } from '../../../../packages/consensus/src/machine/pin-table.ts'
import { checkIndexes } from '../invariants/complete-indexes.ts'
import { unfinishedPin } from '../invariants/finished-pins.ts'
import { Violation } from '../invariants/violation.ts'
import { checkView } from './listings.ts'
import { present, settle, until } from './liveness.ts'
import { membershipOf, membersOf } from './memberships.ts'
import type { SimulatedPeer } from './peer.ts'
import { read } from './pin-clients.ts'
import { cidOf, requestOf } from './pin-options.ts'
import { passedByMajority } from './pin-rules.ts'
import type { PinsetWorld } from './pinset-world.ts'
import type { Reply } from './responses.ts'
import { rushFollowers } from './rush.ts'
import { second } from './swarm.ts'
import type { Calls } from './workload.ts'

/** What committed time may differ from a clock that is right. */
const timeToleranceMs = 90_000
/** The leader uses its own clock if the others differ by at most ten seconds. */
const clockToleranceMs = 15_000

export async function servePins(world: PinsetWorld, calls: Calls): Promise<void> {
  await serve(world)
  checkTime(world)
  await rushFollowers(world, present(world))
  await settle(world, calls, () => unfinished(world))
  await compareRows(world)
}

function unfinished({ checker, peers, pinset }: PinsetWorld): string | null {
  const { members } = membersOf(checker.history.membership())
  const voters = new Set(members.filter(({ suffrage }) => suffrage === 'voter').map(({ peerId }) => peerId))
  const passedMs = passedByMajority(peers.filter(({ id }) => voters.has(id)).map(({ wallClock }) => wallClock.ms))
  // Each request expires by itself, even if its CID stays.
  const requests = pinset
    .wantedAt(Infinity)
    .flatMap(({ requests }) =>
      requests.map((each) => ({ ...each, replicationFactorMin: 0, placement: { kind: 'everywhere' } as const })),
    )
  return unfinishedPin([...pinset.pins, ...requests], members, passedMs - clockToleranceMs)
}

async function serve(world: PinsetWorld): Promise<void> {
  const members = present(world)
  const fresh = new Map<SimulatedPeer, number>()
  const served = new Set<SimulatedPeer>()
  const cid = (peer: SimulatedPeer): ReturnType<typeof cidOf> => cidOf(1_000_000 + peer.ordinal)
  let problem = ''
  const describe = (response: Reply<unknown>): string =>
    response.kind === 'failed' ? response.error.message : response.kind
  const attempt = async (peer: SimulatedPeer): Promise<void> => {
    const response = await peer.ask((consensus) => consensus.logPin(requestOf(cid(peer), `fresh ${world.now}`)))
    if (response.kind !== 'answered' || response.value.outcome.kind !== 'pinned') {
      problem = describe(response)
      world.schedule(second / 2, () => go(attempt(peer)))
      return
    }
    fresh.set(peer, response.value.outcome.modifiedIndex)
    await look(peer, members[(members.indexOf(peer) + 1) % members.length] as SimulatedPeer)
  }
  const look = async (peer: SimulatedPeer, other: SimulatedPeer): Promise<void> => {
    const response = await read(other, cid(peer), 'linearizable')
    if (response.kind !== 'answered') {
      problem = describe(response)
      world.schedule(second / 2, () => go(look(peer, other)))
    } else if (response.value === fresh.get(peer)) {
      served.add(peer)
    } else {
      throw new Violation('fresh reads', `${other.name} reads ${response.value} of a pin of ${fresh.get(peer)}`)
    }
  }
  const go = (work: Promise<void>): void => void work.catch((err: unknown) => world.report(err))
  world.schedule(1, () => members.forEach((peer) => go(attempt(peer))))
  await until(world, () => {
    const without = members.find((peer) => !served.has(peer))
    return without === undefined ? null : `${without.name} serves no fresh write and read: ${problem}`
  })
}

/** at least half of the voters say that it is this late or later, and at least half that it is this late or earlier. */
function checkTime(world: PinsetWorld): void {
  const { voters } = membershipOf(world.checker.history.membership())
  const times = world.peers.flatMap(({ id, process }) =>
    voters.includes(id) && process !== null ? [process.clock.wallMs()] : [],
  )
  times.sort((a, b) => a - b)
  const { committedTimeMs } = world.pinset
  const half = Math.ceil(times.length / 2)
  const [earliest, latest] = [times[half - 1] ?? 0, times[times.length - half] ?? 0]
  if (committedTimeMs < earliest - timeToleranceMs || committedTimeMs > latest + timeToleranceMs) {
    throw new Violation(
      'committed time',
      `it is ${committedTimeMs}, and the clocks of the voters show ${times.join(', ')}`,
    )
  }
}

/** The pins that can be read are those that the log gives, and the indexes belong to them. */
async function compareRows(world: PinsetWorld): Promise<void> {
  for (const peer of present(world)) {
    const responses: Reply<void>[] = []
    const look = async (consensus: PinsetConsensus): Promise<void> => {
      await using view = await consensus.state()
      await checkView(world, peer, view)
    }
    void peer.ask(look).then((response) => responses.push(response))
    await until(world, () => (responses.length === 0 ? `the pins of ${peer.name} cannot be read` : null))
    const [response] = responses
    if (response?.kind !== 'answered') {
      throw new Violation('pinset', `the pins of ${peer.name} cannot be read: ${response?.kind}`)
    }
    const indexes = { areChecked: false }
    peer
      .lookAtState((state) => checkIndexes(peer.id, state, ({ value }) => listIndexKeys(decodePinRecord(value))))
      .then(() => {
        indexes.areChecked = true
      })
      .catch((err: unknown) => world.report(err))
    await until(world, () => (indexes.areChecked ? null : `the indexes of ${peer.name} cannot be read`))
  }
}
