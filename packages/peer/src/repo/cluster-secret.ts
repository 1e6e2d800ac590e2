/**
 * The secret of the cluster is in the membership. `cluster.key` is a copy for new peers, and for this peer if it loses its database.
 *
 * `pinset init` writes the first copy, because a new peer has no membership yet. Later, only this module writes the file.
 */
import { type AbortOptions, type Consensus, type Logger, messageOf, type Startable } from '@pinset/interface'
import { generateSecret } from '@pinset/transport'

import type { DataDirectory } from './data-directory.ts'
import { readClusterKey, writeClusterKey } from './keys.ts'

export interface ClusterSecretComponents {
  readonly consensus: Pick<Consensus, 'changeSettings' | 'events' | 'settings' | 'status'>
  readonly directory: DataDirectory
  readonly logger: Logger
}

export class ClusterSecret implements Startable {
  readonly #components: ClusterSecretComponents
  #saved: Promise<void> = Promise.resolve()
  #unsubscribe: () => void = () => {}

  constructor(components: ClusterSecretComponents) {
    this.#components = components
  }

  async start(): Promise<void> {
    this.#unsubscribe = this.#components.consensus.events.on('settings:change', () => void this.save())
    await this.save()
  }

  async stop(): Promise<void> {
    this.#unsubscribe()
    await this.#saved
  }

  async renew(options?: AbortOptions): Promise<{ readonly revision: number }> {
    const change = { kind: 'new-secret', secret: generateSecret() } as const
    const changed = await this.#components.consensus.changeSettings(change, options)
    await this.save()
    return changed
  }

  /** Resolves when `cluster.key` has the newest secret. If it cannot be written, the log says why. */
  save(): Promise<void> {
    this.#saved = this.#saved.then(() => this.#save())
    return this.#saved
  }

  async #save(): Promise<void> {
    const { consensus, directory, logger } = this.#components
    // The log of a new peer begins with older secrets.
    if (consensus.status().relation === 'joining') return
    const [secret] = consensus.settings().secrets
    const saved = await readClusterKey(directory).catch(() => null)
    if (secret === undefined || (saved !== null && Buffer.compare(saved, secret) === 0)) return
    try {
      await writeClusterKey(directory, secret)
      logger.info('The cluster has a new secret. Old invitations do not work any more')
    } catch (error) {
      logger.error('Cannot save the new secret of the cluster, so invitations of this peer will not work', {
        file: directory.clusterKey,
        reason: messageOf(error),
      })
    }
  }
}
