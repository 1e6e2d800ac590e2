/**
 * A separate process with one node of the library, which pins without HTTP. Its arguments are its directory, the
 * secret, and the address of a member.
 */
import { startPinset } from '@pinset/consensus'
import type { CID } from 'multiformats/cid'
import { setTimeout as delay } from 'node:timers/promises'

import { serveRuns } from './load-process.ts'
import { cidOfNumber } from './pins.ts'

const [directory = '', secret = '', ...addresses] = process.argv.slice(2)
const mode = addresses.length === 0 ? ({ kind: 'found' } as const) : ({ kind: 'join', addresses } as const)
const node = await startPinset({ directory, secret, mode, listen: ['/ip4/127.0.0.1/tcp/0'] })
await node.ready()

serveRuns<CID>(async ({ requests, first }) => {
  while (node.status().members.filter(({ suffrage }) => suffrage === 'voter').length < 3) await delay(50)
  return {
    prepared: Array.from({ length: requests }, (_, number) => cidOfNumber(first + number)),
    send: (_caller, cid, responded) =>
      void node.logPin({ cid }).then(
        ({ outcome }) => responded(outcome.kind === 'pinned' ? null : outcome.kind),
        (error: unknown) => responded(String(error)),
      ),
  }
})
process.send?.(node.addresses[0] ?? '')
