/** When the leader removes old versions. `test/end-to-end/versions.test.ts` shows the same with real peers. */
import { type PinStatus, silentLogger, type StoredRequest } from '@pinset/interface'
import { requestIdOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { beforeEach, describe, expect, it, vi } from 'vitest'

import { releaseOldVersions } from '../src/release/old-versions.ts'
import { CHECK, type PinInfoResponse, STATUS } from '../src/rpc/methods.ts'
import { FakeConsensus } from './fakes/fake-consensus.ts'
import { FakeRpc } from './fakes/fake-rpc.ts'
import { cidOf, memberOf, pinOf, requestOf } from './fakes/samples.ts'

const HOLDER = memberOf('holder')
const NEW = cidOf('new')

describe('releaseOldVersions', () => {
  let consensus: FakeConsensus
  /** The responses of the holder about the new version. It has verified everything else. */
  let reported: () => PinStatus
  let checked: () => PinStatus

  beforeEach(() => {
    consensus = new FakeConsensus()
    consensus.members.push(HOLDER)
    reported = () => 'pinned'
    checked = () => 'pinned'
  })

  function replace(old: string, next: string, changes: Partial<StoredRequest> = {}): void {
    const successor = { ...requestOf(pinOf(next)), ...changes }
    consensus.put(pinOf(next, { mode: successor.mode }), { requests: [successor] })
    consensus.put(pinOf(old), { requests: [{ ...requestOf(pinOf(old)), successor: requestIdOf(successor) }] })
  }

  const isKept = async (text: string): Promise<boolean> =>
    (await consensus.find([cidOf(text)])).records[0] !== undefined

  /**
   * Whether the old version is there after a whole round. Other versions are released twice, so the first round has
   * ended.
   */
  async function keepsOldVersion(): Promise<boolean> {
    const rpc = new FakeRpc()
    rpc.respond(HOLDER.peerId, STATUS, (cids) => cids.map((cid) => responseOf(cid, reported)))
    rpc.respond(HOLDER.peerId, CHECK, (items) => items.map(({ cid }) => responseOf(cid, checked)))
    const leading = new AbortController()
    const task = releaseOldVersions({ consensus, rpc, logger: silentLogger })({ term: 1, signal: leading.signal })
    try {
      for (const round of [1, 2]) {
        replace(`old ${round}`, `new ${round}`)
        await vi.waitUntil(async () => !(await isKept(`old ${round}`)), { timeout: 10_000, interval: 2 })
      }
      return await isKept('old')
    } finally {
      leading.abort()
      await Promise.allSettled([task])
    }
  }

  it('removes the old version when the new one is verified', async () => {
    replace('old', 'new')
    expect(await keepsOldVersion()).toBe(false)
  })

  it('keeps the old version while no peer has the new one', async () => {
    replace('old', 'new')
    reported = () => 'pin_error'
    expect(await keepsOldVersion()).toBe(true)
  })

  it('keeps the old version while the peers still read the new one', async () => {
    replace('old', 'new')
    checked = () => 'pinning'
    expect(await keepsOldVersion()).toBe(true)
  })

  it.each([{ isPartial: true }, { mode: 'direct' }] as const)(
    'keeps the old version if the new one has %o',
    async (changes) => {
      replace('old', 'new', changes)
      expect(await keepsOldVersion()).toBe(true)
    },
  )

  it('keeps the old version if somebody removes the new one during its check', async () => {
    replace('old', 'new')
    checked = () => {
      consensus.remove(NEW)
      return 'pinned'
    }
    expect(await keepsOldVersion()).toBe(true)
  })
})

function responseOf(cid: CID, statusOfNew: () => PinStatus): PinInfoResponse {
  const status = cid.equals(NEW) ? statusOfNew() : 'pinned'
  return { status, timestampMs: 0, error: '', attemptCount: 0, ipfsPeerId: 'node', ipfsAddresses: [] }
}
