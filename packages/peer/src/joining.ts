/** A peer gets into its cluster with an invitation, with a list of peers, or by waiting until a member adds it. */
import type { PinsetConsensus } from '@pinset/consensus/internal'
import { advise } from '@pinset/endpoints'
import { isEmpty, joinByList, type JoinInit, type OpenedDirectory, ownListedAddress } from '@pinset/replica/internal'
import type { Transport } from '@pinset/transport'

import { deleteWhenJoined, readInvitation } from './auth/invitation-text.ts'
import type { PeerOptions } from './peer-options.ts'
import { readClusterKey, writeClusterKey } from './repo/keys.ts'

const ASKS_TO_JOIN = 'This peer is not in a cluster yet. It asks the peers in its invitation'
const WAITS_TO_BE_ADDED =
  'This peer is not in a cluster yet. Run `pinset peers add ADDRESS` on a member; `pinset id` shows the address here. ' +
  'If you have started this peer with --peers before, give this option at every start'

interface Joining {
  /** The secret of the cluster. */
  readonly secret: Uint8Array
  /** Where the other members reach this peer. Empty: where it listens. */
  readonly announce: readonly string[]
  /**
   * Says which members this peer asks to add it. Null: it is a member, or it waits.
   *
   * @param onMayCreateCluster - called when the listed peers have no cluster, and this peer may create it.
   */
  findMembers(transport: Transport, onMayCreateCluster: () => void): JoinInit | null
  /** Deletes the invitation once it has been used. */
  cleanUpWhenJoined(consensus: PinsetConsensus): void
}

/** Chooses how this peer joins. An invitation wins over a list. */
export async function planJoining(
  storage: OpenedDirectory['storage'],
  { directory, config, logger, bootstrap }: PeerOptions,
): Promise<Joining> {
  const invitation = await readInvitation(directory)
  const list = isEmpty(storage) && invitation === null ? bootstrap : undefined

  if (list !== undefined) {
    // The operator may have corrected the prepared secret since the last start.
    await writeClusterKey(directory, list.secret)
  } else if (isEmpty(storage)) {
    logger.info(invitation === null ? WAITS_TO_BE_ADDED : ASKS_TO_JOIN)
  }

  const { announce } = config.cluster
  return {
    secret: await readClusterKey(directory),
    announce: announce.length > 0 ? announce : ownListedAddress(bootstrap?.peers ?? [], config.name),
    findMembers(transport, onMayCreateCluster) {
      return list === undefined
        ? invitation
        : joinByList({ transport, storage, logger, advise }, list, onMayCreateCluster)
    },
    cleanUpWhenJoined(consensus) {
      if (invitation !== null) deleteWhenJoined(consensus, directory, logger)
    },
  }
}
