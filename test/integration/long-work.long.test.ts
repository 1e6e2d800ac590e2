/** Work that grows with the data has no fixed time limit. Each test pauses the work, and lets the limits pass. */
import { createClient } from '@pinset/client'
import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import { LevelEnvironment } from '@pinset/storage'
import { CID } from 'multiformats/cid'
import { afterAll, describe, expect, it, onTestFinished } from 'vitest'

import { NodeContent } from '../../packages/ipfs-connector/src/content/node-content.ts'
import { Allocator } from '../../packages/placement/src/allocator/allocator.ts'
import { PinTracker } from '../../packages/tracker/src/pin-tracker.ts'
import { cidText, multipart, send, startCluster, startPeer, until } from '../support/peers/index.ts'
import { watchTimeLimits } from '../support/peers/time-limits.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS

const cluster = await startCluster(2)
const [peer] = cluster.peers
afterAll(() => cluster.stop())

describe('long work', () => {
  it.each([
    ['verify --content', 2, () => pause(PinTracker.prototype, 'verify')],
    ['ipfs gc', 2, () => pause(PinTracker.prototype, 'guardCollection')],
    ['rebalance --dry-run', 1, () => pause(Allocator.prototype, 'rebalance')],
  ])('`pinset %s` may take days', async (command, peers, pauseWork) => {
    const passLimits = watchTimeLimits(2 * HOUR_MS)
    const work = pauseWork()
    const running = peer.run(command.split(' '))
    await until(() => work.calls >= peers)

    passLimits()
    work.resume()
    expect(await running).toMatchObject({ code: 0 })
  })

  it('a client waits for a route without a deadline', async () => {
    const passLimits = watchTimeLimits(HOUR_MS)
    const work = pause(peer.cluster, 'state')
    const counting = createClient({ url: peer.urls.api, token: peer.tokens.root, timeoutMs: HOUR_MS }).countPins()
    await until(() => work.calls > 0)

    passLimits()
    work.resume()
    expect(await counting).toBe(0)
  })

  it('the search for secret files goes on while blocks arrive', async () => {
    const { '': root } = await peer.add('root', 'name=site', { '.npmrc': 'secret' })
    const passLimits = watchTimeLimits(MINUTE_MS)
    const work = pause(NodeContent.prototype, 'open')
    const publishing = peer.cluster.pin({
      ...DEFAULT_PIN_OPTIONS,
      cid: CID.parse(root),
      name: 'site',
      visibility: 'public',
    })
    await until(() => work.calls > 0)

    passLimits()
    work.resume()
    await expect(publishing).rejects.toThrow('.npmrc')
  })

  it('the copies of one owner are counted for as long as the client waits', async () => {
    const passLimits = watchTimeLimits(MINUTE_MS)
    const work = pause(peer.cluster, 'state')
    const counting = peer.client('alice').copies()
    await until(() => work.calls > 0)

    passLimits()
    work.resume()
    expect(await counting).toMatchObject({ total: 0 })
  })

  it('`ipfs dag put --pin` fetches linked content of any size', async () => {
    const passLimits = watchTimeLimits(10 * MINUTE_MS)
    const work = pause(peer.cluster.content, 'open')
    const content = JSON.stringify([{ '/': await cidText('linked') }])
    const putting = peer.ask('root', 'POST /api/v0/dag/put?pin=true', multipart([{ path: 'node', content }]))
    await until(() => work.calls > 0)

    passLimits()
    await peer.add('root', 'name=linked', { file: 'linked' })
    work.resume()
    expect((await putting).text).toContain('"Cid"')
  })

  it('a peer is healthy while it opens its database, so no service manager ends it', async () => {
    await using slow = await startPeer()
    await slow.shutDown()
    const passLimits = watchTimeLimits(20_000)
    const work = pause(LevelEnvironment.prototype, 'open')
    const starting = slow.start()
    await until(() => work.calls > 0)

    passLimits()
    await until(async () => (await send(`${slow.urls.api}/health`).catch(() => undefined))?.status === 204)
    expect(await send(`${slow.urls.api}/ready`)).toMatchObject({ status: 503, text: expect.stringMatching(/indexes/u) })

    work.resume()
    await starting
    expect(await slow.admin.countPins()).toBe(0)
  })
})

/** The calls of this method wait for `resume`. With a prototype, this holds for all peers. */
function pause<Name extends string>(
  part: Record<NoInfer<Name>, (...given: never[]) => Promise<unknown>>,
  name: Name,
): { readonly calls: number; resume(): void } {
  const real = part[name]
  const { promise, resolve } = Promise.withResolvers<void>()
  const work = { calls: 0, resume: resolve }

  part[name] = async function (this: unknown, ...given) {
    work.calls += 1
    await promise
    return await real.apply(this, given)
  }
  onTestFinished(() => {
    part[name] = real
  })
  return work
}
