/** What this page knows about the cluster and its machines. */
import { watchCluster } from '@pinset/client'
import type { ClusterEvent, ClusterStatus, CopyCounts, Departures, PeerId, PeerInfo } from '@pinset/interface'
import { computed, signal } from '@preact/signals'

import { client } from './session.ts'
import { describeBlock } from './summary.ts'
import { repeat, together } from './together.ts'

/** For the disks, which have no events. */
const REFRESH_MS = 10_000
const LOSS_CHECK_MS = 5_000

export class ClusterView {
  readonly status = signal<ClusterStatus>()
  /** What each member says about itself. */
  readonly peers = signal<ReadonlyMap<PeerId, PeerInfo>>(new Map())
  /** Undefined: not known yet. */
  readonly copies = signal<CopyCounts>()
  /** Read only if all pins are complete, or if a pin has no copy although all machines answer. */
  readonly departures = signal<Departures>()
  /** `lost`: the peer behind this page does not respond. */
  readonly contact = signal<'connecting' | 'live' | 'lost'>('connecting')
  readonly members = computed(() => this.status.value?.members ?? [])
  /** The machine that serves this page. */
  readonly here = computed(() => this.members.value.find(({ peerId }) => peerId === this.status.value?.peerId))
  /** A Kubo gives its content to everybody, also private content. */
  readonly hasKubo = computed(() => [...this.peers.value.values()].some(({ ipfs }) => ipfs?.servesEverybody === true))
  /** Nothing can be written now. */
  readonly isBlocked = computed(() => this.status.value === undefined || describeBlock(this.status.value) !== undefined)
  #nextLossCheckMs = 0

  /** Follows the cluster until the signal is aborted. Connects again when the connection is lost. */
  async watch(onEvent: (event: ClusterEvent) => void, signal: AbortSignal): Promise<void> {
    const readStatus = together(50, (limit) => this.readStatus(AbortSignal.any([signal, limit])))
    // This asks every machine, and events come several times a second while content arrives.
    const readPeers = together(700, (limit) => this.#readPeers(AbortSignal.any([signal, limit])))
    repeat(REFRESH_MS, readPeers, signal)

    for await (const event of watchCluster(() => client, { signal })) {
      this.contact.value = event.kind === 'lost' ? 'lost' : 'live'
      if (event.kind === 'lost') continue

      onEvent(event)
      if (event.kind === 'members' || event.kind === 'leader') readStatus()
      readPeers()
    }
  }

  clear(): void {
    this.status.value = undefined
    this.peers.value = new Map()
    this.copies.value = undefined
    this.departures.value = undefined
  }

  async readStatus(signal: AbortSignal): Promise<void> {
    this.status.value = await client.cluster({ signal })
  }

  async #readPeers(signal: AbortSignal): Promise<void> {
    await this.readStatus(signal)

    const readCopies = async (): Promise<void> => {
      const copies = await client.copies({ signal })
      try {
        await this.#readDepartures(copies, signal)
      } finally {
        this.copies.value = copies
      }
    }
    await Promise.all([readCopies(), this.#readInfos(signal)])
  }

  /** This surveys all machines once more. A new pin has no copy either, so a loss is looked for only now and then. */
  async #readDepartures(copies: CopyCounts, signal: AbortSignal): Promise<void> {
    const isSettled = copies.total > 0 && copies.incomplete === 0
    const mayHaveLoss = copies.withoutCopy > 0 && copies.isExact && copies.silentPeers.length === 0
    if (mayHaveLoss && performance.now() < this.#nextLossCheckMs) return

    this.#nextLossCheckMs = mayHaveLoss ? performance.now() + LOSS_CHECK_MS : 0
    let departures: Departures | undefined
    try {
      if (isSettled || mayHaveLoss) departures = await client.departures({ signal })
    } finally {
      this.departures.value = departures
    }
  }

  async #readInfos(signal: AbortSignal): Promise<void> {
    for await (const peer of client.peers({ signal })) {
      this.peers.value = new Map([...this.peers.value, [peer.id, peer]])
    }
  }
}
