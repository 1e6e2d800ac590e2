import type { Consensus, IpfsConnector } from '@pinset/interface'
import { measurePins } from '@pinset/members'
import { splitList } from '@pinset/model'

import type { CopyReports } from '../src/context.ts'

/** So many updates fit into one log entry. */
const UPDATES_PER_ENTRY = 256

/** Reports only the sizes of copies, like a peer with a Kubo. */
export function reportSizes(consensus: Consensus, ipfs: IpfsConnector): CopyReports {
  return {
    isNeeded: ({ pin }) => pin.bytes === undefined,
    mayPublish: () => false,
    reportUploads: async () => {},
    async report(copies, signal) {
      const unknown = copies.flatMap(({ record: { pin }, bytes = pin.bytes }) => (bytes === undefined ? pin : []))
      const measured = await measurePins(ipfs, unknown, signal)
      const sizes = copies.map(({ record: { pin }, bytes }) => pin.bytes ?? bytes ?? measured.get(pin))

      const updates = copies.flatMap(({ record: { pin } }, at) =>
        pin.bytes === undefined && sizes[at] !== undefined ? { cid: pin.cid, bytes: sizes[at], ifMode: pin.mode } : [],
      )
      const written = await Promise.all(
        splitList(updates, UPDATES_PER_ENTRY).map((part) => consensus.logUpdates(part, { signal })),
      )
      const isRefused = written.some(({ outcome }) => outcome.kind === 'refused' || outcome.refused.length > 0)
      return sizes.map((bytes) => bytes !== undefined && !isRefused)
    },
  }
}
