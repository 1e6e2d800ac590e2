/**
 * The secret of the cluster is in the membership. `cluster.key` is a copy for `pinset init --secret`, and for this peer
 * if it loses its database.
 *
 * A new peer has no membership yet, so its copy comes from `pinset init` or from the prepared secret. Later, only this
 * module writes the file.
 */
import {
  type AbortOptions,
  type Consensus,
  type Logger,
  messageOf,
  PREPARED_INVITATION,
  RefusedError,
  type Startable,
} from '@pinset/interface'
import { preparedInvitation, type PreparedSecret } from '@pinset/replica/internal'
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
  readonly #prepared: PreparedSecret | undefined
  #saved: Promise<void> = Promise.resolve()
  #unsubscribe: () => void = () => {}

  /** @param prepared - the secret with which this peer was started, if any. */
  constructor(components: ClusterSecretComponents, prepared?: PreparedSecret) {
    this.#prepared = prepared
    this.#components = components
  }

  async start(): Promise<void> {
    this.#unsubscribe = this.#components.consensus.events.on('settings:change', () => void this.save())
    await this.save()

    const { consensus, logger } = this.#components
    if (this.#prepared !== undefined && consensus.settings().secrets.length > 0 && !this.#accepts(this.#prepared)) {
      logger.warn(
        'The cluster does not accept the prepared secret of this peer, so it could not come back with an empty volume. ' +
          'If this secret is the new one, run `pinset cluster new-secret` here. Otherwise correct it',
      )
    }
  }

  async stop(): Promise<void> {
    this.#unsubscribe()
    await this.#saved
  }

  /**
   * Gives the cluster the prepared secret of this peer, or a random secret if this peer has none.
   *
   * @throws {RefusedError} when the cluster has this secret already, or its last change is not finished.
   */
  async renew(options?: AbortOptions): Promise<{ readonly revision: number }> {
    const { consensus } = this.#components
    const prepared = this.#prepared
    if (prepared !== undefined && this.#accepts(prepared)) {
      throw new RefusedError(
        'nothing was changed: the cluster already has the prepared secret of this peer. Start all peers with a new one, and then run this command again',
      )
    }

    const secret = prepared?.secret ?? generateSecret()
    const changed = await consensus.changeSettings({ kind: 'new-secret', secret }, options)
    await this.save()
    if (prepared === undefined) return changed
    return await consensus.changeSettings({ kind: 'add-invitation', invitation: preparedInvitation(prepared) }, options)
  }

  #accepts(prepared: PreparedSecret): boolean {
    const { ticketHash } = preparedInvitation(prepared)
    const { invitations } = this.#components.consensus.settings()
    return invitations.some(
      (each) => each.name === PREPARED_INVITATION && Buffer.compare(each.ticketHash, ticketHash) === 0,
    )
  }

  /** Resolves when `cluster.key` has the newest secret. If it cannot be written, the log says why. */
  save(): Promise<void> {
    this.#saved = this.#saved.then(() => this.#save())
    return this.#saved
  }

  async #save(): Promise<void> {
    const { consensus, directory, logger } = this.#components
    // The log of a new peer begins with older secrets. So may the state of a damaged database.
    const { relation, haltedReason } = consensus.status()
    if (relation === 'joining' || haltedReason !== null) return

    const [secret] = consensus.settings().secrets
    const saved = await readClusterKey(directory).catch(() => null)
    if (secret === undefined || (saved !== null && Buffer.compare(saved, secret) === 0)) return

    try {
      await writeClusterKey(directory, secret)
      logger.info('The cluster has a new secret. Old invitations do not work any more')
    } catch (error) {
      logger.error('Cannot save the new secret of the cluster. This peer needs the file if it loses its database', {
        file: directory.clusterKey,
        reason: messageOf(error),
      })
    }
  }
}
