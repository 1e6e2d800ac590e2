/**
 * Tells the IPFS node of this peer which nodes belong to members, and where it reaches them. So it can fetch content
 * from them, and send private content to them. Each member has one node, which counts only as long as the member does.
 */
import type { ExtensionHost } from '@pinset/consensus/internal'
import type { Consensus, IpfsConnector, IpfsSibling, Logger, PeerId, Startable } from '@pinset/interface'
import { Worker } from '@pinset/resources'
import type { Transport } from '@pinset/transport'
import type { Tunnels } from '@pinset/tunnel'

import type { MemberReports, Report } from '../reports/member-reports.ts'
import type { IpfsConnections } from './ipfs-connections.ts'
import type { IpfsWatch } from './ipfs-watch.ts'
import { KUBO_EXTENSION, listKubos } from './kubo-table.ts'

/** Pause between two rounds while nothing changes. */
const SETTLED_INTERVAL_MS = 10_000
/** Pause between two rounds after a failure or a change. */
const SEARCHING_INTERVAL_MS = 1_000

export interface IpfsSiblingsComponents {
  readonly consensus: Pick<Consensus, 'events' | 'peers'> & Pick<ExtensionHost, 'all' | 'logChange'>
  readonly reports: Pick<MemberReports, 'current' | 'get' | 'onReport'>
  readonly connections: Pick<Transport, 'onRouteChange'>
  readonly tunnels: Pick<Tunnels, 'entrance' | 'onClose'>
  readonly ipfs: Pick<IpfsConnector, 'id' | 'setSiblings'>
  readonly watch: Pick<IpfsWatch, 'onCheck' | 'store'>
  readonly ipfsConnections: Pick<IpfsConnections, 'check'>
  readonly logger: Logger
}

/** Passes the nodes in the reports of the other members, and the tunnels to them, to the IPFS node of this peer. */
export function watchSiblings(components: IpfsSiblingsComponents, self: PeerId): Startable {
  const { consensus, reports, connections, tunnels, watch, ipfsConnections, logger } = components
  let instance = watch.store?.instance
  let kubos: readonly string[] | undefined
  let hasChanged = false
  const onChange = (): void => {
    hasChanged = true
    worker.wake()
  }

  const checkKubos = (): void => {
    if (listKubos(consensus) !== kubos) worker.wake()
  }

  const subscribe = (): (() => void)[] => {
    connections.onRouteChange(onChange)
    tunnels.onClose(onChange)
    return [
      consensus.events.on('membership:change', onChange),
      consensus.events.on('entries:apply', checkKubos),
      consensus.events.on('snapshot:install', checkKubos),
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
    kubos = listKubos(consensus)

    try {
      await sendSiblings(components, self, kubos, signal)
    } finally {
      const others = reports.current.filter(({ peerId }) => peerId !== self)
      await ipfsConnections.check(others, signal)
    }
    return pauseMs
  })
  return worker
}

/** Also records the Kubo of this peer in the log. */
async function sendSiblings(
  { consensus, reports, ipfs, tunnels }: IpfsSiblingsComponents,
  self: PeerId,
  kubos: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const own = await ipfs.id({ signal })
  const siblings: IpfsSibling[] = []
  for (const { peerId } of consensus.peers().membership.members) {
    const { node } = reports.get(peerId)
    // Two peers may share a Kubo.
    if (peerId === self || node === null || node.id === own.id) continue
    siblings.push({ ...node, tunnel: await tunnels.entrance(peerId) })
  }

  signal.throwIfAborted()
  await ipfs.setSiblings(siblings, { kubos, signal })

  if (own.servesEverybody === true && !kubos.includes(own.id)) {
    await consensus.logChange(KUBO_EXTENSION, [own.id], { signal })
  }
}

/** The part of a report that concerns the connections between IPFS nodes. */
function summarize({ response, failures }: Report): string {
  return failures > 0 ? '' : JSON.stringify([response?.ipfs, response?.ipfsDisconnected])
}
