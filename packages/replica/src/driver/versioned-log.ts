import type { RaftLogStore } from '@pinset/raft'

import { versionOfEntry } from '../codec/entry-codec.ts'
import type { ReplicaComponents } from '../ports.ts'

/** The log of the storage. It keeps older releases out before it stores an entry that they cannot read. */
export function createVersionedLog({ storage, machine, requireVersion }: ReplicaComponents): RaftLogStore {
  const { log, state } = storage
  if (requireVersion === undefined || Math.max(1, state.meta.operationVersion) === (machine.version ?? 1)) return log

  return {
    boot: log.boot,
    read: (from, to, maxBytes) => log.read(from, to, maxBytes),
    async write(ops) {
      const versions = new Set(ops.flatMap(({ entries = [] }) => entries.map(versionOfEntry)))
      await requireVersion(Math.max(1, ...versions))
      await log.write(ops)
    },
  }
}
