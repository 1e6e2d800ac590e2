/**
 * Before a peer is removed: walks through the pins that are still allocated to it, and waits for verified copies on
 * other peers.
 */
import { pinsetPages } from '@pinset/consensus/internal'
import type { Consensus, PeerId, Pin, PinRecord } from '@pinset/interface'
import {
  askStatus,
  beginRelease,
  MAX_CIDS_PER_REQUEST,
  UNFINISHED,
  UnfinishedPins,
  verifyCopies,
  type VerifyCopiesComponents,
} from '@pinset/members'
import { cidKey, FETCHING_STATUSES, hasCopy, isAllocatedTo } from '@pinset/model'
import type { CID } from 'multiformats/cid'

/** The caller reports progress, and repeats its request to the leader, at least this often. */
const SLICE_MS = 10_000

type RemovalCheckComponents = VerifyCopiesComponents & { readonly consensus: Pick<Consensus, 'state'> }

export class RemovalCheck {
  readonly #components: RemovalCheckComponents
  readonly #peerId: PeerId
  readonly #isDead: boolean
  readonly #release = beginRelease()
  /** All pins up to this CID are safe in the present round. */
  #after: CID | undefined
  /** Earlier rounds have covered the pins up to this revision. */
  #coveredRevision = 0
  #roundRevision = 0
  /** Pins may have changed while the present round waited for copies. The first round always reads them. */
  #hasWaited = true

  /** @param isDead - nobody can copy from this peer, so wait only for the check of one existing copy. */
  constructor(components: RemovalCheckComponents, peerId: PeerId, { isDead }: { readonly isDead: boolean }) {
    this.#components = components
    this.#peerId = peerId
    this.#isDead = isDead
  }

  /**
   * Continues the walk. After a walk that had to wait, it looks at the pins that have changed in the meantime.
   *
   * @returns `safe` when all pins are safe. Otherwise, the number of pins that lack copies on the present page; with 0,
   *   the peers are checking their copies.
   */
  async advance(signal: AbortSignal | undefined): Promise<number | 'safe'> {
    const untilMs = performance.now() + SLICE_MS
    const first = this.#after
    const lacking = new UnfinishedPins((after) =>
      this.#components.rpc
        .call(this.#peerId, UNFINISHED, { statuses: FETCHING_STATUSES, after: after ?? first ?? null }, { signal })
        .catch(() => []),
    )

    const range = { after: first, pagePins: MAX_CIDS_PER_REQUEST, signal }
    for await (const { revision, records } of pinsetPages(this.#components.consensus, range)) {
      if (this.#after === undefined) this.#roundRevision = revision
      const last = (records.at(-1) as PinRecord).pin.cid
      const pins = records.flatMap(({ pin, modifiedIndex }) =>
        modifiedIndex > this.#coveredRevision && isAllocatedTo(pin, this.#peerId) ? pin : [],
      )
      const stored = this.#isDead ? pins : await this.#selectStored(pins, await lacking.upTo(last), signal)

      const dependencies = stored.map((pin) => ({ pin, release: this.#release, needsOneCopy: this.#isDead }))
      const verdicts = await verifyCopies(this.#components, dependencies, { without: this.#peerId, signal })
      const waiting = verdicts.filter(({ kind }) => kind === 'checking' || (kind === 'lacking' && !this.#isDead))
      if (waiting.length > 0) {
        this.#hasWaited = true
        return waiting.filter(({ kind }) => kind === 'lacking').length
      }

      this.#after = last
      if (performance.now() > untilMs) return 0
    }

    this.#coveredRevision = this.#roundRevision
    this.#after = undefined
    // A round through a large pinset always takes several calls. This alone must not cause the next round.
    if (first === undefined || !this.#hasWaited) return 'safe'

    this.#hasWaited = false
    return await this.advance(signal)
  }

  /**
   * The pins of which the peer has a complete or damaged copy.
   *
   * @param unfinished - if its IPFS node does not work, complete pins have the status `pin_error` too. So only this
   *   list tells what it lacks.
   */
  async #selectStored(pins: readonly Pin[], unfinished: readonly CID[], signal?: AbortSignal): Promise<readonly Pin[]> {
    const keys = new Set(unfinished.map(cidKey))
    const cids = pins.flatMap(({ cid }) => (keys.has(cidKey(cid)) ? cid : []))
    const { results: infos } = await askStatus(this.#components.rpc, this.#peerId, cids, { signal })

    const isLacking = infos.map((info) => !hasCopy(info) && info.keepsCopy !== true && info.copy?.state !== 'damaged')
    const lacking = new Set(cids.filter((_, at) => isLacking[at]).map(cidKey))
    return pins.filter(({ cid }) => !lacking.has(cidKey(cid)))
  }
}
