/** A member introduces itself, with a voucher, to the members that may have missed that it was added. */
import { type Member, NotAdmittedError, type PeerId, type Rpc } from '@pinset/interface'
import { repeat } from '@pinset/resources'

import { CONSENSUS_METHODS, type Introduction } from '../codec/rpc-codec.ts'
import type { RaftRuntime } from '../raft-runtime.ts'
import { isTrusted, voucherText } from './vouchers.ts'

/** Election timeouts between two rounds. */
const PAUSE_ELECTION_TIMEOUTS = 2

/**
 * Introduces this peer whenever a member may not know it.
 *
 * @returns a function that stops this.
 */
export function keepIntroducing(runtime: RaftRuntime, rpc: Pick<Rpc, 'call'>): () => Promise<void> {
  const { clock, driver, logger, peerset, timing } = runtime

  const introduce = async (peer: PeerId, member: Member, signal: AbortSignal): Promise<void> => {
    try {
      const trust = await rpc.call(peer, CONSENSUS_METHODS.trust, member.storageId, { signal })
      // The peer may have been removed meanwhile. Then it must not get a newer voucher.
      if (trust === null || peerset.member(peer) === undefined) return

      const voucher = peerset.vouchers.findLast((each) => isTrusted(each, trust))
      if (voucher !== undefined) await rpc.call(peer, CONSENSUS_METHODS.introduce, { member, voucher }, { signal })
    } catch (err) {
      logger.debug('This peer could not introduce itself to a member', { peer, err })
    }
  }

  return repeat(clock, PAUSE_ELECTION_TIMEOUTS * timing.electionTimeoutMs, async (signal) => {
    const { ownRecord } = peerset
    if (ownRecord === undefined || driver.haltCause !== null) return

    await Promise.all(listMembersToIntroduceTo(runtime).map(({ peerId }) => introduce(peerId, ownRecord, signal)))
  })
}

/**
 * Counts the caller as a member.
 *
 * @throws {NotAdmittedError} when its voucher proves nothing to this peer.
 */
export async function acceptIntroduction(
  { peerset, signer, storage }: RaftRuntime,
  from: PeerId,
  { member, voucher }: Introduction,
): Promise<void> {
  if (member.peerId !== from) throw new NotAdmittedError(`${from} introduces another peer; a peer speaks for itself`)

  const text = voucherText(storage.identity, voucher.index)
  const isValid = isTrusted(voucher, peerset.trust) && (await signer.verify(voucher.signer, text, voucher))
  if (!isValid) throw new NotAdmittedError(`${from} has not proven that it is a member; it needs a new invitation`)

  peerset.introduce(member, voucher.index)
}

/**
 * A member that does not know this peer is connected, but silent. A member that knows only an earlier database of this
 * peer is not silent, so a peer without a leader also tries all voters.
 */
function listMembersToIntroduceTo(runtime: RaftRuntime): readonly Member[] {
  const connections = runtime.connectionReports().get(runtime.peerId) ?? []
  const unconnected = new Set(connections.filter(({ relay }) => relay === null).map(({ peerId }) => peerId))
  const raft = runtime.status()
  const isSilent = (peer: PeerId): boolean => !runtime.progress.of(peer, raft).reachable

  return runtime.peerset.members
    .filter(({ peerId }) => peerId !== runtime.peerId && !unconnected.has(peerId))
    .filter(({ peerId, suffrage }) => isSilent(peerId) || (runtime.leader === null && suffrage === 'voter'))
}
