/** The tracker and `NodeAccess` call the same IPFS node. */
import { silentLogger } from '@pinset/interface'
import { IpfsWatch } from '@pinset/members'
import { DENY_EXTENSION, NodeAccess } from '@pinset/privacy'
import { PinTracker } from '@pinset/tracker'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'

import { FakeIpfs } from '../../members/test/support/fake-ipfs.ts'
import { FakeRpc } from '../../members/test/support/fake-rpc.ts'
import { cidOf, publicPinOf } from '../../members/test/support/samples.ts'
import { startConsensus } from '../../members/test/support/solo-consensus.ts'
import { reportSizes } from '../../tracker/test/size-reports.ts'

const WAIT = { timeout: 5_000, interval: 2 }

it('a change to private reaches the node while a call of the tracker hangs', async () => {
  const [hangs, disk] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const publicRoots = new Set<string>()
  let isDiskStuck = false
  const ipfs = new FakeIpfs()
  const apply = ipfs.apply.bind(ipfs)
  ipfs.apply = async (batch) => {
    if (isDiskStuck && batch.unpins !== undefined) {
      hangs.resolve()
      await disk.promise
    }
    for (const { cid, state } of batch.access?.roots ?? []) {
      if (state === 'public') publicRoots.add(cid.toString())
      else publicRoots.delete(cid.toString())
    }
    return await apply(batch)
  }

  const logger = silentLogger
  const consensus = await startConsensus({ extensions: [DENY_EXTENSION] })
  const directory = await mkdtemp(join(tmpdir(), 'pinset-tracker-'))
  const watch = new IpfsWatch({ ipfs, logger })
  const access = { beginRoots: async () => undefined, setDenyRows: async () => {}, resume: async () => {} }
  const nodeAccess = new NodeAccess({ consensus, ipfs, access, watch, logger })
  const tracker = new PinTracker(
    { consensus, ipfs, watch, rpc: new FakeRpc(), reporter: reportSizes(consensus, ipfs), logger },
    { directory, concurrency: 1, isAllocatedHere: () => false },
  )
  onTestFinished(async () => {
    disk.resolve()
    await Promise.all([nodeAccess.stop(), tracker.stop()])
    await rm(directory, { recursive: true, force: true })
  })
  await Promise.all([nodeAccess.start(), tracker.start()])
  await consensus.putAll([publicPinOf('diary'), publicPinOf('film')])
  await vi.waitFor(() => expect(publicRoots.size).toBe(2), WAIT)

  isDiskStuck = true
  await consensus.logUnpin(cidOf('film'))
  await hangs.promise
  await consensus.put(publicPinOf('diary', { visibility: 'private' }))

  await vi.waitFor(() => expect(publicRoots.size).toBe(0), WAIT)
})
