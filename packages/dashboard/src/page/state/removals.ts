/**
 * Removes a request only when the person can no longer take this back. So the request and its content are untouched
 * after "Undo".
 */
import type { ListedRequest } from '@pinset/client'
import type { ClusterEvent } from '@pinset/interface'
import { signal } from '@preact/signals'

import { notices } from '../notices.ts'
import { keepaliveClient } from '../session.ts'
import { reasonOf } from '../text.ts'

interface Removal {
  readonly cid: string
  /** The revisions at which this CID was pinned again or changed, since the person has asked for the removal. */
  readonly changes: number[]
  /** The revision of the removal, once it is done. */
  revision?: number
}

export class Removals {
  /** By request id. A removed request stays here, because a list may be older than its removal. */
  readonly #all = signal<ReadonlyMap<string, Removal>>(new Map())

  /** Whether lists leave this request out. */
  has(id: string): boolean {
    return this.#all.value.has(id)
  }

  /** @param remark - follows the title in the message. */
  remove({ id, cid }: ListedRequest, title: string, remark = ''): void {
    const removal: Removal = { cid: cid.toString(), changes: [] }
    const onEnd = (): void => {
      if (this.has(id)) void this.#finish(id, removal, title)
    }

    notices.show(`Removing ${title}${remark}`, { action: { label: 'Undo', run: () => this.cancel(id) }, onEnd })
    this.#all.value = new Map([...this.#all.value, [id, removal]])
  }

  cancel(id: string): void {
    this.#all.value = new Map([...this.#all.value].filter(([other]) => other !== id))
  }

  clear(): void {
    this.#all.value = new Map()
  }

  handle(event: ClusterEvent): void {
    if (event.kind !== 'pin') return

    for (const [id, { cid, changes, revision }] of this.#all.value) {
      if (cid !== event.pin.cid.toString()) continue

      if (revision === undefined) {
        changes.push(event.revision)
      } else if (event.revision > revision) {
        // A request that comes back has its old id.
        this.cancel(id)
      }
    }
  }

  async #finish(id: string, removal: Removal, title: string): Promise<void> {
    const own = new Set(Array.from(this.#all.value.values(), ({ revision }) => revision))
    try {
      if (removal.changes.some((revision) => !own.has(revision))) {
        // The message that has ended this removal is shown first.
        await Promise.resolve()
        throw new Error('its pin has changed in the meantime; remove it again if you do not need it')
      }
      removal.revision = (await keepaliveClient.rmRequest(id)).revision
    } catch (error) {
      // After a sign-out, the next person must not see the title.
      if (!this.has(id)) return

      this.cancel(id)
      notices.show(`${title} was not removed. ${reasonOf(error)}`)
    }
  }
}
