/** One Raft core without a network. */
import type { Entry, EntryId, Input, Message, NodeId, Raft } from '../src/index.ts'
import { Cluster, type NodeOptions, type TestNode } from './cluster.ts'
import type { Disk } from './disk.ts'

export class Bench {
  readonly node: TestNode
  readonly cluster: Cluster

  constructor(id: NodeId, disk: Disk, options: NodeOptions = {}) {
    this.cluster = new Cluster()
    this.node = this.cluster.add(id, disk, options)
  }

  get raft(): Raft {
    return this.node.raft
  }

  get status() {
    return this.node.status
  }

  /** The messages since the last call. */
  sent(): Message[] {
    return this.cluster.messages.splice(0)
  }

  receive(message: Message): void {
    this.node.step({ kind: 'message', message })
  }

  step(input: Input): void {
    this.node.step(input)
  }

  tick(count = 1): void {
    for (let at = 0; at < count; at += 1) this.node.step({ kind: 'tick' })
  }
}

/** A message from the leader to `a`. */
export function append(term: number, prev: EntryId, entries: Entry[] = [], commitIndex = 0, from = 'b'): Message {
  return { kind: 'appendEntries', from, to: 'a', term, prev, entries, commitIndex, readRound: 0 }
}
