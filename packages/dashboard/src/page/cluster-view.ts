/** What this page knows about the cluster and its machines. */
import { follow, type PinsetClient } from '@pinset/client'
import type { ClusterEvent, ClusterStatus, CopyCounts, PeerId, PeerInfo } from '@pinset/interface'
import { type ReadonlySignal, signal } from '@preact/signals'

import { together } from './together.ts'

/** `lost`: the peer behind this page does not respond. */
export type Contact = 'connecting' | 'live' | 'lost'

/** For the disks, which have no events. */
const REFRESH_MS = 10_000

export class ClusterView {
  readonly #client: PinsetClient
  readonly #status = signal<ClusterStatus | null>(null)
  readonly #peers = signal<ReadonlyMap<PeerId, PeerInfo>>(new Map())
  readonly #copies = signal<CopyCounts | null>(null)
  readonly #contact = signal<Contact>('connecting')

  constructor(client: PinsetClient) {
    this.#client = client
  }

  get status(): ReadonlySignal<ClusterStatus | null> {
    return this.#status
  }

  /** What each member says about itself. */
  get peers(): ReadonlySignal<ReadonlyMap<PeerId, PeerInfo>> {
    return this.#peers
  }

  /** Null: not known yet. */
  get copies(): ReadonlySignal<CopyCounts | null> {
    return this.#copies
  }

  get contact(): ReadonlySignal<Contact> {
    return this.#contact
  }

  /** Follows the cluster until the signal is aborted. Connects again when the connection is lost. */
  async follow(onEvent: (event: ClusterEvent) => void, signal: AbortSignal): Promise<void> {
    const readStatus = together(50, (limit) => this.readStatus(AbortSignal.any([signal, limit])))
    // This asks every machine, and events come several times a second while content arrives.
    const readPeers = together(700, (limit) => this.#readPeers(AbortSignal.any([signal, limit])))
    const timer = setInterval(readPeers, REFRESH_MS)
    signal.addEventListener('abort', () => clearInterval(timer))
    for await (const event of follow(() => this.#client, { signal })) {
      this.#contact.value = event.kind === 'lost' ? 'lost' : 'live'
      if (event.kind === 'lost') continue
      onEvent(event)
      if (event.kind === 'members' || event.kind === 'leader') readStatus()
      readPeers()
    }
  }

  async readStatus(signal: AbortSignal): Promise<void> {
    this.#status.value = await this.#client.cluster({ signal })
  }

  async #readPeers(signal: AbortSignal): Promise<void> {
    await this.readStatus(signal)
    await Promise.all([this.#readCopies(signal), this.#readInfos(signal)])
  }

  async #readCopies(signal: AbortSignal): Promise<void> {
    this.#copies.value = await this.#client.copies({ signal })
  }

  async #readInfos(signal: AbortSignal): Promise<void> {
    for await (const peer of this.#client.peers({ signal }))
      this.#peers.value = new Map([...this.#peers.value, [peer.id, peer]])
  }
}
