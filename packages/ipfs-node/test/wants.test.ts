import type { PeerId } from '@libp2p/interface'
import { cidOf } from '@pinset/dag'
import type { CID } from 'multiformats/cid'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

import { blockKey } from '../src/bitswap/keys.ts'
import { RemotePeer, type RemotePeerComponents, WANT_BLOCK } from '../src/bitswap/remote-peer.ts'
import { Session, Wants } from '../src/bitswap/wants.ts'

/** Records the requests instead of sending them. */
class RecordingPeer extends RemotePeer {
  readonly blockRequests: CID[] = []
  readonly haveRequests: CID[] = []

  constructor() {
    super({} as RemotePeerComponents, {} as PeerId)
  }

  override want(cid: CID, kind: number): void {
    if (kind === WANT_BLOCK) this.blockRequests.push(cid)
    else this.haveRequests.push(cid)
  }

  override cancel(): void {}
}

describe('Wants', () => {
  const cids = Array.from({ length: 32 }, (_, at) => cidOf(Uint8Array.of(at), 'raw', 'sha2-256', 1))
  const [first] = cids as [CID]
  let slow: RecordingPeer
  let other: RecordingPeer
  let wants: Wants

  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] })
    slow = new RecordingPeer()
    other = new RecordingPeer()
    const access = {
      isMember: () => true,
      mayHaveUploads: () => true,
      mayAskOutsiders: () => true,
      async requestSearch() {},
    }
    wants = new Wants(
      { peers: new Map(Object.entries({ slow, other })), access },
      { search: async () => '', onForeign() {}, onDead() {} },
    )
    const session = new Session()
    session.havers.add('slow')
    for (const cid of cids) wants.get(cid, session, undefined).catch(() => {})
  })

  afterEach(() => {
    wants.stop(new Error('the test has ended'))
    vi.useRealTimers()
  })

  async function deliver(blocks: readonly CID[], pauseMs: number): Promise<void> {
    for (const cid of blocks) {
      await vi.advanceTimersByTimeAsync(pauseMs)
      slow.heard()
      wants.receiveBlock('slow', blockKey(cid), new Uint8Array())
    }
  }

  it('tells an outsider nothing about a private block, even if the outsider offers it', async () => {
    const outsider = new RecordingPeer()
    const cancel = vi.spyOn(outsider, 'cancel')
    const search = vi.fn<() => Promise<string>>(async () => '')
    const access = {
      isMember: () => false,
      mayHaveUploads: () => false,
      mayAskOutsiders: () => false,
      async requestSearch() {},
    }
    const own = new Wants({ peers: new Map([['outsider', outsider]]), access }, { search, onForeign() {}, onDead() {} })
    const reading = new AbortController()
    const block = own.get(first, new Session(), reading.signal).catch(() => {})
    for (const has of [true, false]) own.receivePresence('outsider', first, has)
    await vi.advanceTimersByTimeAsync(15_000)
    reading.abort()
    await block
    own.stop(new Error('the test has ended'))
    expect([outsider.blockRequests, outsider.haveRequests, cancel.mock.calls, search.mock.calls]).toEqual([
      [],
      [],
      [],
      [],
    ])
  })

  it('requests each block once from a peer that needs minutes to send them all', async () => {
    await deliver(cids, 8_000)
    expect(slow.blockRequests).toEqual(cids)
  })

  it('moves a request from a silent peer only to a peer that has the block', async () => {
    await vi.advanceTimersByTimeAsync(4_000)
    expect(other.haveRequests).toEqual(cids)
    for (const cid of cids) wants.receivePresence('other', cid, cid === first)
    expect(other.blockRequests).toEqual([first])
  })

  it('repeats its requests to a peer that sends nothing', async () => {
    await vi.advanceTimersByTimeAsync(25_000)
    expect(slow.blockRequests).toEqual([...cids, ...cids])
  })

  it('repeats a request that the peer has skipped, although other blocks keep arriving', async () => {
    const session = new Session()
    session.havers.add('slow')
    await deliver(cids.slice(1), 0)
    for (let second = 0; second < 140; second += 1) {
      const cid = cidOf(Uint8Array.of(1, second), 'raw', 'sha2-256', 1)
      void wants.get(cid, session, undefined)
      await deliver([cid], 1_000)
    }
    expect(slow.blockRequests.filter((cid) => cid === first)).toHaveLength(2)
  })
})
