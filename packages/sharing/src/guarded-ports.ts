/**
 * The ports and the workers of features, behind their guards. So a feature needs no code for the hold, or for log
 * entries that a crash has left unapplied. `docs/decisions/features.md` explains the guards.
 */
import type { ExtensionHost } from '@pinset/consensus/internal'
import type { Cluster, Consensus, Logger, Startable, UnappliedEntries } from '@pinset/interface'
import { checkNotOnHold } from '@pinset/model'
import { Worker } from '@pinset/resources'

import type { FeatureConsensus, GrantingExtension, PeerParts } from './feature.ts'
import { withoutRevocableRows } from './grants.ts'
import { untilUsed } from './until-used.ts'

/** The parts of a peer without guards. No feature gets them. */
export interface UnguardedParts extends Omit<PeerParts, 'cluster' | 'consensus' | 'despiteHold' | 'served'> {
  readonly consensus: Consensus & ExtensionHost
  readonly cluster: Cluster
  readonly unapplied: UnappliedEntries
}

const READS = [
  'find',
  'followChanges',
  'isOnHold',
  'leader',
  'ready',
  'state',
  'status',
  'time',
  'waitForSync',
] as const
const WRITES = ['logChange', 'logQuota', 'logUnpins'] as const

/** Returns the ports for features. A write reaches a feature only if it is listed here. */
export function guardParts(
  parts: UnguardedParts,
  served: PeerParts['served'],
  granting: readonly GrantingExtension[],
): PeerParts {
  const { cluster, consensus, gate, ipfs, unapplied } = parts
  const { peerId, rpc, tracker, reports, privateContent, logger } = parts

  const reads = {
    ...forward(consensus, READS),
    ...withoutRevocableRows(consensus, unapplied, granting),
    events: consensus.events,
  }
  const guarded: FeatureConsensus = { ...reads, ...guard(consensus, WRITES, consensus) }
  const unguarded: FeatureConsensus = { ...reads, ...forward(consensus, WRITES) }

  return {
    consensus: guarded,
    despiteHold: ({ scope }) => (scope === 'admin' ? unguarded : guarded),
    cluster: {
      ...forward(cluster, ['denylist', 'id', 'retry']),
      ...guard(cluster, ['addVersion', 'changeRequest', 'unpin'], consensus),
      ...guardStreams(cluster, ['createImportStream', 'pinMany'], consensus),
      content: cluster.content,
    },
    ipfs: { ...forward(ipfs, ['resolveName']), ...guard(ipfs, ['publishRecord'], consensus) },
    gate: guard(gate, ['admit'], consensus),
    peerId,
    rpc,
    tracker,
    reports,
    privateContent,
    served,
    logger,
  }
}

interface StarterComponents {
  readonly consensus: Pick<Consensus, 'events' | 'isOnHold' | 'status'>
  readonly logger: Logger
}

/** Returns one part that starts these workers once the cluster is not on hold, and stops them in reverse order. */
export function startAfterHold({ consensus, logger }: StarterComponents, workers: readonly Startable[]): Startable {
  // A peer without entries may still join a cluster that is on hold. Later, no hold can begin while the peer runs.
  const mayStart = (): boolean => !consensus.isOnHold() && consensus.status().appliedIndex > 0

  const starter = new Worker({ task: 'start the features', logger, logLevel: 'warn' }, async (signal) => {
    await untilUsed(consensus, mayStart, signal)
    for (const worker of workers) await worker.start()
    return Infinity
  })

  return {
    start: () => starter.start(),
    async stop() {
      await starter.stop()
      for (const worker of workers.toReversed()) await worker.stop()
    },
  }
}

type Method<Result> = (...args: never[]) => Result
type Hold = Pick<Consensus, 'isOnHold'>

function forward<Name extends string, Part extends Record<Name, Method<unknown>>>(
  part: Part,
  names: readonly Name[],
): Pick<Part, Name> {
  return createPort<Name, Part>(names, (name, args) => part[name](...args))
}

/** The methods of the result reject with `OnHoldError` during a hold. */
function guard<Name extends string, Part extends Record<Name, Method<Promise<unknown>>>>(
  part: Part,
  names: readonly Name[],
  hold: Hold,
): Pick<Part, Name> {
  return createPort<Name, Part>(names, async (name, args) => {
    checkNotOnHold(hold)
    return await part[name](...args)
  })
}

/** As `guard`, for methods that return a stream. */
function guardStreams<Name extends string, Part extends Record<Name, Method<AsyncIterable<unknown>>>>(
  part: Part,
  names: readonly Name[],
  hold: Hold,
): Pick<Part, Name> {
  return createPort<Name, Part>(names, async function* (name, args) {
    checkNotOnHold(hold)
    yield* part[name](...args)
  })
}

function createPort<Name extends string, Part extends Record<Name, unknown>>(
  names: readonly Name[],
  call: (name: Name, args: never[]) => unknown,
): Pick<Part, Name> {
  const port: Record<string, unknown> = {}
  for (const name of names) port[name] = (...args: never[]) => call(name, args)
  return port as Pick<Part, Name>
}
