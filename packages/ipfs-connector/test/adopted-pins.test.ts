import { type PinMode, silentLogger } from '@pinset/interface'
import { unpinAll } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { LevelEnvironment } from '../../storage/src/index.ts'
import { KuboConnector } from '../src/index.ts'
import { leaf, pinOf, store } from './conformance/blocks.ts'
import { collect } from './samples.ts'

describe.skipIf(!hasKubo)('adopted pins', () => {
  let kubo: TestKubo
  let path: string
  let ipfs: KuboConnector

  const connect = ({ socket } = kubo, clusterId = '0123456789abcdef'): KuboConnector =>
    new KuboConnector({
      api: socket,
      clusterId: () => clusterId,
      directory: new LevelEnvironment(path),
      logger: silentLogger,
    })
  const restart = async (...init: Parameters<typeof connect>): Promise<void> => {
    await ipfs.stop()
    ipfs = connect(...init)
  }
  /** Makes a pin as another user of the Kubo. */
  const foreign = async (name = '', block = leaf(), on = kubo): Promise<CID> => {
    await store(ipfs, block)
    await on.call(`pin/add?arg=${block.cid.toString()}&name=${name}`)
    return block.cid
  }
  const adopt = (cids: readonly CID[], mode?: PinMode): Promise<readonly boolean[]> =>
    ipfs.adopt(cids.map((cid) => pinOf({ cid }, mode)))
  const arePinned = async (...cids: readonly CID[]): Promise<boolean[]> =>
    (await ipfs.findPins(cids)).map((pin) => pin !== undefined)

  beforeAll(async () => {
    kubo = await TestKubo.start()
  })
  afterAll(() => kubo[Symbol.asyncDispose]())
  beforeEach(async () => {
    path = await mkdtemp(join(tmpdir(), 'pinset-adopted-'))
    ipfs = connect()
  })
  afterEach(async () => {
    await ipfs.stop()
    await rm(path, { recursive: true })
  })

  it('removes an adopted pin, and keeps all other pins', async () => {
    const [listed, named, unlisted, deeper] = [await foreign(), await foreign('mine'), await foreign(), await foreign()]
    expect(await adopt([listed, named, leaf().cid])).toEqual([true, false, false])
    expect(await adopt([listed])).toEqual([true])
    expect(await adopt([deeper], 'direct')).toEqual([false])
    expect(await unpinAll(ipfs, [listed, named, unlisted, deeper])).toEqual(['unpinned', 'kept', 'kept', 'kept'])
    expect(await arePinned(listed, named, unlisted, deeper)).toEqual([false, true, true, true])
  })

  it('keeps a pin that a user has named, or has made again after its removal', async () => {
    const [first, second] = [leaf(), leaf()]
    const [named, again] = [await foreign('', first), await foreign('', second)]
    await adopt([named, again])
    await foreign('mine', first)
    await unpinAll(ipfs, [named, again])
    await foreign('', second)
    await unpinAll(ipfs, [again])
    expect(await arePinned(named, again)).toEqual([true, true])
  })

  it('lists its adopted pins after a restart', async () => {
    const [adopted] = [await foreign(), await foreign()]
    await adopt([adopted])
    await restart()
    expect((await collect(ipfs.ownPins())).flat().map(String)).toEqual([adopted.toString()])
    expect(await ipfs.findPins([adopted])).toMatchObject([{ isOwn: true }])
  })

  it('keeps the unnamed pins when the peer starts with another cluster or another Kubo', async () => {
    const block = leaf()
    await adopt([await foreign('', block)])
    await restart(kubo, 'fedcba9876543210')
    expect(await unpinAll(ipfs, [block.cid])).toEqual(['kept'])
    await using other = await TestKubo.start()
    await restart(other)
    expect(await unpinAll(ipfs, [await foreign('', block, other)])).toEqual(['kept'])
  })
})
