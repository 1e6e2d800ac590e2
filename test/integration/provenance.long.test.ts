/** A pin without a visibility publishes only what outsiders have sent, and asks nobody before the log. */
import { type Pin, silentLogger } from '@pinset/interface'
import { shardsOf } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { randomBytes } from 'node:crypto'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'

import { PinsetConsensus } from '../../packages/consensus/src/pinset-consensus.ts'
import type { Block } from '../../packages/dag/src/index.ts'
import { DagTransfer } from '../../packages/ipfs-node/src/dag-transfer/dag-transfer.ts'
import { CopyReporter } from '../../packages/privacy/src/provenance/copy-reporter.ts'
import { PrivateContent } from '../../packages/privacy/src/provenance/private-content.ts'
import { serve } from '../../packages/sources/test/web-server.ts'
import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import {
  blocksToCar,
  cidText,
  folderToCar,
  type InProcessPeer,
  startCluster,
  startPeer,
  until,
} from '../support/peers/index.ts'
import { recordCalls } from '../support/peers/overrides.ts'
import { randomFiles } from '../support/peers/pool.ts'

/** A gateway with these blocks. It notes each CID that it hears of. */
async function startOutsider(given: readonly Block[]) {
  const [blocks, heard] = [[...given], new Set<string>()]
  const server = await serve(({ pathname, searchParams }) => {
    const cid = pathname.replace('/ipfs/', '')
    heard.add(cid)
    return (searchParams.get('format') === 'raw' && blocks.find((block) => String(block.cid) === cid)?.bytes) || 404
  })
  return { ...server, blocks, heard, origins: [server.url] }
}

const findPin = async ({ cluster }: InProcessPeer, cid: string): Promise<Pin | undefined> =>
  (await cluster.find([CID.parse(cid)])).records[0]?.pin
const untilPrivate = (peer: InProcessPeer, cid: string): Promise<void> =>
  until(async () => (await findPin(peer, cid))?.visibility === 'private')
const isServed = async (peer: InProcessPeer, cid: string): Promise<boolean> =>
  (await peer.visit(`/ipfs/${cid}?format=raw`)).status === 200 || peer.node.access.isPublic(CID.parse(cid))
const storePart = (peer: InProcessPeer, blocks: readonly Block[]): Promise<unknown> =>
  peer.admin.addCar([blocksToCar([], blocks)], { pin: { replicationFactorMin: -1, replicationFactorMax: -1 } })

