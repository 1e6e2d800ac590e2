/**
 * How every `IpfsConnector` with a real IPFS node must handle content. Nobody else may use the nodes during these
 * tests.
 */
import {
  type AddedEntry,
  type AddEntry,
  type IpfsAddOptions,
  type IpfsConnector,
  IpfsError,
  NotArrivedError,
  NotFoundError,
  NotStoredError,
  type Lease,
} from '@pinset/interface'
import { fetchPins, sumBy, unpinAll } from '@pinset/model'
import { extract } from 'it-tar'
import type { CID } from 'multiformats/cid'
import { describe, expect, it } from 'vitest'

import { read } from '../reading.ts'
import { bytesOf, collect, file, MISSING, must, streamOf } from '../samples.ts'
import { blockOf, fetchPin, leaf, parent, pinOf, store } from './blocks.ts'
import { type NodeKind, type NodeUnderTest, useNodes } from './node.ts'

export function describeContent(kind: NodeKind): void {
  describe('content', () => {
    let node: NodeUnderTest
    let ipfs: IpfsConnector
    /** Uses the first node too, and stops waiting soon if no content arrives. */
    let impatient: IpfsConnector
    let other: IpfsConnector
    useNodes(kind, 2, async (first, second) => {
      ;[node, ipfs, other] = [first, first.connector, second.connector]
      impatient = await node.connect({ stallMs: 500 })
    })

    const add = async (entries: readonly AddEntry[], options?: IpfsAddOptions): Promise<AddedEntry[]> =>
      await collect(ipfs.add(streamOf(entries), options))
    const addFile = async (bytes: Uint8Array): Promise<CID> => must((await add([file('file', bytes)])).at(0)).cid

    /** The permissions, year, size and path of each entry of an archive. */
    const unpacked = async (root: CID): Promise<string[]> => {
      const found: string[] = []
      for await (const { header, body } of extract()([await read(ipfs, root, '', 'tar')])) {
        const bytes = Buffer.concat(await collect(body)).length
        const path = header.name.split('/').slice(1).join('/')
        found.push(`${header.mode?.toString(8)} ${header.mtime?.getUTCFullYear()} ${bytes} ${path}`)
      }
      return found
    }

    it('reads stored blocks offline, and refuses the others without a search', async () => {
      using reader = await ipfs.open(MISSING, { offline: true })
      const stored = await addFile(Buffer.from('stored'))
      const [found, missing] = await Promise.allSettled([reader.getBlock(stored), reader.getBlock(MISSING)])
      expect(found.status).toBe('fulfilled')
      // A search would last longer than the test may take.
      expect(missing).toEqual({ status: 'rejected', reason: expect.any(NotStoredError) })
    })

    it('does not serve a cached block after garbage collection has deleted it', async () => {
      const cid = await addFile(Buffer.from('cached, then deleted'))
      await fetchPin(ipfs, cid)
      await unpinAll(ipfs, [cid])
      using reader = await ipfs.open(cid, { offline: true })
      await reader.getBlock(cid)
      await ipfs.collectGarbage()
      await expect(reader.getBlock(cid)).rejects.toThrow(NotStoredError)
    })

    it('tells which blocks and which whole DAGs it stores, and fetches nothing', async () => {
      const added = await add([file('has/file', bytesOf(600_000, 77))], { cidVersion: 1 })
      const [whole, folder] = [must(added.at(0)).cid, must(added.at(-1)).cid]
      const small = await addFile(bytesOf(10, 78))
      await store(other, blockOf(whole.code, await read(ipfs, whole, '', 'raw')))

      expect(await ipfs.has([folder, MISSING, whole, small])).toEqual([true, false, true, true])
      expect(await other.has([whole, folder])).toEqual([false, false])
      expect(await other.has([whole, folder], { blocks: true })).toEqual([true, false])
      expect(await ipfs.has([small, MISSING], { blocks: true })).toEqual([true, false])
    })

    it('adds files and directories with the CIDs of `ipfs add`, and yields the content of a directory before the directory', async () => {
      const entries = (): AddEntry[] => [
        { path: 'site' },
        file('site/a b%20+.txt', 'a'),
        { path: 'site/empty' },
        file('site/deep/ü.txt', bytesOf(600_000, 2)),
        file('top.txt'),
      ]
      const added = await add(entries(), { wrapWithDirectory: true, cidVersion: 1 })

      expect(added.map(({ path, contentBytes }) => [path, contentBytes])).toEqual([
        ['site/a b%20+.txt', 1],
        ['site/deep/ü.txt', 600_000],
        ['top.txt', 0],
        ['site/empty', 0],
        ['site/deep', 0],
        ['site', 0],
        ['', 0],
      ])
      expect(added.at(-1)?.cid.toString()).toBe('bafybeielkql3n2qc7bcwnmwbypx6gkrz2hwqdtqtwtoxfkeoeb6pokvfse')
      expect((await add(entries())).map(({ path }) => path)).toEqual([
        'site/a b%20+.txt',
        'site/deep/ü.txt',
        'site/empty',
        'site/deep',
        'site',
        'top.txt',
      ])
      const [hello] = await add([file('hello', 'hello\n')])
      expect(hello?.cid.toString()).toBe('QmZULkCELmmk5XNfCgTnCyFgAVxBRBXyDHGGMVoLFLiXEN')
    })

    it.each<[IpfsAddOptions, string]>([
      [{ layout: 'trickle', chunker: 'size-10000' }, 'QmdXUcRLDDuDzQRp9V4aJCP4sBuRmrBekq2A7AbUFJMebf'],
      [{ layout: 'trickle', chunker: 'size-10000', rawLeaves: true }, 'QmefhBhjWQGK2JNZKzYLAfEnoqUe5G86RZ2ru9q2ozaG4n'],
      [{ chunker: 'rabin-16384-65536-131072' }, 'QmbwtZs64iS535Qb3w89mnB3rySRMkGix6FfDPWASjmocq'],
      [{ chunker: 'rabin-100000', cidVersion: 1 }, 'bafybeiaagjwrdgi7oml672nfh2xqocrimzfbgcok6p5bzyits7ugmhapky'],
      [{ chunker: 'buzhash' }, 'QmYviA3v4pQCm1AQrz4Pi1ywBRSQtskyWHzwGvfnDoFo2A'],
      [{ hash: 'blake3', chunker: 'size-10000' }, 'bafyb4icmelk5fpdxb7udwrqkxprbasatecjfsfzyhtkj3f4dotkogr763q'],
      [
        { hash: 'sha2-512', rawLeaves: false },
        'bafybgqc42wmcumznfbofkrsgypdrbcoh5oi33i3trih3fxqcv56csgj3scf54fmr5mqsvdioyb6lmadqgc3ay2jn4ghzc4pa4o6hstqncnybo',
      ],
      [{ hash: 'blake2b-256', layout: 'trickle' }, 'bafykbzaceb6syiij7hjehuvmuwofjhrnm7nwpkgx5iba5tgpve5v6i5qo7nj4'],
    ])('adds a directory with %j and the CID of `ipfs add`', async (options, cid) => {
      const entries = [{ path: 'd' }, file('d/large', bytesOf(2_000_000, 9)), file('d/small', 'small'), file('d/empty')]
      expect((await add(entries, options)).at(-1)?.cid.toString()).toBe(cid)
    })

    it.each<[IpfsAddOptions, string]>([
      [{ preserveMode: true }, 'QmPpcP35SakLTmRKEyy61fk4ierUy38eqASNy8XAW6FvRR'],
      [{ cidVersion: 1 }, 'bafybeie5vw5vropheyltzl4o2gyhtpqrwq3eli2s4z5w2igjqa3skj6i7a'],
      [{ preserveMode: true, layout: 'trickle' }, 'QmVRF9NsuRpzXMNM97bvoT4B3Avdu7zfDLuYTfVzzy4Zxr'],
      [
        { preserveMode: true, hash: 'sha2-512' },
        'bafybgqdjwejdtsvcpwnfdv4ynmltakezixtcbfsrgizez2jwfww4bwxnk7as2uosq4pohs5e4lcljeankwhrfxf5dgj5oymsqsmsixtla6nqe',
      ],
    ])('keeps the dates of files and directories, with %j and the CID of `ipfs add`', async (options, cid) => {
      const attributes = (year: number, mode?: number): Pick<AddEntry, 'attributes'> => ({
        attributes: { mtimeMs: Date.UTC(year, 5) + 789.5, mode },
      })
      const entries = [
        { path: 'd', ...attributes(2001, 0o700) },
        { ...file('d/large', bytesOf(2_000_000, 9)), ...attributes(2002, 0o600) },
        { ...file('d/small', 'small'), ...attributes(2003) },
        { ...file('d/tool', '#!/bin/sh'), ...attributes(2004, 0o755) },
        { ...file('d/empty'), ...attributes(2005) },
        { path: 'd/nothing', ...attributes(2006) },
        { path: 'd/sub', ...attributes(2007) },
        file('d/sub/other', 'other'),
      ]
      const root = must((await add(entries, { ...options, preserveMtime: true })).at(-1)).cid
      const modes = options.preserveMode === true ? ['700', '600', '755'] : ['755', '644', '644']
      expect(await unpacked(root)).toEqual([
        `${modes[0]} 2001 0 `,
        '644 2005 0 empty',
        `${modes[1]} 2002 2000000 large`,
        '755 2006 0 nothing',
        '644 2003 5 small',
        '755 2007 0 sub',
        `644 ${new Date().getUTCFullYear()} 5 sub/other`,
        `${modes[2]} 2004 9 tool`,
      ])
      expect(root.toString()).toBe(cid)
    })

    it('keeps the dates in a large directory', async () => {
      const attributes = { mtimeMs: Date.UTC(2001, 5), mode: 0o700 }
      const names = Array.from({ length: 120 }, (_, n) => `d/${n}${'long'.repeat(600)}`)
      const entries = [{ path: 'd', attributes }, ...names.map((name) => ({ ...file(name), attributes }))]
      const root = must((await add(entries, { preserveMtime: true, preserveMode: true })).at(-1)).cid
      const found = await unpacked(root)
      expect(found).toHaveLength(121)
      expect(found.every((line) => line.startsWith('700 2001 0 '))).toBe(true)
      expect(root.toString()).toBe('QmfPsTL8XPDENUjo9hViwB2wFk5nmyjnPTswHo3YWxoYZC')
    })

    it('ends an upload with the error of its source', async () => {
      const gone = new Error('the browser has left')
      const broken = async function* (): AsyncGenerator<AddEntry> {
        yield file('first', 'first')
        throw gone
      }
      await expect(collect(ipfs.add(broken()))).rejects.toBe(gone)
    })

    it('reads files, and explains a wrong path', async () => {
      const bytes = bytesOf(3_000_000, 3)
      const root = must((await add([file('dir/a ü.bin', bytes)], { wrapWithDirectory: true })).at(-1)).cid

      expect((await read(ipfs, root, 'dir/a ü.bin')).equals(bytes)).toBe(true)
      await expect(ipfs.resolve(`/ipfs/${root.toString()}/b`)).rejects.toThrow(NotFoundError)
    })

    it('resolves a path, and tells the size of a file', async () => {
      const added = await add([file('album/one.jpg', bytesOf(300_000, 4)), file('album/disc/two.jpg', 'two')])
      const cidOf = (path: string): CID => must(added.find((entry) => entry.path === path)).cid
      const album = cidOf('album')

      const resolved = await ipfs.resolve(`/ipfs/${album.toString()}/disc/two.jpg`)
      expect(resolved.equals(cidOf('album/disc/two.jpg'))).toBe(true)
      const { cid, dagBytes } = must(added.find(({ path }) => path === 'album/one.jpg'))
      const list = parent(leaf())
      await store(ipfs, list)
      const cids = [cid, MISSING, list.cid]
      const others = [{ has: 'nothing' }, { has: 'root' }]
      expect((await ipfs.stat(cids)).map(({ estimatedBytes }) => estimatedBytes)).toEqual([
        dagBytes,
        undefined,
        undefined,
      ])
      expect(await ipfs.stat(cids, { needs: 'completeness' })).toMatchObject([{ has: 'all' }, ...others])
      expect(await ipfs.stat(cids, { needs: 'size' })).toEqual([
        { has: 'all', estimatedBytes: dagBytes, bytes: dagBytes },
        ...others,
      ])
    })

    it('checks the content that it stores, skips what was checked lately, and keeps its rate', async () => {
      const pin = { cid: await addFile(bytesOf(600_000, 9)), mode: 'recursive', name: '' } as const
      const { bytes } = await fetchPin(ipfs, pin.cid, pin)
      expect(bytes).toBe((await ipfs.stat([pin.cid]))[0]?.estimatedBytes)
      const options = { sinceMs: Date.now(), repairTimeoutMs: 1, maxBytesPerSecond: 3_000_000 }
      const startMs = performance.now()
      expect(await ipfs.verify(pin, options)).toMatchObject({
        blocks: 4,
        repaired: 0,
        lost: [],
        copy: { state: 'complete', bytes },
      })
      expect(performance.now() - startMs).toBeGreaterThan(190)
      expect(await ipfs.verify(pin, { ...options, sinceMs: options.sinceMs - 1 })).toMatchObject({ blocks: 0 })
      await unpinAll(ipfs, [pin.cid])
      expect(await ipfs.verify(pin, options)).toMatchObject({ blocks: 0, copy: { state: 'missing' } })
    })

    it('protects added content from garbage collection until its lease is released, and pinned content for longer', async () => {
      const leases: Lease[] = []
      const files = [file('kept', bytesOf(500_000, 5)), file('dropped', bytesOf(500_000, 6))]
      const added = await add(files, { onLease: (lease) => leases.push(lease) })
      const [kept, dropped] = added.map(({ cid }) => cid) as [CID, CID]
      await ipfs.collectGarbage()
      expect(await read(ipfs, dropped)).toHaveLength(500_000)

      await fetchPin(ipfs, kept)
      const before = must((await ipfs.state()).storage)
      await must(leases[0]).release()
      const { blocks, cids, freedBytes } = await ipfs.collectGarbage()
      const after = must((await ipfs.state()).storage)

      expect(blocks).toBeGreaterThan(2)
      expect(cids).toHaveLength(blocks)
      expect(freedBytes).toBeGreaterThan(500_000)
      expect(after.usedBytes).toBeLessThan(before.usedBytes)
      expect(after.freeBytes).toBeGreaterThan(0)
      expect(await read(ipfs, kept)).toHaveLength(500_000)
      await expect(read(impatient, dropped)).rejects.toThrow(IpfsError)
    })

    it('keeps an upload while other pins and uploads of its content come and go', async () => {
      const bytes = bytesOf(1000, 15)
      const cid = await addFile(bytes)
      await fetchPin(ipfs, cid)
      for await (const _ of ipfs.add(streamOf([file('file', bytes)]))) {
        await addFile(bytes)
        await fetchPin(ipfs, cid)
        for await (const page of ipfs.ownPins()) await unpinAll(ipfs, page)
        await ipfs.collectGarbage()
        expect(await ipfs.has([cid])).toEqual([true])
      }
      await ipfs.collectGarbage()
      expect(await ipfs.has([cid])).toEqual([false])
    })

    it.each(['pins', 'fetches'] as const)(
      'the %s of a batch make a pin direct, and keep only its first block',
      async (list) => {
        const cid = await addFile(bytesOf(600_000, 16))
        await fetchPin(ipfs, cid)
        const { fetched } = await ipfs.apply({ [list]: [{ ...pinOf({ cid }, 'direct'), mayWeaken: true }] })
        await fetched
        await ipfs.collectGarbage()
        expect(await ipfs.findPins([cid])).toMatchObject([{ mode: 'direct', isOwn: true }])
        expect([await ipfs.has([cid], { blocks: true }), await ipfs.has([cid])]).toEqual([[true], [false]])
        await unpinAll(ipfs, [cid])
        await ipfs.collectGarbage()
        expect(await ipfs.has([cid], { blocks: true })).toEqual([false])
      },
    )

    it('exports a directory as a CAR file, and imports the file, safe from garbage collection', async () => {
      const bytes = bytesOf(600_000, 10)
      const added = await add([file('archived/one.bin', bytes), file('archived/two', 'two')], { cidVersion: 1 })
      const root = must(added.at(-1)).cid
      const car = await read(ipfs, root, '', 'car')

      const options: IpfsAddOptions = { format: 'car', onLease: (lease) => lease.abandon() }
      const [entry] = (await collect(other.add(streamOf([file('a.car', car)]), options))) as [AddedEntry]
      await other.collectGarbage()
      expect(entry.path).toBe('a.car')
      expect(entry.cid.equals(root)).toBe(true)
      expect((await read(other, root, 'one.bin')).equals(bytes)).toBe(true)
      expect((await collect(other.ownPins())).flat()).toEqual([])
    })

    it.runIf(kind.isShared)(
      'does not change a pin of the user when it imports the same content from a CAR file',
      async () => {
        const cid = await addFile(bytesOf(1000, 11))
        await node.pinAsUser(cid, 'recursive')
        const car = await read(ipfs, cid, '', 'car')
        await add([file('a.car', car)], { format: 'car' })
        expect(await ipfs.findPins([cid])).toMatchObject([{ mode: 'recursive', isOwn: false }])
      },
    )

    it('refuses an invalid or incomplete CAR file', async () => {
      const root = must((await add([file('d/a', bytesOf(300_000, 12)), file('d/b', bytesOf(300_000, 13))])).at(-1)).cid
      const car = await read(ipfs, root, '', 'car')
      const taken = (content: Uint8Array): Promise<AddedEntry[]> =>
        collect(other.add(streamOf([file('a.car', content)]), { format: 'car' }))

      await expect(taken(Buffer.from('a text'))).rejects.toThrow(/a\.car is not a CAR file/)
      await expect(taken(car.subarray(0, car.length - 100))).rejects.toThrow(
        /a\.car is not a CAR file, or is incomplete/,
      )
    })

    it.runIf(kind.isShared)('does not change a pin of the user when it adds the same content', async () => {
      const cid = await addFile(bytesOf(1000, 7))
      await node.pinAsUser(cid, 'recursive')
      expect((await addFile(bytesOf(1000, 7))).equals(cid)).toBe(true)
      expect(await ipfs.findPins([cid])).toMatchObject([{ mode: 'recursive', isOwn: false }])
    })

    it('pins from an origin, then from a node of another peer, and reports the progress', async () => {
      const [first, second] = [await addFile(bytesOf(2_000_000, 8)), await addFile(bytesOf(2_000_000, 9))]
      const { id, addresses } = await ipfs.id()
      const blocks: number[] = []
      await fetchPin(other, first, {
        origins: addresses,
        onProgress: (progress) => blocks.push(progress.blocks),
      })
      expect((await read(other, first)).equals(bytesOf(2_000_000, 8))).toBe(true)
      expect(blocks.at(-1)).toBeGreaterThan(1)

      await other.setSiblings([{ id, addresses, tunnel: must(addresses[0]).replace(/\/p2p\/.*/u, '') }])
      await fetchPin(other, second)
      expect(await other.neighbours()).toContain(id)
      await other.setSiblings([])
      expect(await other.findPins([first, second])).toMatchObject([{ isOwn: true }, { isOwn: true }])
    })

    it('counts no byte twice in the progress, because a quota stops a pin by this number', async () => {
      const [repeated, first, second] = [leaf(), leaf(), leaf()]
      const inner = [parent(repeated, first), parent(repeated, second)]
      const root = parent(...inner)
      const blocks = [repeated, first, second, ...inner, root]
      await store(ipfs, ...blocks)

      let reportedBytes = 0
      await fetchPin(other, root.cid, {
        origins: (await ipfs.id()).addresses,
        onProgress: ({ bytes }) => {
          reportedBytes = Math.max(reportedBytes, bytes)
        },
      })
      expect(reportedBytes).toBe(sumBy(blocks, ({ bytes }) => bytes.length))
    })

    it('asks origins for first blocks, and fetches many pins with one result for each', async () => {
      const blocks = [leaf(), leaf(), leaf()]
      await store(other, ...blocks)
      const { id, addresses: origins } = await other.id()
      const pins = [...blocks, { cid: MISSING }].map((block) => ({ ...pinOf(block), origins }))
      await expect.poll(() => ipfs.askOrigins(pins), { timeout: 20_000 }).toEqual([true, true, true, false])
      const patient = await node.connect({ stallMs: 2000 })
      const copy = expect.objectContaining({ bytes: 100 }) as unknown
      expect(await fetchPins(patient, pins, { holderNodes: [id] })).toEqual([
        copy,
        copy,
        copy,
        expect.any(NotArrivedError),
      ])
    })

    it('pins a new version and fetches only what differs', async () => {
      const version = async (on: IpfsConnector, text: string): Promise<readonly [CID, CID]> => {
        const added = await collect(on.add(streamOf([file('v/same', bytesOf(600_000, 14)), file('v/text', text)])))
        return [must(added.at(-1)).cid, must(added.find(({ path }) => path === 'v/text')).cid]
      }
      const [oldVersion] = await version(other, 'old')
      await fetchPin(other, oldVersion)
      const [newVersion, text] = await version(ipfs, 'new')
      await fetchPin(ipfs, text)
      await fetchPin(ipfs, newVersion, { mode: 'direct' })
      const { blocks } = await ipfs.collectGarbage()
      expect(blocks, 'the blocks of `same` are deleted').toBeGreaterThan(3)
      const { addresses } = await ipfs.id()
      await fetchPin(other, newVersion, { oldVersion, origins: addresses })
      const pinned = { mode: 'recursive', isOwn: true, isAdoptable: false }
      expect(await other.findPins([oldVersion, newVersion])).toEqual([pinned, pinned])
      expect(await read(other, newVersion, 'same')).toHaveLength(600_000)
      expect(String(await read(other, newVersion, 'text'))).toBe('new')
    })

    it('says what to do if no node has the content, or an address is wrong', async () => {
      const nobody = '/ip4/127.0.0.1/tcp/1/p2p/12D3KooWQrX56nG3yLbNk1xxrCc8XcUxgCVXT1GsGGYrRdTt5pCA'
      await expect(fetchPin(impatient, MISSING, { origins: [nobody] })).rejects.toThrow(NotArrivedError)
      await expect(read(impatient, MISSING)).rejects.toThrow(/whether a node that has the content is running/)
      expect(await ipfs.findPins([MISSING])).toEqual([undefined])
      expect(await ipfs.askOrigins([{ cid: MISSING, origins: [nobody] }])).toEqual([false])
    })
  })
}
