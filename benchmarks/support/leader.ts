/** A peer with callers in the same process: `node leader.ts DIRECTORY`. */
import { DEFAULT_PIN_OPTIONS, type PinRequest, silentLogger } from '@pinset/interface'
import { startPeer } from '@pinset/peer'

import { serveRuns } from './load-process.ts'
import { cidOfNumber } from './pins.ts'

const peer = await startPeer({ directory: process.argv[2] ?? '', logger: silentLogger })

serveRuns<PinRequest>(async ({ first, requests, work }) => ({
  prepared: Array.from({ length: requests }, (_, n) => ({
    ...DEFAULT_PIN_OPTIONS,
    ...('copies' in work ? { replicationFactorMin: work.copies, replicationFactorMax: work.copies } : {}),
    cid: cidOfNumber(first + n),
  })),
  send(_, pin, responded) {
    peer.cluster.pin(pin).then(
      () => responded(null),
      (error: unknown) => responded(String(error)),
    )
  },
}))
await peer.cluster.ready()
process.send?.('ready')