describe('a pin without a visibility', () => {
  let peer: InProcessPeer
  beforeAll(async () => {
    peer = await startPeer()
  })
  afterAll(() => peer.stop())

  it('is public as soon as it is pinned, if its content came from outside', async () => {
    const { cid, blocks } = await folderToCar({ 'a/b': 'of a stranger', empty: '' })
    using outsider = await startOutsider(blocks)

    await peer.admin.pin(cid, { origins: outsider.origins })
    await peer.untilPinned(cid)

    expect((await peer.visit(`/ipfs/${cid}/a/b`)).text).toBe('of a stranger')
    expect((await peer.admin.get(cid))?.pin).toMatchObject({ isForeign: true })
  })

  it('shows its owner that it is foreign, and no token that only adds can hide it meanwhile', async () => {
    const { cid, blocks } = await folderToCar({ a: 'of bob' })
    using outsider = await startOutsider(blocks)
    await peer.client('bob').pin(cid)

    await expect(peer.client('ci').pin(cid, { visibility: 'private' })).rejects.toThrow('can only add')

    await peer.admin.pin(cid, { origins: outsider.origins })
    await peer.untilPinned(cid)
    expect(await peer.client('bob').status(cid)).toMatchObject({ isForeign: true })
  })

  it('gets no permit if it has become private while the members were asked', async () => {
    const cid = CID.parse(await cidText('hidden meanwhile'))
    using ask = vi.spyOn(PrivateContent.prototype, 'ask')
    ask.mockImplementationOnce(async function (this: PrivateContent, ...question) {
      await peer.admin.pin(cid, { visibility: 'private' })
      return await this.ask(...question)
    })
    const permits = recordCalls(peer.node.access, 'permitSearch')

    await peer.node.access.requestSearch(cid, undefined)

    expect(permits.flat(2).map(String)).not.toContain(String(cid))
    await peer.admin.unpin(cid)
  })

  it.each(['name=later&visibility=private', 'name=', 'no-pin=true'])(
    'does not publish a later upload with %s',
    async (query) => {
      const files = { diary: query }
      const { cid } = await folderToCar(files)
      await peer.admin.pin(cid)

      await peer.add('root', query, files)
      await peer.untilPinned(cid)

      expect(await isServed(peer, cid)).toBe(false)
      await untilPrivate(peer, cid)
    },
  )

  it('hides an upload that a foreign folder links to, until an outsider sends it too', async () => {
    const { '': upload, file = '' } = await peer.add('root', 'name=wrapped', { file: 'wrapped' })
    const { cid, blocks } = await folderToCar({ 'upload/file': 'wrapped' })
    using outsider = await startOutsider(blocks.slice(-1))

    await peer.admin.pin(cid, { origins: outsider.origins })
    await peer.untilPinned(cid)
    expect([await isServed(peer, cid), await isServed(peer, file)]).toEqual([false, false])
    await until(() => outsider.heard.has(upload))
    expect(outsider.heard).not.toContain(file)

    outsider.blocks.push(...blocks)
    await until(() => isServed(peer, file))
  })

  it('does not keep the public upload of another owner public', async () => {
    const { '': cid } = await peer.add('alice', 'visibility=public', { page: 'taken back' })
    await peer.client('bob').pin(cid)
    await peer.untilPinned(cid)

    await peer.client('alice').unpin(cid)

    expect((await peer.visit(`/ipfs/${cid}/page`)).status).toBe(404)
    await untilPrivate(peer, cid)
  })

  it('does not publish the upload below a foreign first block', async () => {
    const { file = '' } = await peer.add('root', 'name=below', { file: 'below a direct pin' })
    const { cid, blocks } = await folderToCar({ other: 'below a direct pin' })
    using outsider = await startOutsider(blocks.slice(-1))
    await peer.admin.pin(cid, { mode: 'direct', origins: outsider.origins })
    await until(() => isServed(peer, cid))

    await peer.admin.pin(cid, { name: 'whole' })
    await peer.untilPinned(cid)

    expect(await isServed(peer, file)).toBe(false)
  })

  it('does not publish the upload below a listed first block, when the import makes it recursive', async () => {
    const { file = '' } = await peer.add('root', 'name=widened', { file: 'below a listed block' })
    const { cid, blocks } = await folderToCar({ other: 'below a listed block' })
    using outsider = await startOutsider(blocks.slice(-1))
    const line = JSON.stringify({ cid, mode: 'direct', foreign: true })

    await peer.ask('root', 'POST /pins?mode=recursive', { body: `${line}\n` })
    await peer.admin.pin(cid, { origins: outsider.origins })
    await peer.untilPinned(cid)

    expect(await isServed(peer, file)).toBe(false)
  })

  it('arrives after the removal of a private pin that never had content', async () => {
    const { cid, blocks } = await folderToCar({ a: 'first pinned by mistake' })
    using outsider = await startOutsider(blocks)
    await peer.admin.pin(cid, { visibility: 'private' })
    await peer.admin.unpin(cid)

    await peer.client('bob').pin(cid)
    await peer.admin.pin(cid, { origins: outsider.origins })
    await peer.untilPinned(cid)

    expect(await isServed(peer, cid)).toBe(true)
  })

  it('is named as public if it was private on an old disk', async () => {
    const { cid, blocks } = await folderToCar({ a: 'hidden after the backup' })
    using outsider = await startOutsider(blocks)
    await peer.admin.pin(cid, { origins: outsider.origins })
    await peer.untilPinned(cid)
    await using old = await startPeer()
    await old.add('root', 'name=hidden', { a: 'hidden after the backup' })
    await old.shutDown()

    const { stderr } = await peer.run(['state', 'import-blocks', old.directory])

    expect(stderr).toMatch(new RegExp(`but private.*${cid} hidden`, 'su'))
  })

  it('takes no provenance from a list', async () => {
    const { file: cid = '' } = await peer.add('root', 'name=listed', { file: 'claimed' })
    await peer.ask('root', 'POST /pins', { body: `${JSON.stringify({ cid, foreign: true })}\n` })
    expect(await findPin(peer, cid)).toMatchObject({ visibility: 'private' })
  })

  it('leaves the site of its public name up until its content has come', async () => {
    const untilOneVersion = (name: string): Promise<void> =>
      until(async () => (await Array.fromAsync(peer.admin.requests({ name }))).length === 1)
    const visit = async (): Promise<string> => (await peer.visit('/', { headers: { host: 'site.test' } })).text
    await peer.untilPinned((await peer.add('root', 'name=site&keep=1', { 'index.html': 'first' }))[''])
    await peer.admin.publish('site', { domain: 'site.test' })
    const files = { 'index.html': 'second' }
    const { cid, blocks } = await folderToCar(files)

    await peer.admin.pin(cid, { name: 'site' })
    await storePart(peer, blocks)
    await peer.untilPinned(cid)
    // The leader removes this later version only after it has looked at the site.
    for (const text of ['old', 'new']) await peer.add('root', 'name=control&keep=1', { text })
    await untilOneVersion('control')
    expect([await visit(), await isServed(peer, cid)]).toEqual(['first', false])

    await peer.add('root', 'name=site', files)
    await until(async () => (await visit()) === 'second')
    await untilOneVersion('site')
  })

  it('publishes only the public pins of a followed cluster', async () => {
    await using source = await startPeer()
    const { '': open } = await source.add('root', 'visibility=public', { shared: 'in both' })
    const { '': hidden, file = '' } = await source.add('root', '', { shared: 'in both', file: 'only with a token' })

    await peer.admin.addFollow({ name: 'box', source: source.urls.api, token: source.tokens.reader })
    await until(() => isServed(peer, open))
    await peer.untilPinned(hidden)
    await peer.admin.pin(file)

    await untilPrivate(peer, file)
    expect(await isServed(peer, file)).toBe(false)
    await peer.admin.rmFollow('box')
  })

  it.each(['its marks', 'its index'])('can finish its fetch after the node has lost %s', async (loss) => {
    const { cid, blocks } = await folderToCar({ 'a/b': loss })
    using outsider = await startOutsider(blocks.slice(1))
    await peer.admin.pin(cid, { origins: outsider.origins })
    await until(() => outsider.heard.has(String(blocks[0]?.cid)))

    // After a power cut, the node reads the newest blocks from its packs again.
    peer.node.store.db.run('UPDATE blocks SET provenance = 0 WHERE pending > 0')
    await peer.shutDown()
    if (loss === 'its index') await rm(join(peer.directory, 'ipfs', 'blocks', 'index.sqlite'))
    outsider.blocks.push(...blocks)
    await peer.start()
    if (loss === 'its index') {
      await untilPrivate(peer, cid)
      await peer.must(['pin', 'set', cid, '--public', '--allow-secrets'])
    }

    await peer.untilPinned(cid)
    await until(() => isServed(peer, cid))
    expect((await peer.visit(`/ipfs/${cid}/a/b`)).text).toBe(loss)
  })

  it('still tells foreign blocks from uploads after the index is rebuilt', async () => {
    const { file: uploaded = '' } = await peer.add('root', 'name=rebuilt', { file: 'before the rebuild' })
    const { cid, blocks } = await folderToCar({ file: 'foreign before the rebuild' })
    const foreign = String(blocks[0]?.cid)
    using outsider = await startOutsider(blocks)
    await peer.admin.pin(cid, { origins: outsider.origins })
    await until(() => isServed(peer, cid))
    outsider.blocks.length = 0

    await peer.restart({ whileStopped: () => rm(join(peer.directory, 'ipfs', 'blocks', 'index.sqlite')) })
    await until(() => peer.node.access.isPublic(CID.parse(foreign)))
    for (const each of [uploaded, foreign]) await peer.admin.pin(each, { origins: outsider.origins })

    await untilPrivate(peer, uploaded)
    await until(async () => (await findPin(peer, foreign))?.isForeign === true)
    expect(outsider.heard).not.toContain(uploaded)
  })
})

