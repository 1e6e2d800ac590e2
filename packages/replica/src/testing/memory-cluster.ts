/** Nodes in memory. After each step, all of them must run and have the same state; otherwise the step throws. */
import { messageOf } from '@pinset/interface'
import { MemoryTransports } from '@pinset/transport/testing'
import { setTimeout as sleep } from 'node:timers/promises'

import { entryToRowKey } from '../state/index-entries.ts'
import { decodeCopy, describeRow, toId } from '../state/tables.ts'
import { type AnyMachine, MemoryNode } from './memory-node.ts'

const POLL_MS = 1

/** Rows or index entries: what is stored, and how a message names it. */
type Contents = ReadonlyMap<string, string>

export class MemoryCluster implements AsyncDisposable {
  readonly #network = new MemoryTransports()
  /** The first node is the only voter, so it always leads. */
  readonly #nodes: MemoryNode[] = []
  readonly #signal: AbortSignal

  constructor(signal: AbortSignal) {
    this.#signal = signal
  }

  /** Each node after the first one gets its state from a snapshot. */
  async add(name: string, machine: AnyMachine): Promise<MemoryNode> {
    const node = new MemoryNode(name, this.#network, this.#nodes[0])
    this.#nodes.push(node)
    await node.createDatabase(machine)
    await this.#start(node, machine)
    return node
  }

  async upgrade(node: MemoryNode, machine: AnyMachine): Promise<void> {
    await node.stop()
    await this.#start(node, machine)
  }

  /** Only the leader has the log from its beginning. */
  async replayLog(leader: MemoryNode): Promise<void> {
    await leader.stop()
    await leader.forgetState()
    await this.#start(leader, leader.machine)
  }

  /** @returns the outcome. */
  async propose(node: MemoryNode, command: unknown): Promise<unknown> {
    // If another node halts, the call would wait for its timeout.
    let hasEnded = false
    const end = (): void => {
      hasEnded = true
    }
    const proposing = node.replica.propose(command)
    proposing.then(end, end)
    await this.#until(() => hasEnded && this.#isSettled())

    const digests = new Set(this.#nodes.map(({ replica }) => replica.status().stateDigest))
    if (digests.size > 1) await this.#compare(readRows, this.#nodes)
    return (await proposing).outcome
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.stop()))
  }

  async #start(node: MemoryNode, machine: AnyMachine): Promise<void> {
    await node.start(machine)

    const isVersionKnown = (): boolean =>
      node.replica
        .peers()
        .membership.members.some(
          ({ name, supportedVersion }) => name === node.name && supportedVersion === (machine.version ?? 1),
        )
    await this.#until(() => isVersionKnown() && this.#isSettled())

    await this.#compare(readRows, this.#nodes)
    // Another release may have other indexes.
    await this.#compare(
      readIndexes,
      this.#nodes.filter((other) => other.machine === machine),
    )
  }

  #isSettled(): boolean {
    const lastIndex = Math.max(...this.#nodes.map(({ replica }) => replica.lastIndex()))
    return this.#nodes.every(({ replica }) => replica.status().appliedIndex === lastIndex)
  }

  async #until(isDone: () => boolean): Promise<void> {
    do {
      await sleep(POLL_MS)
      this.#signal.throwIfAborted()
      for (const node of this.#nodes) checkWorking(node)
    } while (!isDone())
  }

  async #compare(read: (node: MemoryNode) => Promise<Contents>, [first, ...others]: MemoryNode[]): Promise<void> {
    if (first === undefined) return

    const expected = await read(first)
    for (const other of others) {
      const found = await read(other)
      for (const [stored, name] of [...expected, ...found]) {
        if (expected.has(stored) !== found.has(stored)) {
          throw new Error(`the nodes ${first.name} and ${other.name} differ in ${name}`)
        }
      }
    }
  }
}

function checkWorking({ name, peerId, replica }: MemoryNode): void {
  const { haltedReason, members } = replica.status()
  if (haltedReason !== null) throw new Error(`the node ${name} has halted: ${haltedReason}`)

  const obstacle = members.find((member) => member.peerId === peerId)?.obstacle
  if (obstacle?.kind === 'unreadable' || obstacle?.kind === 'snapshot-failed') {
    throw new Error(`the node ${name} cannot read what the leader has sent: ${obstacle.detail}`)
  }
}

/** Also decodes the rows, because an older release may have written them. */
async function readRows({ machine, replica }: MemoryNode): Promise<Contents> {
  const contents = new Map<string, string>()
  await using view = await replica.view()

  for (const { table, key, value } of (await Array.fromAsync(view.rows())).flat()) {
    const row = describeRow(table, key)
    contents.set(JSON.stringify([table, toId(key), toId(value)]), row)

    const declared = machine.tables.find(({ name }) => name === table)
    try {
      if (declared !== undefined) decodeCopy(declared, key, value)
    } catch (cause) {
      throw new Error(`${row} cannot be decoded: ${messageOf(cause)}`, { cause })
    }
  }
  return contents
}

async function readIndexes({ machine, replica }: MemoryNode): Promise<Contents> {
  const contents = new Map<string, string>()
  await using view = await replica.view()

  for (const { name } of machine.tables.filter(({ indexes }) => indexes !== undefined)) {
    for (const entry of (await Array.fromAsync(view.indexKeys({ index: name }))).flat()) {
      contents.set(`${name} ${toId(entry)}`, `the index keys of ${describeRow(name, entryToRowKey(entry))}`)
    }
  }
  return contents
}
