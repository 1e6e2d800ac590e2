/**
 * Remembers which pins each member that may be away had verified when it was last seen. People want to know this;
 * nothing may rely on it.
 *
 * One entry for each member covers the whole pinset: the member had all of its pins at a revision, except for a few. A
 * pin that has changed since then does not count, because it may have had other peers or another mode.
 */
import type { AwayPeer, Consensus, Member, PinRecord, Startable } from '@pinset/interface'
import { cidText, isAllocatedTo } from '@pinset/model'
import { Worker } from '@pinset/resources'
import { StateFile, type StateFileComponents } from '@pinset/storage'
import * as z from 'zod'

import type { MemberReports, Report } from './member-reports.ts'

const WRITE_PAUSE_MS = 2_000

const verified = z.object({
  /** The database and the IPFS node of the member. Others do not have these copies. */
  storageId: z.string(),
  node: z.string(),
  /** A recovery of the cluster uses revisions again. */
  epoch: z.int(),
  revision: z.int(),
  lacking: z.array(z.string()),
  /** In Unix milliseconds. */
  seenMs: z.int(),
})

export interface AwayCopiesComponents extends StateFileComponents {
  readonly consensus: Pick<Consensus, 'peers' | 'status'>
  readonly reports: Pick<MemberReports, 'onReport'>
}

/** Tells which copies an absent member had when it was last seen. A file keeps this across restarts. */
export class AwayCopies implements Startable {
  readonly #components: AwayCopiesComponents
  readonly #file: StateFile
  readonly #writer: Worker
  #byMember: Record<string, z.infer<typeof verified>> = {}
  #isUnsaved = false

  constructor(components: AwayCopiesComponents) {
    this.#components = components
    this.#file = new StateFile(components, 'away-copies.json')

    const { reports, logger } = components
    const subscribe = (): (() => void)[] => [reports.onReport((member, report) => this.#note(member, report))]
    this.#writer = new Worker({ task: 'write the copies of absent members', logger, subscribe }, async () => {
      if (this.#isUnsaved) await this.#save()
      return WRITE_PAUSE_MS
    })
  }

  async start(): Promise<void> {
    this.#byMember = (await this.#file.read((json) => z.record(z.string(), verified).parse(json))) ?? {}
    await this.#writer.start()
  }

  async stop(): Promise<void> {
    await this.#writer.stop()
    if (this.#isUnsaved || Object.keys(this.#byMember).length > 0) await this.#save()
  }

  /**
   * Reads only memory.
   *
   * @param revision - of the records. Older records may lack a change after which the member has removed its copy.
   * @returns a function that tells for the record of a pin whether the member had a copy.
   */
  describe({ peerId, name: peerName, storageId }: Member, revision: number): (record: PinRecord) => AwayPeer {
    const last = this.#byMember[peerId]
    const withoutCopy = { peerId, peerName, ipfsPeerId: '' }
    const isValid = last?.storageId === storageId && last.epoch === this.#components.consensus.status().epoch
    if (!isValid || last.revision > revision) return () => withoutCopy

    const withCopy = { peerId, peerName, ipfsPeerId: last.node, seenWithCopyMs: last.seenMs }
    const lacking = new Set(last.lacking)
    return ({ pin, modifiedIndex }) => {
      const wasWanted = modifiedIndex <= last.revision && isAllocatedTo(pin, peerId)
      return wasWanted && !(lacking.size > 0 && lacking.has(cidText(pin.cid))) ? withCopy : withoutCopy
    }
  }

  #note({ peerId, storageId }: Member, { response, failures }: Report): void {
    const last = this.#byMember[peerId]
    // The time alone is written only when the member goes, so that an idle disk can sleep.
    if (failures === 1 && last !== undefined) this.#isUnsaved = true
    if (failures > 0 || !response?.ipfs) return

    const { ipfs, revision, pins } = response
    if (response.hasOtherPins) {
      const { epoch } = this.#components.consensus.status()
      const lacking = response.lackingPins.map(cidText)
      this.#byMember[peerId] = { storageId, node: ipfs.id, epoch, revision, lacking, seenMs: Date.now() }
      this.#isUnsaved ||= revision !== last?.revision || lacking.join() !== last.lacking.join()
    } else if (last !== undefined && (ipfs.id !== last.node || (pins.damaged ?? 0) + (pins.missing ?? 0) > 0)) {
      // The member has lost copies, and has not said which.
      delete this.#byMember[peerId]
      this.#isUnsaved = true
    }
  }

  async #save(): Promise<void> {
    const { members } = this.#components.consensus.peers().membership
    const entries = Object.entries(this.#byMember).filter(([id]) => members.some(({ peerId }) => peerId === id))
    this.#isUnsaved = false
    await this.#file.write(Object.fromEntries(entries))
  }
}
