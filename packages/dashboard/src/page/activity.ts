/** Turns events of the cluster into sentences for the list "Activity". */
import { type ClusterEvent, type MemberStatus, type PeerId, type Pin } from '@pinset/interface'
import { countText, nameOf } from '@pinset/model'
import { type ReadonlySignal, signal } from '@preact/signals'

import { titleOf } from './text.ts'

type Kind = 'leader' | 'on' | 'off' | 'added' | 'removed' | 'failed'

export interface Happening {
  readonly id: number
  readonly timeMs: number
  readonly kind: Kind
  readonly text: string
  /** How many pins this is about. */
  readonly pins: number
}

const MAX_HAPPENINGS = 50
/** Pins that change within this time are one happening. Failures of a whole list of pins come slowly. */
const TOGETHER_MS = { added: 3000, removed: 3000, failed: 60_000 }
const WORDS = {
  added: ['was added', 'were added'],
  removed: ['was removed', 'were removed'],
  failed: ['cannot be copied', 'cannot be copied'],
}

export class Activity {
  readonly #happenings = signal<readonly Happening[]>([])
  #members: ReadonlyMap<PeerId, MemberStatus> | null = null
  #leader: PeerId | null = null
  #nextId = 0

  /** The newest first. */
  get happenings(): ReadonlySignal<readonly Happening[]> {
    return this.#happenings
  }

  handle(event: ClusterEvent): void {
    switch (event.kind) {
      case 'pin':
        if (event.isNew) this.#reportPin('added', event.pin, event.actor)
        break
      case 'unpin':
        this.#reportPin('removed', event, event.actor)
        break
      case 'status':
        if (event.status === 'pin_error') this.#reportPin('failed', event)
        break
      case 'members':
        this.#compare(event.members)
        break
      case 'leader':
        this.#lead(event.leader)
        break
      case 'begin':
      case 'missed':
    }
  }

  #compare(members: readonly MemberStatus[]): void {
    const before = this.#members
    this.#members = new Map(members.map((member) => [member.peerId, member]))
    if (before === null) return
    for (const member of members) {
      const known = before.get(member.peerId)
      if (known === undefined) this.#report('on', `${nameOf(member)} has joined`)
      else if (member.reachable && !known.reachable) this.#report('on', `${nameOf(member)} is back`)
      else if (!member.reachable && known.reachable) this.#report('off', `${nameOf(member)} does not answer`)
    }
    for (const [peerId, member] of before)
      if (!this.#members.has(peerId)) this.#report('off', `${nameOf(member)} was removed from the cluster`)
  }

  #lead(leader: PeerId | null): void {
    const member = leader === null ? undefined : this.#members?.get(leader)
    if (this.#leader !== null && leader !== this.#leader && member !== undefined)
      this.#report('leader', `${nameOf(member)} leads now`)
    this.#leader = leader ?? this.#leader
  }

  #reportPin(kind: 'added' | 'removed' | 'failed', pin: Pick<Pin, 'name' | 'cid'>, actor = ''): void {
    const [last] = this.#happenings.value
    const isSame = last !== undefined && last.kind === kind && Date.now() - last.timeMs < TOGETHER_MS[kind]
    const pins = isSame ? last.pins + 1 : 1
    const what = pins === 1 ? `${titleOf(pin)} ${WORDS[kind][0]}` : `${countText(pins, 'pin')} ${WORDS[kind][1]}`
    if (isSame) this.#happenings.value = this.#happenings.value.slice(1)
    this.#report(kind, `${what}${actor === '' ? '' : ` by ${actor}`}`, pins)
  }

  #report(kind: Kind, text: string, pins = 0): void {
    this.#nextId += 1
    const happening = { id: this.#nextId, timeMs: Date.now(), kind, text, pins }
    this.#happenings.value = [happening, ...this.#happenings.value.slice(0, MAX_HAPPENINGS - 1)]
  }
}
