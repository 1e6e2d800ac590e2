/**
 * Asks the other members for a public pin above a block. Only a member that stores or has served the parent of a block
 * knows this.
 *
 * Strangers choose the CIDs. So each member gets one call at a time, and fewer than 1,000 CIDs in a second.
 */
import type { Consensus, PeerId, Rpc } from '@pinset/interface'
import { MAX_CIDS_PER_REQUEST } from '@pinset/members'
import { waitBriefly } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { setTimeout as sleep } from 'node:timers/promises'

import { PUBLIC_PINS } from './calls.ts'

export interface MemberSearchComponents {
  readonly consensus: Pick<Consensus, 'status'>
  readonly rpc: Pick<Rpc, 'call'>
}

export interface Search {
  /** A recursive public pin that contains the block. */
  readonly pin?: CID | undefined
  /** A later search may still find a pin. This does not depend on the CID. */
  readonly isBusy?: boolean | undefined
}

type Queue = { readonly cid: CID; readonly resolve: (search: Search) => void }[]

const MAX_QUEUED = 1024
const PAUSE_MS_PER_CID = 1
const SEARCH_MS = 5_000

export class MemberSearch {
  readonly #components: MemberSearchComponents
  readonly #queues = new Map<PeerId, Queue>()

  constructor(components: MemberSearchComponents) {
    this.#components = components
  }

  /**
   * One result for each other reachable member. None rejects. A member may be behind, so the caller must check its pin.
   */
  ask(cid: CID): readonly Promise<Search>[] {
    const { members, peerId: self } = this.#components.consensus.status()
    return members.flatMap(({ peerId, reachable }) => (reachable && peerId !== self ? this.#enqueue(peerId, cid) : []))
  }

  async #enqueue(peerId: PeerId, cid: CID): Promise<Search> {
    const queue = this.#queues.get(peerId) ?? []
    if (queue.length >= MAX_QUEUED) return { isBusy: true }

    const search = new Promise<Search>((resolve) => void queue.push({ cid, resolve }))
    if (!this.#queues.has(peerId)) void this.#drain(peerId, queue)
    return (await waitBriefly(search, SEARCH_MS)) ? await search : { isBusy: true }
  }

  async #drain(peerId: PeerId, queue: Queue): Promise<void> {
    const { consensus, rpc } = this.#components
    this.#queues.set(peerId, queue)

    while (queue.length > 0) {
      const batch = queue.splice(0, MAX_CIDS_PER_REQUEST)
      const request = { cids: batch.map(({ cid }) => cid), minRevision: consensus.status().appliedIndex }
      // A member that fails could not send the block either.
      const results = await rpc.call(peerId, PUBLIC_PINS, request).catch(() => [])
      for (const [at, { resolve }] of batch.entries()) resolve(results[at] ?? {})
      await sleep(batch.length * PAUSE_MS_PER_CID)
    }
    this.#queues.delete(peerId)
  }
}
