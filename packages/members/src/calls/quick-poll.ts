import type { PeerId } from '@pinset/interface'
import { waitBriefly } from '@pinset/resources'

/** Asks members while a write waits. A slow member is skipped until its call has ended, so it delays few writes. */
export class QuickPoll {
  readonly #overdue = new Set<PeerId>()
  readonly #responseMs: number

  constructor(responseMs: number) {
    this.#responseMs = responseMs
  }

  /** The responses that come in time. Null counts as no response. */
  async ask<Reply>(
    peerIds: readonly PeerId[],
    call: (peerId: PeerId) => Promise<Reply | null>,
  ): Promise<Map<PeerId, Reply>> {
    const responses = new Map<PeerId, Reply>()
    const pending = new Set(peerIds.filter((peerId) => !this.#overdue.has(peerId)))
    const ask = async (peerId: PeerId): Promise<void> => {
      const response = await call(peerId).catch(() => null)
      if (response !== null) responses.set(peerId, response)
      pending.delete(peerId)
      this.#overdue.delete(peerId)
    }

    await waitBriefly(Promise.all([...pending].map(ask)), this.#responseMs)
    for (const peerId of pending) this.#overdue.add(peerId)
    return new Map(responses)
  }
}
