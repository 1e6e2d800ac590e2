/**
 * A second, simpler implementation of "a command takes effect only once". It finds the commands of the committed log
 * that count.
 */
import { type Membership, NO_MEMBERS } from '@pinset/interface'
import type { Entry } from '@pinset/raft'
import type { StateMachine } from '@pinset/replica'

import { EntryCodec } from '../../../../packages/replica/src/codec/entry-codec.ts'
import { Violation } from '../invariants/violation.ts'

/** A command, with the peer that has received it and the time of its entry. */
export type Logged<Command> = Command & { readonly peerId: string; readonly timeMs: number }

export class CommittedCommands<Command> {
  /** After the last entry. */
  membership: Membership = NO_MEMBERS
  readonly #codec: EntryCodec<Command>
  readonly #count: (event: string) => void
  readonly #lowWater = new Map<string, number>()
  readonly #seen = new Set<string>()

  /** @param count - is told of rare events. */
  constructor(
    codec: Pick<StateMachine<Command, unknown>, 'encode' | 'decode' | 'version'>,
    count: (event: string) => void,
  ) {
    this.#codec = new EntryCodec(codec)
    this.#count = count
  }

  /** The commands of the next committed entry that are new, and come from a member. */
  next(entry: Entry): readonly Logged<Command>[] {
    const content = this.#codec.decodeEntries([entry]).decoded[0]?.content
    if (content === undefined) throw new Violation('readable log', `the committed entry ${entry.index} cannot be read`)
    if (content.kind === 'membership') this.membership = content.next
    if (content.kind !== 'operations') return []
    const { timeMs } = content
    return content.groups.flatMap(({ peerId, storageId, lowWater, serials, commands }) => {
      if (!this.membership.members.some((each) => each.peerId === peerId && each.storageId === storageId)) return []
      const submitter = `${peerId} ${storageId}`
      this.#lowWater.set(submitter, Math.max(this.#lowWater.get(submitter) ?? 0, lowWater))
      const fresh = commands.filter((_, at) => this.#isNew(submitter, serials[at] as number))
      return fresh.map((command) => ({ ...command, peerId, timeMs }))
    })
  }

  #isNew(submitter: string, serial: number): boolean {
    const request = `${submitter} ${serial}`
    if (this.#seen.has(request)) this.#count('command in the log twice')
    if (this.#seen.has(request) || serial <= (this.#lowWater.get(submitter) as number)) return false
    this.#seen.add(request)
    return true
  }
}