describe('a pin without a visibility in a cluster', { timeout: 120_000 }, () => {
  const stack = new AsyncDisposableStack()
  let [first, second, holder] = [] as unknown as [InProcessPeer, InProcessPeer, InProcessPeer]
  beforeAll(async () => {
    ;[first, second = first, holder = first] = stack.use(await startCluster(3)).peers
  }, 120_000)
  afterAll(() => stack.disposeAsync())

  const onlyOn = ({ peerId }: InProcessPeer) => ({
    replicationFactorMin: 1,
    replicationFactorMax: 1,
    userAllocations: [peerId],
  })

  it('asks no node before the log, and no upload writes to the log before its pin', async () => {
    const questions = [first, second, holder].map(({ node }) => recordCalls(node.access, 'provenance'))
    const { revision } = await first.cluster.find([], { consistency: 'linearizable' })
    await storePart(first, (await folderToCar({ a: 'unannounced' })).blocks)

    const cid = await cidText('nobody is asked')
    const written = await first.admin.pin(cid)

    expect([written.revision, questions.flat()]).toEqual([revision + 1, []])
    await first.admin.unpin(cid)
  })

  it('gives each of many public pins the finding about its own CID', async () => {
    const { '': secret } = await holder.add('root', 'no-pin=true', { '.env': 'among many' })
    const cids = await Promise.all(Array.from({ length: 20 }, (_, at) => cidText(`unknown ${at}`)))

    const pins = cids.with(10, secret).map((cid) => first.admin.pin(cid, { visibility: 'public' }))

    const results = await Promise.allSettled(pins)
    expect(results.flatMap(({ status }, at) => (status === 'rejected' ? at : []))).toEqual([10])
    await Promise.allSettled(cids.map((cid) => first.admin.unpin(cid)))
  })

  it('tells its origin nothing about a block that only the upload on another member links to', async () => {
    const { blocks } = await folderToCar({ file: 'never sent' })
    const cid = String(blocks[0]?.cid)
    await storePart(holder, blocks.slice(1))
    using outsider = await startOutsider([])

    await first.admin.pin(cid, { ...onlyOn(first), origins: outsider.origins })

    await untilPrivate(first, cid)
    expect(outsider.heard).not.toContain(cid)
  })

  it('is public if another member has got the blocks from outside', async () => {
    const { cid, blocks } = await folderToCar({ 'inner/file': 'passed on' })
    const inner = String(blocks[1]?.cid)
    using outsider = await startOutsider(blocks)
    await first.admin.pin(cid, { ...onlyOn(first), origins: outsider.origins })
    await until(() => isServed(first, cid))
    outsider.blocks.length = 0

    await second.admin.pin(inner, onlyOn(second))

    await until(async () => (await findPin(second, inner))?.isForeign === true)
    expect(await isServed(second, inner)).toBe(true)
  })

  it('gets foreign content while a peer with an interrupted upload is off, and publishes no byte of the upload', async () => {
    const [upload, foreign] = await Promise.all([folderToCar({ a: 'interrupted' }), folderToCar({ a: 'meanwhile' })])
    const inner = String(upload.blocks[0]?.cid)
    await storePart(holder, upload.blocks)
    using outsider = await startOutsider(foreign.blocks)

    await holder.restart({
      async whileStopped() {
        await first.admin.pin(foreign.cid, { origins: outsider.origins })
        await until(() => isServed(first, foreign.cid))

        await first.admin.pin(inner, { origins: outsider.origins })
        await until(() => outsider.heard.has(inner))
        // Nobody can check it for secrets now.
        expect((await first.admin.pin(upload.cid, { visibility: 'public' })).pin.visibility).toBeUndefined()

        const listed = await cidText('a public line')
        const list = { stdin: JSON.stringify({ cid: listed, visibility: 'public' }) }
        await expect(first.must(['state', 'import'], list)).rejects.toThrow('--allow-secrets')
        await first.must(['state', 'import', '--allow-secrets'], list)
        expect((await first.admin.unpin(listed)).pin.visibility).toBe('public')
      },
    })

    for (const cid of [inner, upload.cid]) {
      await untilPrivate(first, cid)
      expect(await isServed(first, cid)).toBe(false)
    }
  })

  it('finishes from outside when the member that has sent its first half is off', async () => {
    const { cid, blocks } = await folderToCar(randomFiles(25, 200_000))
    const root = CID.parse(cid)
    using outsider = await startOutsider(blocks.slice(12))
    await holder.admin.pin(cid, { ...onlyOn(holder), origins: outsider.origins })
    await until(() => holder.node.access.provenance(root) === 'foreign')
    await holder.admin.unpin(cid)
    // The member stops before the end of the transfer.
    const stopped = Promise.withResolvers<void>()
    const pull = Reflect.get(DagTransfer.prototype, 'pull')
    using _ = vi.spyOn(DagTransfer.prototype, 'pull').mockImplementation(function (this: DagTransfer, ...given) {
      return pull.apply(this, given).finally(() => stopped.promise)
    })
    onTestFinished(() => stopped.resolve())

    await first.admin.pin(cid, onlyOn(first))
    await until(() => first.node.store.size(root) !== undefined)
    await expect.poll(() => first.node.access.provenance(root), { timeout: 10_000 }).toBe('exposed')

    await holder.restart({
      async whileStopped() {
        stopped.resolve()
        outsider.blocks.push(...blocks)
        await first.admin.pin(cid, { ...onlyOn(first), origins: outsider.origins })
        await until(() => isServed(first, cid))
      },
    })
  })

  it('publishes no block of a removed member, whose node is its origin', async () => {
    const { blocks } = await folderToCar({ a: 'left with its holder' })
    const cid = String(blocks[0]?.cid)
    await storePart(holder, blocks)
    const origins = holder.node.libp2p.getMultiaddrs().map(String)
    await first.must(['peers', 'rm', 'p2', '--force'])
    await until(() => !first.node.access.isMember(holder.node.libp2p.peerId.toString()))
    // The removed node goes on sending to its former members.
    using _ = vi.spyOn(holder.node.access, 'isMember').mockReturnValue(true)

    await first.admin.pin(cid, { origins })
    await first.untilPinned(cid)

    expect(await isServed(first, cid)).toBe(false)
  })

  it.skipIf(!hasKubo)(
    'publishes what came from outside through the Kubo of a member, but not its uploads',
    async () => {
      await using kubo = await TestKubo.start()
      await using cluster = await startCluster([{ 'ipfs.api': await kubo.url() }, {}])
      const [withKubo, builtIn = withKubo] = cluster.peers
      const { '': upload } = await withKubo.add('root', 'no-pin=true', { a: 'uploaded to a Kubo' })
      const { a: left = '' } = await withKubo.add('root', 'no-pin=true', { a: 'left on a Kubo' })
      const { a: forLatecomer = '' } = await withKubo.add('root', 'no-pin=true', { a: 'also left on a Kubo' })
      const { cid, blocks } = await folderToCar({ a: 'through a Kubo' })
      using outsider = await startOutsider(blocks)
      await withKubo.admin.pin(cid, { ...onlyOn(withKubo), origins: outsider.origins })
      await withKubo.untilPinned(cid)

      for (const each of [upload, cid]) {
        await withKubo.admin.pin(each, { replicationFactorMin: -1, origins: outsider.origins })
      }

      await until(() => isServed(builtIn, cid))
      await builtIn.untilPinned(upload)
      expect(await isServed(builtIn, upload)).toBe(false)

      // The Kubo may run without its peer, and is still no outsider.
      const id = String((await withKubo.cluster.id()).ipfs?.id)
      await using _ = await startPeer({ joins: builtIn })
      await until(() => builtIn.cluster.clusterStatus().members.every(({ suffrage }) => suffrage === 'voter'))
      await withKubo.shutDown()
      await builtIn.restart()
      await expect.poll(() => builtIn.node.access.mayHaveUploads(id), { timeout: 10_000 }).toBe(true)

      // After its removal, it still has the uploads of the cluster.
      await builtIn.must(['peers', 'rm', 'p0', '--force'])
      await until(() => !builtIn.node.access.isMember(id))
      await builtIn.admin.pin(left, { origins: [await kubo.address()] })
      await builtIn.untilPinned(left)
      expect(builtIn.node.access.isForeign(CID.parse(left))).toBe(false)

      await using latecomer = await startPeer({ joins: builtIn })
      await latecomer.admin.pin(forLatecomer, { ...onlyOn(latecomer), origins: [await kubo.address()] })
      await latecomer.untilPinned(forLatecomer)
      expect(latecomer.node.access.isForeign(CID.parse(forLatecomer))).toBe(false)
    },
  )

  it('is public with shards', async () => {
    await using cluster = await startCluster(3, { settings: { 'ipfs.storageMax': '6MB' } })
    const [peer] = cluster.peers
    const files = Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`${at % 4}/${at}`, randomBytes(200_000)]))
    const { cid, blocks } = await folderToCar(files)
    using outsider = await startOutsider(blocks)

    await peer.admin.pin(cid, { replicationFactorMin: 1, replicationFactorMax: 1, origins: outsider.origins })

    await until(async () => (await findPin(peer, cid))?.isForeign === true)
    expect(shardsOf(await findPin(peer, cid))).toBeDefined()
    expect((await peer.visit(`/ipfs/${cid}/3/39`)).status).toBe(200)
  })
})

