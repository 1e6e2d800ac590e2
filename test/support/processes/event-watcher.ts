/**
 * A program that knows all pins at any time. It lists the pins of one peer and then follows the events of another. When
 * a connection breaks, it goes on with the next peer.
 */
import { createClient, type PinsetClient } from '@pinset/client'
import { type ClusterEvent, RevisionGoneError } from '@pinset/interface'

import type { SpawnedCluster } from './spawned-cluster.ts'

const PAUSE_MS = 20

export class EventWatcher {
  /** The names of all pins, by CID. */
  names = new Map<string, string>()
  /** The changes since the list, such as `17 CID NAME`. */
  readonly changes: string[] = []
  /** The revision of the list. */
  listed = 0
  /** How often a connection broke. */
  breaks = 0
  #revision = 0
  /** How many peers one after the other did not know all changes any more. */
  #refusals = 0

  async follow(cluster: SpawnedCluster, signal: AbortSignal): Promise<void> {
    for (let n = 0; !signal.aborted; n += 1) {
      try {
        const client = createClient({ url: cluster.peer(1 + (n % cluster.peers.length)).runFile.api })
        if (this.listed === 0) {
          await this.#list(client, signal)
        } else {
          for await (const event of client.events({ after: this.#revision, signal })) this.#apply(event)
        }
      } catch (error) {
        if (signal.aborted) return
        this.breaks += 1
        this.#refusals = error instanceof RevisionGoneError ? this.#refusals + 1 : 0
        if (this.#refusals === cluster.peers.length) this.listed = 0
        await new Promise((wake) => setTimeout(wake, PAUSE_MS))
      }
    }
  }

  async #list(client: PinsetClient, signal: AbortSignal): Promise<void> {
    const names = new Map<string, string>()
    let revision = 0
    const onRevision = (at: number): void => {
      revision = at
    }
    for await (const { cid, name } of client.pins({ signal, onRevision })) names.set(cid.toString(), name)
    this.names = names
    this.changes.length = 0
    this.listed = revision
    this.#revision = revision
  }

  #apply(event: ClusterEvent): void {
    this.#refusals = 0
    if (event.kind !== 'pin' && event.kind !== 'unpin') return
    const { cid, name } = event.kind === 'pin' ? event.pin : event
    if (event.kind === 'pin') this.names.set(cid.toString(), name)
    else this.names.delete(cid.toString())
    this.changes.push(`${event.revision} ${cid.toString()} ${name}`)
    this.#revision = event.revision
  }
}
