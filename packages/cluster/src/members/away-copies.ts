/**
 * Remembers which pins each member that may be away had verified when it was last seen. People want to know this; nothing may rely on it.
 *
 * One entry for each member covers the whole pinset: the member had all of its pins at a revision, except for a few. A pin that has changed since
 * then does not count, because it may have had other peers or another mode.
 */
import { Worker } from '@pinset/dag'
import type { AwayPeer, Consensus, Logger, Member, PinRecord, Startable } from '@pinset/interface'
import { cidText, isAllocatedTo } from '@pinset/model'
import type { KeyValueEnvironment } from '@pinset/storage'
import * as z from 'zod'

import type { MemberReports, Report } from './member-reports.ts'

const FILE = 'away-copies.json'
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

export interface AwayCopiesComponents {
  readonly consensus: Pick<Consensus, 'peers' | 'status'>
  readonly reports: Pick<MemberReports, 'onReport'>
  readonly environment: Pick<KeyValueEnvironment, 'readFile' | 'writeFile'>
  readonly logger: Logger
}

export class AwayCopies implements Startable {
  readonly #components: AwayCopiesComponents
  readonly #writer: Worker
  #byMember: Record<string, z.infer<typeof verified>> = {}
  #isUnsaved = false
  #end = (): void => {}

  constructor(components: AwayCopiesComponents) {
    this.#components = components
    this.#writer = new Worker({ task: `write ${FILE}`, logger: components.logger }, async () => {
      if (this.#isUnsaved) await this.#save()
      return WRITE_PAUSE_MS
    })
  }

  async start(): Promise<void> {
    const { environment, logger, reports } = this.#components
    try {
      const content = await environment.readFile(FILE)
      if (content) this.#byMember = z.record(z.string(), verified).parse(JSON.parse(new TextDecoder().decode(content)))
    } catch (err) {
      logger.debug('The file with the copies of absent members cannot be read', { err })
    }
    this.#end = reports.onReport((member, report) => this.#note(member, report))
    await this.#writer.start()
  }

  async stop(): Promise<void> {
    this.#end()
    await this.#writer.stop()
    if (this.#isUnsaved || Object.keys(this.#byMember).length > 0) await this.#save().catch(() => {})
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
    const { consensus, environment } = this.#components
    const members = new Set<string>(consensus.peers().membership.members.map(({ peerId }) => peerId))
    const entries = Object.entries(this.#byMember).filter(([peerId]) => members.has(peerId))
    this.#isUnsaved = false
    await environment.writeFile(FILE, new TextEncoder().encode(JSON.stringify(Object.fromEntries(entries))))
  }
}