describe('the cut of a pin without a visibility', { timeout: 120_000 }, () => {
  const ONE_COPY = { replicationFactorMin: 1, replicationFactorMax: 1 }
  const SMALL_DISKS = { settings: { 'ipfs.storageMax': '6MB' } }
  const untilSharded = (peer: InProcessPeer, cid: string): Promise<void> =>
    until(async () => shardsOf(await findPin(peer, cid)) !== undefined)

  it('waits for a silent member that may know its top as foreign', async () => {
    await using cluster = await startCluster(3, SMALL_DISKS)
    const [peer] = cluster.peers
    const files = Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`${at % 4}/${at}`, randomBytes(200_000)]))
    const { cid, blocks } = await folderToCar(files)
    using outsider = await startOutsider(blocks)
    let wasSilent = false
    const ask = Reflect.get(PrivateContent.prototype, 'ask')
    using spy = vi.spyOn(PrivateContent.prototype, 'ask')
    spy.mockImplementation(async function (this: PrivateContent, cids, options) {
      const findings = await ask.call(this, cids, options)
      const isTop = cids.length === 5 && cids.map(String).includes(cid)
      if (wasSilent || !isTop) return findings

      wasSilent = true
      return findings.map((finding) => ({ ...finding, provenance: 'untraced', isCertain: false }))
    })

    await peer.admin.pin(cid, { ...ONE_COPY, origins: outsider.origins })

    await expect.poll(() => findPin(peer, cid), { timeout: 30_000 }).toMatchObject({ isForeign: true })
    expect(wasSilent).toBe(true)
  })

  it('lets no token that only adds stop the download of the shards', async () => {
    await using cluster = await startCluster(3, SMALL_DISKS)
    const [peer] = cluster.peers
    const { cid, blocks } = await folderToCar(randomFiles(40, 200_000))
    using outsider = await startOutsider(blocks.toSpliced(17, 1))

    await peer.admin.pin(cid, { ...ONE_COPY, origins: outsider.origins })
    await untilSharded(peer, cid)

    await expect(peer.client('ci').pin(cid, { ...ONE_COPY, visibility: 'private' })).rejects.toThrow('can only add')
  })

  it('tells its origin no link of an upload while it measures for a quota', async () => {
    await using cluster = await startCluster(3, SMALL_DISKS)
    const [peer] = cluster.peers
    const { '': upload, file = '' } = await peer.add('root', 'replication=-1', { file: 'measured' })
    await peer.untilPinned(upload)
    // The first attempt reads some blocks to check the size, and must not complete this folder.
    const small = { 'small/a': randomBytes(100_000), 'small/upload/file': 'measured', 'small/z': randomBytes(100_000) }
    const { cid, blocks } = await folderToCar({ ...randomFiles(40, 200_000), ...small })
    using outsider = await startOutsider(blocks.filter((block) => ![upload, file].includes(String(block.cid))))
    await peer.cluster.users.setQuota('bob', { maxBytes: 1e9 })

    await peer.admin.pin(cid, { ...ONE_COPY, owner: 'bob', origins: outsider.origins })
    await untilSharded(peer, cid)

    expect(outsider.heard).toContain(upload)
    expect(outsider.heard).not.toContain(file)
  })
})

