/** Creates a new cluster in an empty database. */
import type { Advise, PeerId } from '@pinset/interface'
import { type KeyValueEnvironment, openStorage, type Storage } from '@pinset/storage'

import { foundCluster } from '../membership/next-membership.ts'
import { preparedInvitation, type PreparedSecret } from './prepared-secret.ts'

/** The first member of a cluster. */
export interface Founder {
  readonly peerId: PeerId
  readonly name: string
  readonly site: string
  /** See `StateMachine.version`. */
  readonly supportedVersion: number
}

/**
 * Lets a stopped peer create a cluster that admits all peers with the prepared secret. Changes nothing if this peer has
 * ever belonged to a cluster.
 *
 * @returns whether the cluster was created.
 */
export async function foundIfEmpty(
  environment: KeyValueEnvironment,
  founder: Founder,
  prepared: PreparedSecret,
  advise?: Advise,
): Promise<boolean> {
  const storage = await openStorage(environment, { advise })
  try {
    if (!isEmpty(storage)) return false
    const member = { ...founder, storageId: storage.identity.storageId, addresses: [] }
    const invitations = [preparedInvitation(prepared)]
    const cluster = foundCluster({ member, secret: prepared.secret, invitations, timeMs: Date.now() })
    await storage.found({ ...cluster, epoch: 1 })
    return true
  } finally {
    await storage.close()
  }
}

/** A peer that has only lost its database is not empty: it knows that a cluster exists. */
export function isEmpty({ identity, rejoin }: Pick<Storage, 'identity' | 'rejoin'>): boolean {
  return identity.clusterId === null && rejoin === null
}
