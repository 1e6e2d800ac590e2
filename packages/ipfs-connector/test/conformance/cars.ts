/** How every `IpfsConnector` with a real IPFS node must import CAR files. The files are written with `@ipld/car`. */
import type { Block } from '@pinset/dag'
import { type AddedEntry, type AddOptions, IncompleteDagError, type IpfsConnector } from '@pinset/interface'
import { randomBytes } from 'node:crypto'
import { describe, expect, it, vi } from 'vitest'

import { carOf, collect, file, must, streamOf } from '../samples.ts'
import { blockOf, leaf, parent, readable } from './blocks.ts'
import { type NodeKind, useNodes } from './node.ts'

/** Version 2 has padding around a file of version 1, and an index after it. */
function version2(car: Buffer): Buffer {
  const header = Buffer.alloc(40)
  header.writeBigUInt64LE(60n, 16)
  header.writeBigUInt64LE(BigInt(car.length), 24)
  return Buffer.concat([
    Buffer.from('0aa16776657273696f6e02', 'hex'),
    header,
    Buffer.alloc(9),
    car,
    Buffer.alloc(30, 1),
  ])
}

export function describeCars(kind: NodeKind): void {
  describe('CAR files', () => {
    let ipfs: IpfsConnector
    useNodes(kind, 1, ({ connector }) => {
      ipfs = connector
    })

    const add = (cars: readonly Buffer[], options?: AddOptions): Promise<AddedEntry[]> =>
      collect(
        ipfs.add(streamOf(cars.map((car, at) => file(`${at}.car`, car))), {
          ...options,
          format: 'car',
          onLease: (lease) => lease.abandon(),
        }),
      )
    const rootsOf = async (...cars: readonly Buffer[]): Promise<string[]> =>
      (await add(cars)).map(({ cid }) => cid.toString())
    const cids = (...blocks: readonly Block[]): string[] => blocks.map(({ cid }) => cid.toString())
    const pinCount = async (): Promise<number> => (await collect(ipfs.ownPins())).flat().length
    const expectKept = async (...blocks: readonly Block[]): Promise<void> => {
      await ipfs.collectGarbage()
      expect(await readable(ipfs, ...blocks)).not.toContain(false)
    }

    it('measures stored content, and counts a block with several parents once', async () => {
      const [shared, other, empty, absent] = [leaf(5000), leaf(70), leaf(0), leaf()]
      const [left, right] = [parent(shared, shared), parent(shared, other, empty)]
      const [root, incomplete] = [parent(left, right, shared), parent(other, absent)]
      const blocks = [root, left, right, shared, other, empty]
      await add([carOf([root], [...blocks, incomplete])])
      const recursive = [root, shared, empty, incomplete, absent].map(({ cid }) => ({
        cid,
        mode: 'recursive' as const,
      }))
      const direct = [root, absent].map(({ cid }) => ({ cid, mode: 'direct' as const }))
      const total = blocks.reduce((sum, { bytes }) => sum + bytes.length, 0)
      expect(await ipfs.sizes(recursive)).toEqual([total, 5000, 0, undefined, undefined])
      expect(await ipfs.sizes(direct)).toEqual([root.bytes.length, undefined])
    })

    it('imports a file with several roots, and protects all of them with one lease', async () => {
      const [one, two] = [leaf(), leaf(2 << 20)]
      const top = parent(two)
      const [before, onImported] = [await pinCount(), vi.fn<() => void>()]
      const added = await add([carOf([one, top, one], [top, one, two])], { onImported })
      expect(added.map(({ cid }) => cid.toString())).toEqual(cids(one, top))
      expect(onImported).toHaveBeenCalledWith({ blocks: 3, blockBytes: 100 + (2 << 20) + top.bytes.length })
      expect(await pinCount()).toBe(before)
      await expectKept(one, two, top)
    })

    it('imports one DAG from several files of both versions', async () => {
      const [one, two] = [leaf(), leaf()]
      const top = parent(one, two)
      expect(await rootsOf(version2(carOf([top], [top])), carOf([], [one]), carOf([top], [two]))).toEqual(cids(top))
      await expectKept(one, two, top)
    })

    it('stores a file without roots, and pins its blocks when a later file names their root', async () => {
      const child = leaf()
      const top = parent(child)
      const before = await pinCount()
      expect(await rootsOf(carOf([], [child, top]))).toEqual([])
      expect(await pinCount()).toBe(before)
      expect(await rootsOf(carOf([top], []))).toEqual(cids(top))
      await expectKept(child, top)
    })

    it('names a missing block at once, pins nothing, and keeps the other blocks', async () => {
      const [present, missing] = [leaf(), leaf()]
      const top = parent(present, missing)
      const before = await pinCount()
      for (const [car, lacking] of [
        [carOf([top], []), top],
        [carOf([top], [top, present]), missing],
      ] as const) {
        const adding = add([car])
        await expect(adding).rejects.toThrow(IncompleteDagError)
        await expect(adding).rejects.toThrow(lacking.cid.toString())
      }
      expect(await pinCount()).toBe(before)
      expect(await rootsOf(carOf([top], [missing]))).toEqual(cids(top))
    })

    it('finds a block that was stored with another codec', async () => {
      const child = leaf()
      const top = parent(child)
      expect(await rootsOf(carOf([top], [blockOf(0x55, top.bytes), child]))).toEqual(cids(top))
    })

    it('refuses a damaged block, a block of more than 2 MiB, and a file that is cut off before another one', async () => {
      const [block, large] = [leaf(), leaf(5 << 20)]
      const refusal = { code: 'ERR_INVALID_REQUEST' }
      const car = carOf([block], [block])
      await expect(add([carOf([block], [{ ...block, bytes: randomBytes(100) }])])).rejects.toMatchObject(refusal)
      await expect(add([carOf([large], [large])])).rejects.toMatchObject(refusal)
      await expect(add([car.subarray(0, -1), car])).rejects.toThrow(/0\.car is not a CAR file.*ends too early/)
    })

    it('says that a block is too large, and how to keep the file', async () => {
      const large = leaf((2 << 20) + 1)
      await expect(add([carOf([large], [large])])).rejects.toMatchObject({
        code: 'ERR_INVALID_REQUEST',
        message: expect.stringMatching(/^0\.car cannot be imported: .* 2097153 bytes.*without --format car$/),
      })
    })

    it('protects the blocks of files from a collection during their upload', async () => {
      let collecting: Promise<unknown> | undefined
      async function* content(): AsyncGenerator<Uint8Array> {
        // More than all buffers between the connector and the store.
        for (let count = 0; count < 48; count += 1) yield randomBytes(1 << 20)
        collecting = ipfs.collectGarbage()
        // The collection makes this call first. It has begun when the second one has ended.
        for (const _ of [1, 2]) await ipfs.state()
        yield randomBytes(1 << 20)
      }
      const { cid } = must((await collect(ipfs.add(streamOf([{ path: 'f', content: content() }])))).at(0))
      await collecting
      expect(await ipfs.has([cid])).toEqual([true])
    })
  })
}
