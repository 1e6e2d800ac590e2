/**
 * Tells the IPFS node of this peer which nodes belong to members, and where it reaches them. So it can fetch content
 * from them, and send private content to them. Each member has one node, which counts only as long as the member does.
 */
import type { Consensus, IpfsConnector, IpfsSibling, Logger, PeerId, Startable } from '@pinset/interface'
import { Worker } from '@pinset/resources'
import { StateFile, type StateFileComponents } from '@pinset/storage'
import type { Transport, Tunnels } from '@pinset/transport'
import * as z from 'zod'

import type { MemberReports, Report } from '../members/member-reports.ts'
import type { IpfsConnections } from './ipfs-connections.ts'
import type { IpfsWatch } from './ipfs-watch.ts'

/** Pause between two rounds while nothing changes. */
const SETTLED_INTERVAL_MS = 10_000
/** Pause between two rounds after a failure or a change. */
const SEARCHING_INTERVAL_MS = 1_000

export interface IpfsSiblingsComponents {
  readonly consensus: Pick<Consensus, 'events' | 'peers'>
  readonly reports: Pick<MemberReports, 'current' | 'get' | 'onReport'>
  readonly connections: Pick<Transport, 'onRouteChange'>
  readonly tunnels: Pick<Tunnels, 'entrance' | 'onClose'>
  readonly ipfs: Pick<IpfsConnector, 'id' | 'setSiblings'>
  readonly watch: Pick<IpfsWatch, 'onCheck' | 'store'>
  readonly ipfsConnections: Pick<IpfsConnections, 'check'>
  /** For `kubos.json`. Only a peer with the built-in node needs it. */
  readonly environment?: StateFileComponents['environment'] | undefined
  readonly logger: Logger
}

/** Passes the nodes in the reports of the other members, and the tunnels to them, to the IPFS node of this peer. */
export function watchSiblings(components: IpfsSiblingsComponents, self: PeerId): Startable {
  const { consensus, reports, connections, tunnels, watch, ipfsConnections, logger } = components
  let instance = watch.store?.instance
  const kubos = new KnownKubos(components)
  let hasChanged = false
  const onChange = (): void => {
    hasChanged = true
    worker.wake()
  }

  const subscribe = (): (() => void)[] => {
    connections.onRouteChange(onChange)
    tunnels.onClose(onChange)
    return [
      consensus.events.on('membership:change', onChange),
      reports.onReport((_, report, before) => summarize(report) !== summarize(before) && onChange()),
      // A node that has restarted has forgotten everything.
      watch.onCheck(() => {
        if (watch.store?.instance !== instance) onChange()
        instance = watch.store?.instance
      }),
    ]
  }

  const task = 'tell the IPFS node the nodes of the other members'
  const worker = new Worker({ task, logger, subscribe, retryMs: SEARCHING_INTERVAL_MS }, async (signal) => {
    // After a change, the node may not have noticed yet that an old connection has ended.
    const pauseMs = hasChanged ? SEARCHING_INTERVAL_MS : SETTLED_INTERVAL_MS
    hasChanged = false

    try {
      await sendSiblings(components, self, await kubos.update(), signal)
    } finally {
      const others = reports.current.filter(({ peerId }) => peerId !== self)
      await ipfsConnections.check(others, signal)
    }
    return pauseMs
  })
  return worker
}

async function sendSiblings(
  { consensus, reports, ipfs, tunnels }: IpfsSiblingsComponents,
  self: PeerId,
  kubos: KuboIds,
  signal: AbortSignal,
): Promise<void> {
  const own = await ipfs.id({ signal })
  const siblings: IpfsSibling[] = []
  for (const { peerId } of consensus.peers().membership.members) {
    const id = kubos.members[peerId]
    const node = reports.get(peerId).node ?? (id === undefined ? null : { id, addresses: [] })
    // Two peers may share a Kubo.
    if (peerId === self || node === null || node.id === own.id) continue
    siblings.push({ ...node, tunnel: await tunnels.entrance(peerId) })
  }

  signal.throwIfAborted()
  await ipfs.setSiblings(siblings, { formerKubos: kubos.former, signal })
}

/** The part of a report that concerns the connections between IPFS nodes. */
function summarize({ response, failures }: Report): string {
  return failures > 0 ? '' : JSON.stringify([response?.ipfs, response?.ipfsDisconnected])
}

const KUBO_IDS = z.object({ members: z.record(z.string(), z.string()), former: z.array(z.string()) })
type KuboIds = z.output<typeof KUBO_IDS>
const MAX_FORMER_KUBOS = 1024

/** A Kubo may run while its peer is off or removed. It must not pass for an outsider, because it has uploads. */
class KnownKubos {
  readonly #components: IpfsSiblingsComponents
  readonly #file: StateFile | undefined
  #ids: KuboIds | undefined

  constructor(components: IpfsSiblingsComponents) {
    const { environment, logger } = components
    this.#components = components
    this.#file = environment && new StateFile({ environment, logger }, 'kubos.json')
  }

  /** Writes the file only after a change. */
  async update(): Promise<KuboIds> {
    const { consensus, reports } = this.#components
    const before = this.#ids ?? (await this.#file?.read((json) => KUBO_IDS.parse(json))) ?? { members: {}, former: [] }

    const members: Record<string, string> = {}
    for (const { peerId } of consensus.peers().membership.members) {
      const { node } = reports.get(peerId)
      const id = node === null ? before.members[peerId] : node.servesEverybody && node.id
      if (id) members[peerId] = id
    }

    const known = new Set([...before.former, ...Object.values(before.members)])
    const former = [...known].filter((id) => !Object.values(members).includes(id)).slice(-MAX_FORMER_KUBOS)

    const ids = { members, former }
    this.#ids = ids
    if (JSON.stringify(ids) !== JSON.stringify(before)) await this.#file?.write(ids)
    return ids
  }
}