describe('a read of a private pin with shards', { timeout: 120_000 }, () => {
  it('starts no search outside while the holder of a piece is off', async () => {
    await using cluster = await startCluster(3, { settings: { 'ipfs.storageMax': '6MB' } })
    const [peer, , holder = peer] = cluster.peers
    const files = Object.fromEntries(Array.from({ length: 40 }, (_, at) => [at, randomBytes(200_000)]))
    const { '': root, ...cids } = await peer.add('root', 'replication=1&shard=true', files)
    await peer.untilPinned(root)
    await peer.cluster.collectGarbage()
    const pieces = Object.values(cids).map((cid) => CID.parse(cid))
    const isOnlyOnHolder = (cid: CID): boolean =>
      cluster.peers.every((each) => each.node.store.isComplete(cid) === (each === holder))
    const piece = pieces.find(isOnlyOnHolder) as CID
    await holder.shutDown()
    const requests = recordCalls(peer.node.access, 'requestSearch')

    using reader = await peer.cluster.content.open(CID.parse(root), { waitMs: 1_500 })
    await expect(reader.getBlock(piece)).rejects.toThrow(piece.toString())

    expect(requests).toEqual([])
  })
})

describe('a follow', () => {
  it('warns of a private copy whose source has become public', async () => {
    const warnings: string[] = []
    const logger = { ...silentLogger, warn: (text: string) => void warnings.push(text) }
    await using source = await startPeer()
    await using box = await startPeer({ logger })
    const { '': cid } = await source.add('root', 'name=late', { file: 'public later' })
    await box.admin.addFollow({ name: 'home', source: source.urls.api, token: source.tokens.reader, everyMs: 1000 })
    await untilPrivate(box, cid)
    await box.untilPinned(cid)

    await source.must(['pin', 'set', 'late', '--public'])

    await expect.poll(() => warnings.join(), { timeout: 10_000 }).toContain(`pinset ls ${cid}`)
    await box.must(['ls', cid])
    await box.must(['pin', 'set', cid, '--public', '--owner', 'follow:home'])
    await until(() => isServed(box, cid))
  })
})

