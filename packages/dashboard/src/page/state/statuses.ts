/** The status of the pins that are on the screen. */
import { type ClusterEvent, type GlobalPinInfo, NO_ERROR } from '@pinset/interface'
import { signal } from '@preact/signals'

import { client } from '../session.ts'
import { repeat, together } from '../together.ts'

const ASK_MS = 100
/** Sizes, checks and "nothing has come yet" have no events. */
const REFRESH_MS = 5000

export class Statuses {
  /** By CID. */
  readonly all = signal<ReadonlyMap<string, GlobalPinInfo>>(new Map())
  #cids: readonly string[] = []
  readonly #askSoon = together(ASK_MS, (signal) => this.#ask(signal))

  /** Follows only these CIDs, until the signal is aborted. */
  show(cids: readonly string[], signal: AbortSignal): void {
    this.#cids = [...new Set(cids)]
    this.#askSoon()
    repeat(REFRESH_MS, this.#askSoon, signal)

    signal.addEventListener('abort', () => {
      this.#cids = []
    })
  }

  handle(event: ClusterEvent): void {
    if (event.kind === 'missed' || event.kind === 'members') this.#askSoon()
    if (event.kind === 'shard' && this.#cids.includes(event.cid.toString())) this.#askSoon()
    if (event.kind !== 'status' || !this.#cids.includes(event.cid.toString())) return

    const { cid, peerId, ...change } = event
    const info = this.all.value.get(cid.toString())
    // The error in an event has no advice.
    const isStuck = change.error !== NO_ERROR && change.progress === undefined
    if (info === undefined || change.status !== 'pinning' || isStuck) return this.#askSoon()

    // Progress comes twice a second from each machine.
    const peers = info.peers.map((peer) => (peer.peerId === peerId ? { ...peer, ...change } : peer))
    this.all.value = new Map([...this.all.value, [cid.toString(), { ...info, peers }]])
  }

  clear(): void {
    this.all.value = new Map()
  }

  async #ask(signal: AbortSignal): Promise<void> {
    if (this.#cids.length === 0) return

    const infos = await Array.fromAsync(client.statusAll({ cids: this.#cids, signal }))
    this.all.value = new Map(infos.map((info) => [info.cid.toString(), info]))
  }
}
