/** Commands for a dishonest peer: it sends false lists of members, or acts as leader without an election. */
import type { Member } from '@pinset/interface'
import { CONSENSUS_METHODS } from '@pinset/replica/internal'

import { toCommand } from '../../../../packages/consensus/src/codec/command-codec.ts'
import type { Command } from '../scenario-file.ts'
import { lastIdOf } from './describe-peers.ts'
import { operationsEntry } from './machine-entries.ts'
import { cidOf, START_MS } from './names.ts'
import type { ScenarioPeer } from './scenario-peer.ts'

export class ForgedCommands {
  readonly verbs: ReadonlySet<string> = new Set(['claim-membership', 'forge-append'])
  readonly #peer: (command: Command, name: string) => ScenarioPeer

  constructor(peer: (command: Command, name: string) => ScenarioPeer) {
    this.#peer = peer
  }

  run(command: Command): string {
    const from = this.#peer(command, command.argument('from'))
    const to = this.#peer(command, command.argument('to'))
    return command.verb === 'forge-append' ? append(command, from, to) : claim(from, to)
  }
}

/** From now on, `from` tells every peer that only these two peers are members. */
function claim(from: ScenarioPeer, to: ScenarioPeer): string {
  const { clusterId, epoch } = to.status
  if (clusterId === null) throw new Error(`${to.peerId} belongs to no cluster`)
  const members = [from, to].map(memberOf).sort((one, other) => (one.peerId < other.peerId ? -1 : 1))
  const id = { term: 100, index: 100 }
  const response = { clusterId, epoch, index: id.index, members, appliedIndex: id.index, appliedTerm: id.term }
  from.network?.handle(CONSENSUS_METHODS.membership, async () => response)
  return ''
}

function memberOf({ peerId, address, consensus }: ScenarioPeer): Member {
  const { storageId } = consensus.admission.identity()
  const suffrage = 'voter'
  return {
    peerId,
    storageId,
    name: peerId,
    addresses: [address],
    suffrage,
    vote: 'auto',
    mayBeAway: false,
    site: '',
    supportedVersion: 1,
  }
}

/** Sends a committed entry that follows the last entry of `to`. The entry removes a pin, or no peer can read it. */
function append(command: Command, from: ScenarioPeer, to: ScenarioPeer): string {
  const term = command.integer('term') ?? to.status.term
  const prev = lastIdOf(to)
  const cid = command.option('unpin')
  const kind = command.flag('membership') ? 'membership' : 'operations'
  const { storageId } = to.consensus.admission.identity()
  const requestId = { peerId: to.peerId, storageId, startedMs: 0, serial: 1_000, lowWater: 0 }
  const index = prev.index + 1
  const unpin = (name: string) => toCommand({ kind: 'unpin', removal: { cid: cidOf(name) } }, {})
  const data =
    cid === undefined
      ? new TextEncoder().encode('no entry of ours')
      : operationsEntry({ term, index, timeMs: START_MS }, [{ command: unpin(cid), requestId, version: 1 }]).data
  from.network?.send({
    kind: 'appendEntries',
    from: from.peerId,
    to: to.peerId,
    term,
    prev,
    entries: [{ term, index, kind, data }],
    commitIndex: index,
    readRound: 0,
  })
  return ''
}
