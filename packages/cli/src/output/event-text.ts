/** Describes events of the cluster in sentences, such as `nas has photos`. Leaves out what a person knows already. */
import { type ClusterEvent, type MemberStatus, type PeerId, UNNAMED, UNNAMED_PEER } from '@pinset/interface'
import { nameOf, obstacleText } from '@pinset/model'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'

import { cut } from './table.ts'

type StatusEvent = Extract<ClusterEvent, { readonly kind: 'status' | 'shard' }>

const CID_CHARACTERS = 16
/** Pins whose name and status are remembered. */
const MAX_REMEMBERED = 10_000

export class EventTexts {
  #members: ReadonlyMap<PeerId, MemberStatus> = new Map()
  #leader: PeerId | null | undefined
  /** Peers that have reported the beginning of their events. */
  readonly #begun = new Set<PeerId>()
  /** The last sentence about a pin on a peer. While content arrives, the same status comes again and again. */
  readonly #last = new LRUCache<string, string>({ max: MAX_REMEMBERED })
  /** Names of pins that were removed. */
  readonly #names = new LRUCache<string, string>({ max: MAX_REMEMBERED })

  /** One sentence for each thing that is new. */
  of(event: ClusterEvent): readonly string[] {
    switch (event.kind) {
      case 'begin':
        this.#begun.clear()
        return []
      case 'pin':
        return [`${event.isNew ? 'pinned' : 'changed'} ${titleOf(event.pin.cid, event.pin.name)}${byText(event.actor)}`]
      case 'unpin':
        this.#names.set(event.cid.toString(), event.name)
        return [`unpinned ${titleOf(event.cid, event.name)}${byText(event.actor)}`]
      case 'status':
      case 'shard':
        return this.#statusText(event)
      case 'missed':
        if (this.#begun.has(event.peerId)) {
          return [`some changes on ${this.#nameOf(event.peerId)} are not shown; see \`pinset status\``]
        }
        this.#begun.add(event.peerId)
        return []
      case 'members':
        return this.#memberTexts(event.members)
      case 'leader':
        if (event.leader === this.#leader) return []
        this.#leader = event.leader
        return [event.leader === null ? 'no peer leads now' : `${this.#nameOf(event.leader)} leads`]
    }
  }

  #statusText({ kind, peerId, cid, name, status, error }: StatusEvent): readonly string[] {
    const peer = this.#nameOf(peerId)
    const title = name || this.#names.get(cid.toString()) || cid.toString()
    const pin = kind === 'shard' ? `a shard of ${title}` : title
    const text = {
      pinned: `${peer} has ${pin}`,
      pinning: `${peer} is fetching ${pin}`,
      pin_error: `${peer} cannot pin ${pin}: ${error}`,
      unpinned: `${peer} has removed ${pin}`,
      remote: `${peer} has removed ${pin}`,
      unpin_error: `${peer} cannot remove ${pin}: ${error}`,
    }[status as string]

    const key = `${peerId} ${cid.toString()}`
    if (text === undefined || this.#last.get(key) === text) return []
    this.#last.set(key, text)
    return [text]
  }

  #memberTexts(members: readonly MemberStatus[]): readonly string[] {
    const before = this.#members
    this.#members = new Map(members.map((member) => [member.peerId, member]))
    if (before.size === 0) {
      return members.filter(({ reachable }) => !reachable).map((member) => `${nameOf(member)} does not answer`)
    }

    const left = [...before.values()].filter(({ peerId }) => !this.#members.has(peerId))
    return [
      ...left.map((member) => `${nameOf(member)} was removed from the cluster`),
      ...members.flatMap((member) => changeText(before.get(member.peerId), member) ?? []),
    ]
  }

  #nameOf(peerId: PeerId): string {
    return nameOf(this.#members.get(peerId) ?? { name: UNNAMED_PEER, peerId })
  }
}

/** Returns undefined if the member is as it was. */
function changeText(before: MemberStatus | undefined, member: MemberStatus): string | undefined {
  if (before === undefined) return `${nameOf(member)} has joined`

  const { obstacle, reachable } = member
  if (obstacle !== undefined) {
    return before.obstacle?.kind === obstacle.kind ? undefined : obstacleText(member, obstacle)
  }
  if (before.reachable !== reachable) return `${nameOf(member)} ${reachable ? 'answers again' : 'does not answer'}`
  return before.obstacle === undefined ? undefined : `${nameOf(member)} keeps up again`
}

/** `photos (bafybeigdyrzt5s…)`. A CID without a name is complete, so that it can be copied. */
function titleOf(cid: CID, name: string): string {
  return name === UNNAMED ? cid.toString() : `${name} (${cut(cid.toString(), CID_CHARACTERS)})`
}

/** The name of the user who has made the change. */
function byText(actor: string | undefined): string {
  return actor === undefined ? '' : ` by ${actor}`
}
