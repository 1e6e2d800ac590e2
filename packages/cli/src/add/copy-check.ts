/**
 * A peer builds its copy from the blocks that it stores already, and these may have rotted. So `pinset add` counts a
 * copy only after its peer has hashed the blocks of the files that the command has read.
 */
import { type GlobalPinInfo, MAX_CIDS_ASKED, messageOf, NEVER_CHECKED_MS, type PeerId } from '@pinset/interface'
import { countCopies, nameOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { CommandError, EXIT } from '../command-error.ts'
import type { Context } from '../context.ts'
import { commandText } from '../output/format.ts'

/** The peers may find one damaged block after the other. */
const MAX_RESENDS = 5
/** The status shows the damage for a moment after its repair. */
const RESEND_PAUSE_MS = 2000

/** The files of an upload that has ended. */
export interface Originals {
  /** The blocks of the files that were read, whether they were sent or not. */
  readonly listBlocks: () => AsyncIterable<CID> | Iterable<CID>
  /** Sends the blocks that the peers lack now, and pins nothing. Undefined if the upload has sent all blocks. */
  readonly resend?: () => Promise<void>
}

/** Checks and repairs the copies of one upload. */
export class CopyCheck {
  readonly #context: Context
  readonly #originals: Originals
  /** These peers have all blocks, so their check counts for each root of the upload. */
  readonly #checked = new Set<PeerId>()
  /** For the other peers: the root of their last check. A Kubo records damage only for that root. */
  readonly #checkedRoots = new Map<PeerId, CID>()
  readonly #failures = new Map<PeerId, string>()
  #resends = 0
  #nextResendMs = performance.now() + RESEND_PAUSE_MS

  constructor(context: Context, originals: Originals) {
    this.#context = context
    this.#originals = originals
  }

  /**
   * Lets the peers with a copy hash the blocks. Afterwards, their status shows any damage until it is repaired.
   *
   * @returns true if all copies in this status were checked before it was read.
   * @throws {CommandError} when a peer has failed its check, and still reports a copy.
   */
  async confirm(info: GlobalPinInfo, signal: AbortSignal): Promise<boolean> {
    const unchecked = this.#listOldCopies(info).filter(
      (peerId) => !this.#checked.has(peerId) && !info.cid.equals(this.#checkedRoots.get(peerId)),
    )
    const details = unchecked.flatMap((peerId) => this.#failures.get(peerId) ?? [])
    if (details.length > 0) {
      const verify = commandText('verify --content', undefined, info.cid.toString())
      throw new CommandError(
        `the content was added, but a peer could not check its copy; keep your own files until ${verify} succeeds`,
        { details, exitCode: EXIT.timedOut },
      )
    }

    await Promise.all(unchecked.map((peerId) => this.#checkOn(peerId, info, signal)))
    return unchecked.length === 0
  }

  /**
   * Sends blocks again if a copy is damaged, and no peer has a complete one.
   *
   * @returns whether it has done so.
   */
  async repair(info: GlobalPinInfo, signal: AbortSignal): Promise<boolean> {
    const { resend } = this.#originals
    const isLost = !countCopies(info).isReachable && info.peers.some(({ copy }) => copy?.state === 'damaged')
    const isDue = this.#resends < MAX_RESENDS && performance.now() >= this.#nextResendMs
    if (resend === undefined || !isLost || !isDue) return false

    await resend()
    await this.#context.client.retry([info.cid], { signal })
    this.#resends += 1
    this.#nextResendMs = performance.now() + RESEND_PAUSE_MS
    return true
  }

  /** The peers whose copy may have blocks from before this command. A first upload has none, unless it is sharded. */
  #listOldCopies({ peers, shards }: GlobalPinInfo): readonly PeerId[] {
    if (shards !== undefined) return shards.holders.flatMap(({ peerId, complete }) => (complete > 0 ? peerId : []))

    const isFresh = (checkedMs = NEVER_CHECKED_MS): boolean =>
      checkedMs > this.#context.startMs && checkedMs <= Date.now()
    return peers.flatMap(({ peerId, status, copy }) => (status === 'pinned' && !isFresh(copy?.checkedMs) ? peerId : []))
  }

  async #checkOn(peer: PeerId, { cid: pin, peers }: GlobalPinInfo, signal: AbortSignal): Promise<void> {
    const context = this.#context
    const page: CID[] = []
    let lacking = 0
    const checkPage = async (): Promise<void> => {
      context.progress.show('checking the blocks that the peers had already')
      const areSound = await context.client.has(page.splice(0), {
        checkedWithinMs: context.elapsedMs,
        peer,
        pin,
        signal,
      })
      lacking += areSound.filter((isSound) => !isSound).length
    }

    try {
      for await (const cid of this.#originals.listBlocks()) {
        page.push(cid)
        if (page.length === MAX_CIDS_ASKED) await checkPage()
      }
      if (page.length > 0) await checkPage()

      if (lacking === 0) this.#checked.add(peer)
      else this.#checkedRoots.set(peer, pin)
    } catch (error) {
      signal.throwIfAborted()
      // The peer may have stopped, and the other copies may be enough.
      const known = peers.find(({ peerId }) => peerId === peer)
      this.#failures.set(peer, `${known === undefined ? peer : nameOf(known)}: ${messageOf(error)}`)
    }
  }
}
