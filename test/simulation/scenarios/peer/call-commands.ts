/** Commands for the calls of clients and operators: writes, reads, and changes of the membership. */
import type { PeerId, VoteSetting } from '@pinset/interface'

import { invitationOf, ticketOf } from '../../../../packages/consensus/test/fakes/samples.ts'
import type { Command } from '../scenario-file.ts'
import { describeOutcome } from './describe-machine.ts'
import { cidOf, keyOf, ON_ALL_PEERS, parseDuration, START_MS } from './names.ts'
import type { ScenarioPeer } from './scenario-peer.ts'
import type { World } from './world.ts'

/** Longer than the time limit of any call. */
const CALL_MS = 40_000

export class CallCommands {
  readonly verbs: ReadonlySet<string> = new Set([
    'pin',
    'unpin',
    'pin-many',
    'fill',
    'read',
    'pins',
    'add',
    'remove',
    'vote',
    'away',
    'invite',
    'transfer',
    'repair',
    'on-pin',
    'wait',
  ])
  readonly #world: World
  readonly #peer: (command: Command, name: string) => ScenarioPeer
  readonly #open = new Set<string>()

  constructor(world: World, peer: (command: Command, name: string) => ScenarioPeer) {
    this.#world = world
    this.#peer = peer
  }

  async run(command: Command): Promise<string> {
    const at = (): ScenarioPeer => this.#peer(command, command.option('at') ?? '')
    switch (command.verb) {
      case 'pin':
      case 'unpin':
        return await this.#call(command, write(command, at()))
      case 'pin-many':
        return await this.#call(command, pinMany(command, at()))
      case 'fill':
        return await this.#fill(command, at())
      case 'on-pin':
        return onPin(command, at())
      case 'wait': {
        const name = command.argument('call')
        await this.#world.run(CALL_MS, () => !this.#open.has(name))
        return this.#open.has(name) ? `${name} is open` : ''
      }
      case 'read':
        return await this.#call(command, read(command, at()))
      case 'pins':
        return await this.#call(command, pins(at()))
      case 'add': {
        const { address } = this.#peer(command, command.argument('peer'))
        return await this.#call(
          command,
          at().ask(async (consensus) => `added by revision ${(await consensus.addPeer(address)).revision}`),
        )
      }
      case 'remove': {
        const peerId = command.argument('peer') as PeerId
        const force = command.flag('force')
        return await this.#call(
          command,
          at().ask(async (consensus) => `removed by revision ${(await consensus.rmPeer(peerId, { force })).revision}`),
        )
      }
      case 'vote':
      case 'away': {
        const peerId = command.argument('peer') as PeerId
        const value = command.argument('on, off or auto') as VoteSetting
        const settings = command.verb === 'vote' ? { vote: value } : { mayBeAway: value === 'on' }
        return await this.#call(
          command,
          at().ask(
            async (consensus) => `changed by revision ${(await consensus.changeMember(peerId, settings)).revision}`,
          ),
        )
      }
      case 'repair':
        return await this.#call(
          command,
          at().ask(async (consensus) => ((await consensus.repair()) ? 'repaired' : 'no difference')),
        )
      case 'invite': {
        const ticket = command.argument('ticket')
        const expireAtMs = START_MS + this.#world.nowMs + parseDuration(command.option('for') ?? '24h')
        const invitation = invitationOf(ticketOf(ticket), { name: command.option('name') ?? '', expireAtMs })
        return await this.#call(
          command,
          at().ask(async (consensus) => {
            const { revision } = await consensus.changeSettings({ kind: 'add-invitation', invitation })
            return `invited by revision ${revision}`
          }),
        )
      }
      default: {
        const to = command.argument('to') as PeerId
        return await this.#call(
          command,
          at().ask(async (consensus) => `${await consensus.transferLeadership(to)} leads`),
        )
      }
    }
  }

  /** Waits for the end of a call. A call with a name continues, and prints its result when it ends. */
  async #call(command: Command, call: Promise<string>): Promise<string> {
    const name = command.option('as')
    const prefix = name === undefined ? '' : `${name}: `
    let isOver = false
    const end = (text: string): void => {
      isOver = true
      if (name !== undefined) this.#open.delete(name)
      this.#world.note(prefix + text)
    }
    call.then(end, (err: Error) => end(`${err.name}: ${err.message}`))
    if (name !== undefined) this.#open.add(name)
    else await this.#world.run(CALL_MS, () => isOver)
    return name !== undefined || isOver ? '' : 'still open'
  }

  /** Pins `x1` to `xN` one after the other, which creates N entries. */
  async #fill(command: Command, peer: ScenarioPeer): Promise<string> {
    const count = command.toInteger(command.argument('count'))
    const prefix = command.option('prefix') ?? 'f'
    const revisions: number[] = []
    for (let number = 1; number <= count; number += 1) {
      let isOver = false
      peer
        .ask((consensus) => consensus.logPin({ ...ON_ALL_PEERS, cid: cidOf(`${prefix}${number}`) }))
        .then(({ revision }) => revisions.push(revision))
        .catch((err: Error) => this.#world.note(`${err.name}: ${err.message}`))
        .finally(() => {
          isOver = true
        })
      await this.#world.run(CALL_MS, () => isOver)
    }
    return `revisions ${revisions[0] ?? '-'} to ${revisions.at(-1) ?? '-'}`
  }
}

