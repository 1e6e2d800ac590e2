/**
 * The unattended start: a peer without data asks the listed addresses until it can join their cluster, or may create
 * it.
 */
import { type Advise, type Logger, messageOf, type MultiaddrText, RefusedError } from '@pinset/interface'
import { declareCall, field } from '@pinset/protocol'
import type { Storage } from '@pinset/storage'
import { parseNodeAddress, peerAt, type Transport } from '@pinset/transport'

import { CONSENSUS_METHODS } from '../codec/rpc-codec.ts'
import type { JoinInit } from '../settings.ts'
import { isEmpty } from './found.ts'
import { type ProbeResult, chooseBootstrapStep, toTarget } from './founding-rule.ts'
import { MAX_LISTED_PEERS, parsePeerList } from './peer-list.ts'
import { parsePreparedSecret, type PreparedSecret } from './prepared-secret.ts'

/** The same on all machines and at every start. */
export interface BootstrapOptions {
  /** One address for each machine: a multiaddr, `HOST` or `HOST:PORT`. The default port is 9096. At most 64. */
  readonly peers: readonly string[]
  /** The prepared secret: 64 random hex digits, or a swarm key file. Whoever has it can join the cluster. */
  readonly secret: string
}

export interface Bootstrap extends PreparedSecret {
  readonly peers: readonly MultiaddrText[]
}

interface Components {
  readonly transport: Pick<Transport, 'callAddress' | 'handle' | 'peerId'>
  readonly storage: Pick<Storage, 'identity' | 'rejoin'>
  readonly logger: Logger
  readonly advise: Advise | undefined
}

/** Interval between log messages that say why the peer waits. */
const REMINDER_MS = 60_000
const FIRST_REMINDER_MS = 10_000

/** Multiaddrs, sorted. */
const list = field.list(field.text({ min: 1, max: 1024 }), MAX_LISTED_PEERS)

/** Both sides send their list. Fails if the other peer has ever belonged to a cluster. */
const CONFIRM_EMPTY = declareCall('bootstrap.confirm-empty', list, list, { policy: 'open', timeoutMs: 10_000 })

/**
 * Returns the sorted addresses, and the keys that follow from the prepared secret.
 *
 * @throws {InvalidRequestError} when the list or the secret is malformed.
 */
export function parseBootstrap({ peers, secret }: BootstrapOptions): Bootstrap {
  return { peers: parsePeerList(peers), ...parsePreparedSecret(secret) }
}

/**
 * How an empty peer joins.
 *
 * @param onMayCreateCluster - is called when this peer may create the cluster.
 */
export function joinByList(components: Components, bootstrap: Bootstrap, onMayCreateCluster: () => void): JoinInit {
  const { transport, storage, logger, advise } = components
  transport.handle(CONFIRM_EMPTY, async () => {
    if (!isEmpty(storage)) throw new RefusedError('it has just joined a cluster')
    return bootstrap.peers
  })

  let before: readonly ProbeResult[] = []
  let logged = { text: '', remindAtMs: 0 }
  const discover = async (signal: AbortSignal): Promise<readonly MultiaddrText[]> => {
    const round = await Promise.all(bootstrap.peers.map((address) => ask(address, components, bootstrap, signal)))
    signal.throwIfAborted()

    const step = chooseBootstrapStep(transport.peerId, round, before, advise)
    before = round
    if (step.kind === 'join') return step.addresses
    if (step.kind === 'found') {
      onMayCreateCluster()
      return []
    }

    const text = JSON.stringify(step)
    const isReminder = text === logged.text
    if (!isReminder || performance.now() >= logged.remindAtMs) {
      // Peers that start together always wait for a moment.
      logger[isReminder ? 'warn' : 'info'](step.message, { waitsFor: step.waitsFor })
      logged = { text, remindAtMs: performance.now() + (isReminder ? REMINDER_MS : FIRST_REMINDER_MS) }
    }
    return []
  }

  return { addresses: [], discover, ticket: bootstrap.ticket }
}

async function ask(
  address: MultiaddrText,
  { transport, advise }: Components,
  { peers, secret }: Bootstrap,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const unknown = (problem: string): ProbeResult => ({ kind: 'unknown', address, problem })
  try {
    const peerId =
      parseNodeAddress(address).peerId ?? (await peerAt(address, secret, { signal, ...(advise && { advise }) }))
    const target = toTarget({ address, peerId })
    const { clusterId, self } = await transport.callAddress(target, CONSENSUS_METHODS.identify, null, { signal })
    if (clusterId !== null) return { kind: 'in-cluster', address, peerId }

    const theirs = await transport.callAddress(target, CONFIRM_EMPTY, peers, { signal }).catch(() => null)
    if (theirs === null) {
      return unknown(
        'it does not confirm that it is empty: it runs without a list of peers, or looks for its former cluster',
      )
    }
    if (theirs.join() !== peers.join()) {
      return unknown(`it has another list, ${theirs.join()}; use the same list on all machines`)
    }
    return { kind: 'empty', address, peerId, storageId: self.storageId }
  } catch (error) {
    return unknown(messageOf(error))
  }
}