describe('a search', () => {
  it('gets no permit while the state of its peer differs', async () => {
    await using other = await startPeer()
    using _ = vi.spyOn(PinsetConsensus.prototype, 'isDiverged').mockReturnValue(true)
    const cid = CID.parse(await cidText('private in the right state'))

    await other.node.access.requestSearch(cid, undefined)

    expect(other.node.access.provenance(cid)).toBe('unknown')
  })
})

describe('a report', () => {
  it('publishes nothing while the state of its peer differs', async () => {
    await using peer = await startPeer()
    const { cid, blocks } = await folderToCar({ a: 'judged by a wrong state' })
    using outsider = await startOutsider(blocks)
    using diverged = vi.spyOn(PinsetConsensus.prototype, 'isDiverged')
    using report = vi.spyOn(CopyReporter.prototype, 'report')
    report.mockImplementationOnce(function (this: CopyReporter, ...given) {
      diverged.mockReturnValue(true)
      return this.report(...given)
    })

    await peer.admin.pin(cid, { origins: outsider.origins })
    await until(async () => (await findPin(peer, cid))?.bytes !== undefined)
    expect((await findPin(peer, cid))?.isForeign).not.toBe(true)

    diverged.mockRestore()
    await until(() => isServed(peer, cid))
  })
})
