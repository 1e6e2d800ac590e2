/**
 * Remembers that this peer is out of its cluster, so that its list of users is old.
 *
 * A peer that was off during its removal hears of it from a member, and its log does not have it. So a marker file
 * keeps this knowledge for the next start. The marker ends when the peer is a member again and has caught up.
 */
import type { ClusterStatus, Consensus, Logger, Startable } from '@pinset/interface'
import { rm } from 'node:fs/promises'

import { type DataDirectory, tryReadFile, writeFileAtomic } from '../repo/data-directory.ts'

const TEXT = 'This peer is out of its cluster, so its API accepts only the token in local.token.\n'

interface RemovalMarkerComponents {
  readonly consensus: Pick<Consensus, 'events' | 'ready' | 'status'>
  readonly directory: Pick<DataDirectory, 'removed'>
  readonly logger: Logger
}

export class RemovalMarker implements Startable {
  readonly #components: RemovalMarkerComponents
  #isRemoved = false
  /** Exists while this peer waits until it has caught up. */
  #returning: AbortController | undefined
  #saved: Promise<void> = Promise.resolve()
  #unsubscribe: () => void = () => {}

  constructor(components: RemovalMarkerComponents) {
    this.#components = components
  }

  get isRemoved(): boolean {
    return this.#isRemoved
  }

  async start(): Promise<void> {
    const { consensus, directory } = this.#components
    this.#isRemoved = (await tryReadFile(directory.removed)) !== undefined
    this.#unsubscribe = consensus.events.on('status:change', (status) => this.#statusChanged(status))
    this.#statusChanged(consensus.status())
  }

  async stop(): Promise<void> {
    this.#unsubscribe()
    this.#returning?.abort()
    await this.#saved
  }

  #statusChanged({ relation, isLeftBehind }: ClusterStatus): void {
    if (relation === 'removed' || isLeftBehind) {
      this.#returning?.abort()
      this.#returning = undefined
      this.#set(true)
    } else if (this.#isRemoved && this.#returning === undefined) {
      this.#returning = new AbortController()
      const { signal } = this.#returning
      // This fails only if the wait is aborted, or if the peer halts or stops.
      this.#components.consensus.ready({ signal }).then(
        () => {
          if (!signal.aborted) this.#set(false)
        },
        () => {},
      )
    }
  }

  #set(isRemoved: boolean): void {
    if (isRemoved === this.#isRemoved) return
    this.#isRemoved = isRemoved

    const { directory, logger } = this.#components
    const path = directory.removed
    this.#saved = this.#saved
      .then(() => (isRemoved ? writeFileAtomic(path, TEXT, 0o600) : rm(path, { force: true })))
      .catch((err: unknown) => logger.warn('A marker file could not be changed; check the disk', { path, err }))
  }
}
