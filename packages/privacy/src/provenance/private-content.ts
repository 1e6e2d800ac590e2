/** Asks the members where blocks came from. Only their IPFS nodes know the blocks inside of pins and uploads. */
import {
  type AbortOptions,
  type Consensus,
  type DagStat,
  MAX_CIDS_ASKED,
  type PeerId,
  type Pin,
  type Provenance,
  PROVENANCES,
  type Rpc,
} from '@pinset/interface'
import { askStat, type MemberReports, QuickPoll } from '@pinset/members'
import { absenceText, bothVersionsOf, splitList, visibilityOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'
import { raceSignal } from 'race-signal'

export interface PrivateContentComponents {
  readonly consensus: Pick<Consensus, 'find' | 'isDiverged' | 'status'>
  readonly reports: Pick<MemberReports, 'get'>
  readonly rpc: Pick<Rpc, 'call'>
}

/** What the members that respond know about one block. */
export interface ProvenanceResult {
  /** The strongest value of any built-in node. */
  readonly provenance: Provenance
  /** A built-in node has its bytes. */
  readonly isStored: boolean
  readonly isOnKubo: boolean
  /** All members that were asked have responded. */
  readonly isCertain: boolean
}

interface AskOptions extends AbortOptions {
  /** A Kubo knows no provenance, and needs a request for each CID. So only `ProvenanceResult.isOnKubo` needs this. */
  readonly asksKubos?: boolean
}

/** A member that needs longer counts as off, until its call has ended. */
const RESPONSE_MS = 3_000
const CALL_MS = { reachable: 15_000, unreachable: 500 }

export class PrivateContent {
  /** False with a Kubo, which gives every block to everybody. */
  readonly isKeptHere: boolean
  readonly #components: PrivateContentComponents
  readonly #poll = new QuickPoll(RESPONSE_MS)
  readonly #oneAtATime = pLimit(1)
  /** The last batch, while it waits. */
  #batch: { readonly cids: CID[]; readonly findings: Promise<readonly ProvenanceResult[]> } | undefined

  constructor(components: PrivateContentComponents, { isKeptHere }: Pick<PrivateContent, 'isKeptHere'>) {
    this.#components = components
    this.isKeptHere = isKeptHere
  }

  /** Whether any member has a Kubo, by the last reports. */
  get hasKubo(): boolean {
    return !this.isKeptHere || this.#components.consensus.status().members.some(({ peerId }) => this.#isKubo(peerId))
  }

  /**
   * Returns one finding for each CID, in order. Calls that wait at the same time share their requests. Throws only when
   * the signal is aborted.
   */
  async ask(cids: readonly CID[], { asksKubos = false, signal }: AskOptions): Promise<readonly ProvenanceResult[]> {
    const findings: ProvenanceResult[] = []
    for (const page of splitList(cids, MAX_CIDS_ASKED)) {
      const asking = asksKubos ? this.#askMembers(page, { asksKubos }) : this.#joinBatch(page)
      findings.push(...(await raceSignal(asking, signal)))
    }
    return findings
  }

  /**
   * For each CID, its pin in either CID version. A public pin comes first, and then a private pin.
   *
   * @returns undefined if this peer is out of its cluster, or if its different state may lack private pins.
   * @throws the errors of a linearizable `Consensus.find`.
   */
  async findPins(cids: readonly CID[], { signal }: AbortOptions): Promise<readonly (Pin | undefined)[] | undefined> {
    const { consensus } = this.#components
    if (consensus.isDiverged() || absenceText(consensus.status(), undefined) !== null) return undefined

    const versions = cids.map(bothVersionsOf)
    const records = [...(await consensus.find(versions.flat(), { consistency: 'linearizable', signal })).records]
    return versions.map(({ length }) => {
      const pins = records.splice(0, length).flatMap((record) => record?.pin ?? [])
      return pins.find((pin) => visibilityOf(pin) === 'public') ?? pins.find((pin) => pin.visibility) ?? pins[0]
    })
  }

  /**
   * For each CID, whether outsiders may learn it: it has no private pin, and no member that responds knows it as
   * private. Throws the errors of `findPins`.
   */
  async mayLeave(cids: readonly CID[], { signal }: AbortOptions = {}): Promise<readonly boolean[]> {
    const findings = await this.ask(cids, { signal })
    // The pins come last, because a pin may become private while a member is slow.
    const pins = await this.findPins(cids, { signal })

    return findings.map(({ provenance }, at) => {
      const pin = pins?.[at]
      if (pins === undefined || pin?.visibility === 'private') return false
      if (pin !== undefined && visibilityOf(pin) === 'public') return true
      return provenance !== 'uploaded' && provenance !== 'untraced'
    })
  }

  async #joinBatch(page: readonly CID[]): Promise<readonly ProvenanceResult[]> {
    if (this.#batch === undefined || this.#batch.cids.length + page.length > MAX_CIDS_ASKED) {
      const cids: CID[] = []
      const findings = this.#oneAtATime(() => {
        if (this.#batch?.cids === cids) this.#batch = undefined
        return this.#askMembers(cids, {})
      })
      this.#batch = { cids, findings }
    }

    const end = this.#batch.cids.push(...page)
    return (await this.#batch.findings).slice(end - page.length, end)
  }

  async #askMembers(cids: readonly CID[], { asksKubos = false }: AskOptions): Promise<readonly ProvenanceResult[]> {
    const { consensus, rpc } = this.#components
    const { members, peerId: self } = consensus.status()
    const peerIds = members.flatMap(({ peerId }) => (asksKubos || !this.#isKubo(peerId) ? peerId : []))

    const responses = await this.#poll.ask(peerIds, async (peerId) => {
      // Just after a start, a running member may not count as reachable yet.
      const isReachable = peerId === self || members.some((each) => each.peerId === peerId && each.reachable)
      const timeoutMs = isReachable ? CALL_MS.reachable : CALL_MS.unreachable
      const { results, error } = await askStat(rpc, peerId, cids, { needs: 'provenance', timeoutMs })
      return error === undefined ? results : null
    })

    const lists = [...responses.values()]
    const isCertain = lists.length === peerIds.length
    return cids.map((_, at) => ({ ...combine(lists.flatMap((list) => list[at] ?? [])), isCertain }))
  }

  #isKubo(peerId: PeerId): boolean {
    return this.#components.reports.get(peerId).node?.servesEverybody === true
  }
}

function combine(stats: readonly DagStat[]): Omit<ProvenanceResult, 'isCertain'> {
  const holders = stats.filter(({ has }) => has !== 'nothing')
  return {
    provenance: PROVENANCES.find((each) => stats.some(({ provenance }) => provenance === each)) ?? 'unknown',
    isStored: holders.some(({ provenance }) => provenance !== undefined),
    isOnKubo: holders.some(({ provenance }) => provenance === undefined),
  }
}