function write(command: Command, peer: ScenarioPeer): Promise<string> {
  const cid = cidOf(command.argument('CID'))
  const ifModifiedIndex = command.integer('if')
  const key = command.option('key')
  const name = command.option('name') ?? ''
  const options = {
    ...(ifModifiedIndex === undefined ? {} : { ifModifiedIndex }),
    ...(key === undefined ? {} : { idempotencyKey: keyOf(key) }),
  }
  const isPin = command.verb === 'pin'
  return peer.ask(async (consensus) => {
    const { outcome, revision } = isPin
      ? await consensus.logPin({ ...ON_ALL_PEERS, cid, name }, options)
      : await consensus.logUnpin(cid, options)
    return `${describeOutcome(outcome)} (revision ${revision})`
  })
}

/** One command with so many rows that a peer reads them in the background. */
function pinMany(command: Command, peer: ScenarioPeer): Promise<string> {
  const prefix = command.argument('prefix')
  const pins = Array.from({ length: 9 }, (_, at) => ({ ...ON_ALL_PEERS, cid: cidOf(`${prefix}${at + 1}`) }))
  return peer.ask(async (consensus) => {
    const { outcome, revision } = await consensus.logPins(pins)
    return `${describeOutcome(outcome)} (revision ${revision})`
  })
}

function read(command: Command, peer: ScenarioPeer): Promise<string> {
  const cid = cidOf(command.argument('CID'))
  const consistency = command.flag('linearizable') ? 'linearizable' : 'local'
  return peer.ask(async (consensus) => {
    const {
      revision,
      records: [record],
    } = await consensus.find([cid], { consistency })
    return record === undefined
      ? `not pinned (revision ${revision})`
      : `name=${JSON.stringify(record.pin.name)} modified=${record.modifiedIndex} (revision ${revision})`
  })
}

function pins(peer: ScenarioPeer): Promise<string> {
  return peer.ask(async (consensus) => {
    const view = await consensus.state()
    const names: string[] = []
    for await (const { pin } of view.pins()) {
      names.push(new TextDecoder().decode(pin.cid.multihash.digest).replaceAll('\0', ''))
    }
    await view.close()
    return `(${names.join(' ')})`
  })
}

/** Adds a listener that writes as soon as it gets the event, while the event is still being delivered. */
function onPin(command: Command, peer: ScenarioPeer): string {
  const cid = cidOf(command.argument('CID'))
  const off = peer.consensus.events.on('record:apply', ({ changes }) => {
    if (changes.length === 0) return

    off()
    peer.consensus.logPin({ ...ON_ALL_PEERS, cid }).catch(() => {})
  })
  return ''
}
