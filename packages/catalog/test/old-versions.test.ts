/** When the leader removes old versions. `test/end-to-end/versions.full.test.ts` shows the same with real peers. */
import { NO_SETTINGS, type PinStatus, silentLogger, type StoredRequest } from '@pinset/interface'
import { requestIdOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { beforeEach, describe, expect, it, vi } from 'vitest'

import { VERIFY_COPIES, type PinInfoResponse, STATUS } from '../../members/src/calls/methods.ts'
import { beginRelease, verifyCopies } from '../../members/src/copies/verify-copies.ts'
import { FakeRpc } from '../../members/test/support/fake-rpc.ts'
import { cidOf, memberOf, pinOf, requestOf } from '../../members/test/support/samples.ts'
import { type SoloConsensus, startConsensus } from '../../members/test/support/solo-consensus.ts'
import { releaseOldVersions } from '../src/versions/old-versions.ts'

const HOLDER = memberOf('holder')
const NEW = cidOf('new')

describe('releaseOldVersions', () => {
  let consensus: SoloConsensus
  /** The responses of the holder about the new version. It has verified everything else. */
  let reported: () => PinStatus
  let checked: (maxAgeMs: number) => PinStatus | Promise<PinStatus>

  beforeEach(async () => {
    consensus = await startConsensus()
    consensus.members.push(HOLDER)
    reported = () => 'pinned'
    checked = () => 'pinned'
  })

  async function replace(old: string, next: string, changes: Partial<StoredRequest> = {}): Promise<void> {
    const successor = { ...requestOf(pinOf(next)), ...changes }
    await consensus.logPin(successor)
    await consensus.put({ ...pinOf(old), successor: requestIdOf(successor) })
  }

  const isKept = async (text: string): Promise<boolean> =>
    (await consensus.find([cidOf(text)])).records[0] !== undefined

  /**
   * Whether the old version is there after a whole round. Other versions are released twice, so the first round has
   * ended.
   */
  async function keepsOldVersion(rpc = new FakeRpc()): Promise<boolean> {
    rpc.respond(HOLDER.peerId, STATUS, ({ cids }) => Promise.all(cids.map((cid) => responseOf(cid, reported))))
    rpc.respond(HOLDER.peerId, VERIFY_COPIES, (items) =>
      Promise.all(items.map(({ cid, maxAgeMs }) => responseOf(cid, () => checked(maxAgeMs)))),
    )
    const leading = new AbortController()
    const task = releaseOldVersions({ consensus, rpc, logger: silentLogger })({ term: 1, signal: leading.signal })
    try {
      for (const round of [1, 2]) {
        await replace(`old ${round}`, `new ${round}`)
        await vi.waitUntil(async () => !(await isKept(`old ${round}`)), { timeout: 10_000, interval: 2 })
      }
      return await isKept('old')
    } finally {
      leading.abort()
      await Promise.allSettled([task])
    }
  }

  it.each([
    ['pinning', 1],
    ['pin_error', 0],
  ] as const)('skips shared blocks only if no holder fails to keep them: %s', async (status, bases) => {
    const [second, third] = [memberOf('second'), memberOf('third')]
    consensus.members.push(second, third)
    const rpc = new FakeRpc()
    for (const { peerId } of [HOLDER, second, third]) {
      rpc.respond(peerId, STATUS, async () => [
        { ...(await responseOf(NEW, () => (peerId === third.peerId ? status : 'pinned'))), ipfsPeerId: peerId },
      ])
    }
    const asked: number[] = []
    rpc.respond(HOLDER.peerId, VERIFY_COPIES, (items) => {
      asked.push(...items.map((item) => item.bases.length))
      return []
    })

    await verifyCopies(
      { consensus, rpc },
      [{ pin: pinOf('new'), oldVersion: pinOf('old'), release: beginRelease() }],
      {},
    )
    expect(asked).toEqual([bases])
  })

  it('removes the old version when the new one is verified', async () => {
    await replace('old', 'new')
    expect(await keepsOldVersion()).toBe(false)
  })

  it('keeps the old version while no peer has the new one', async () => {
    await replace('old', 'new')
    reported = () => 'pin_error'
    expect(await keepsOldVersion()).toBe(true)
  })

  it('keeps the old version while the peers still read the new one', async () => {
    await replace('old', 'new')
    checked = () => 'pinning'
    expect(await keepsOldVersion()).toBe(true)
  })

  it('keeps the old version if the new one was last read before the release', async () => {
    const checkedMs = performance.now()
    await replace('old', 'new')
    checked = (maxAgeMs) => (performance.now() - checkedMs < maxAgeMs ? 'pinned' : 'pinning')
    expect(await keepsOldVersion()).toBe(true)
  })

  it('keeps the old version while the new one has only one of two copies', async () => {
    const second = memberOf('second')
    consensus.members.push(second)
    await replace('old', 'new')

    const rpc = new FakeRpc()
    const lackNew = async (cid: CID) => ({ ...(await responseOf(cid, () => 'pinning')), ipfsPeerId: 'second' })
    rpc.respond(second.peerId, STATUS, ({ cids }) => Promise.all(cids.map(lackNew)))
    rpc.respond(second.peerId, VERIFY_COPIES, (items) => Promise.all(items.map(({ cid }) => lackNew(cid))))
    expect(await keepsOldVersion(rpc)).toBe(true)
  })

  it.each([{ isPartial: true }, { mode: 'direct' }] as const)(
    'keeps the old version if the new one has %o',
    async (changes) => {
      await replace('old', 'new', changes)
      expect(await keepsOldVersion()).toBe(true)
    },
  )

  it('keeps the old version if its name gets a higher keep during the check', async () => {
    const name = { owner: '', name: 'site' }
    const next = { ...requestOf(pinOf('new')), ...name }
    const write = (request: StoredRequest, keep: number) =>
      consensus.logPin(request, {
        names: [{ ...name, settings: { ...NO_SETTINGS, keep }, versions: 0 }],
        ifNameUnchangedSince: consensus.status().appliedIndex,
      })
    await write(next, 1)
    await write({ ...requestOf(pinOf('old')), ...name, successor: requestIdOf(next), causedByKeep: 1 }, 1)

    checked = async (): Promise<PinStatus> => {
      await write(next, 10)
      return 'pinned'
    }
    expect(await keepsOldVersion()).toBe(true)
  })

  it('keeps the old version if somebody removes the new one during its check', async () => {
    await replace('old', 'new')
    checked = async (): Promise<PinStatus> => {
      await consensus.logUnpin(NEW)
      return 'pinned'
    }
    expect(await keepsOldVersion()).toBe(true)
  })
})

async function responseOf(cid: CID, statusOfNew: () => PinStatus | Promise<PinStatus>): Promise<PinInfoResponse> {
  const status = cid.equals(NEW) ? await statusOfNew() : 'pinned'
  return { status, timestampMs: 0, error: '', attemptCount: 0, ipfsPeerId: 'node', ipfsAddresses: [] }
}
