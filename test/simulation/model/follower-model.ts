/** What a cluster that follows another one has promised. This file imports nothing of the product. */
import assert from 'node:assert/strict'

import { type Content, DAY_MS, type Model, partsOf } from './model.ts'
import type { Role } from './steps.ts'

export const KEEP_REMOVED_MS = 3 * DAY_MS

interface Follow {
  readonly maxPins: number | undefined
  /** The complete copies, and when a poll has last found each of them at the source. */
  readonly copies: Map<Content, number>
  /** The copies that the source lacks only because it went back to a backup. */
  readonly lastCopies: Set<Content>
}

export class FollowerModel {
  readonly follows = new Map<Role, Follow>()
  readonly denied = new Set<Content>()
  /** The friend has private uploads with the names of these follows. */
  readonly uploads = new Set<Role>()
  /** A followed name is public, so it must not take this content. */
  readonly oncePrivate = new Set<Content>()
  readonly #source: Model

  constructor(source: Model) {
    this.#source = source
  }

  /** What a poll must bring. One pin that fails or is denied stops no other. */
  due(role: Role): readonly Content[] {
    const { isOnHold, outdated, state } = this.#source
    const isSigned = role === 'box' || !outdated.has(role === 'mirror' ? 'ipns' : 'list')
    if (isOnHold || !isSigned || this.#mayBeFull(role)) return []

    return this.#offered(role)
      .filter((content) => !partsOf(content).some((part) => this.denied.has(part) || state.denied.has(part)))
      .filter((content) => role !== 'mirror' || (content !== 'empty' && !this.oncePrivate.has(content)))
  }

  /** Call this before the source goes back. What its owners had removed by then may still leave. */
  noteLoss(): void {
    for (const [role, { copies, lastCopies }] of this.follows) {
      for (const content of this.#offered(role)) {
        if (copies.has(content)) lastCopies.add(content)
      }
    }
  }

  /** Call this after each step. Content that the source has again is no last copy. */
  noteSource(): void {
    for (const [role, { lastCopies }] of this.follows) {
      for (const content of this.#offered(role)) lastCopies.delete(content)
    }
  }

  /**
   * Takes over the pins of a follow after a poll.
   *
   * @throws {AssertionError} when the follow has too much, or has given up a copy too early.
   */
  review(role: Role, follow: Follow, pinned: readonly Content[], stored: ReadonlySet<Content>): void {
    const { nowMs, oncePublic } = this.#source
    const complete = pinned.filter((content) => stored.has(content))
    assert(pinned.length <= (follow.maxPins ?? Infinity), `a follow is above its quota: the ${role}`)

    for (const [content, seenMs] of follow.copies) {
      if (complete.includes(content)) continue

      const isReplaced = role === 'mirror' ? complete.length > 0 : nowMs - seenMs >= KEEP_REMOVED_MS
      const mayNeedRoom = role === 'volunteer' && this.#mayBeFull(role)
      if (!this.denied.has(content)) {
        assert(!follow.lastCopies.has(content), `a follower has dropped the last copy: ${content} of the ${role}`)
        assert(isReplaced || mayNeedRoom, `a follower has dropped a copy too early: ${content} of the ${role}`)
      }
      follow.copies.delete(content)
    }

    for (const content of role === 'box' ? [] : pinned) {
      assert(oncePublic.has(content), `a stranger knows private content: ${content} of the ${role}`)
    }
    for (const content of complete) {
      if (!follow.copies.has(content)) follow.copies.set(content, this.due(role).includes(content) ? nowMs : 0)
    }
  }

  /** A volunteer has one pin for each content or shard. The other roles have one for each version. */
  #mayBeFull(role: Role): boolean {
    const maxPins = this.follows.get(role)?.maxPins
    const { oncePublic, onceSharded } = this.#source
    return maxPins !== undefined && (role !== 'volunteer' || oncePublic.size > maxPins || onceSharded.size > 0)
  }

  #offered(role: Role): readonly Content[] {
    const source = this.#source
    if (role === 'mirror') return [source.promisedAt('ipns')].filter((content) => content !== undefined)

    const listed = source.pins.filter(
      (pin) => role === 'box' || (source.state.hasPublicList && pin.visibility === 'public'),
    )
    return listed.map(({ content }) => content).filter((content) => content !== 'absent')
  }
}
