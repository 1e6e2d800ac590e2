/** A node never gives out damaged bytes, and never calls a copy with known damage complete. */
import { createBlockReader } from '@pinset/dag'
import type { IpfsConnector, VerifyOptions } from '@pinset/interface'
import { pinStored } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { describe, expect, it } from 'vitest'

import { read } from '../reading.ts'
import { bytesOf, collect, file, must, streamOf } from '../samples.ts'
import { fetchPin, leaf, parent, pinOf, readable, store, storeAndPin } from './blocks.ts'
import { type NodeKind, type NodeUnderTest, useNodes } from './node.ts'

/** Reads all blocks again. The time is in the future, because an earlier check may have run in this millisecond. */
const everything = (repairTimeoutMs: number): VerifyOptions => ({ sinceMs: Date.now() + 1, repairTimeoutMs })

export function describeDamage(kind: NodeKind): void {
  describe('damage', () => {
    const reported: string[] = []
    let node: NodeUnderTest
    let ipfs: IpfsConnector
    let impatient: IpfsConnector
    let other: IpfsConnector
    useNodes(kind, 2, async (first, second) => {
      ;[node, ipfs, other] = [first, first.connector, second.connector]
      impatient = await node.connect({ stallMs: 500, onDamage: (pin) => reported.push(pin.toString()) })
    })

    const damagedPins = async (of = ipfs): Promise<string[]> => (await of.state()).store.damagedPins.map(String)
    /** The tracker repairs a pin. Without a pin, the first read would let Kubo drop the block. */
    const addAndPin = async (...entries: Parameters<typeof file>[]): Promise<CID> => {
      const { cid } = must((await collect(ipfs.add(streamOf(entries.map((each) => file(...each)))))).at(-1))
      await fetchPin(ipfs, cid)
      return cid
    }

    it('verify() finds a damaged block, and the copy stays damaged until its bytes come back', async () => {
      const [sound, rotten] = [leaf(), leaf()]
      const pin = await storeAndPin(ipfs, parent(sound, rotten), sound, rotten)
      node.damage(rotten.bytes)
      const { lost, ...result } = await ipfs.verify(pin, everything(100))
      expect(result).toEqual({ blocks: 3, repaired: 0, copy: { state: 'damaged' } })
      expect(lost.map(String)).toEqual([rotten.cid.toString()])
      expect(await ipfs.copies([pin])).toEqual([{ state: 'damaged' }])
      expect(await damagedPins()).toContain(pin.cid.toString())
      expect(await ipfs.has([pin.cid])).toEqual([false])
      expect(await pinStored(ipfs, [pin])).toEqual([undefined])
      expect(await ipfs.sizes([pin])).toEqual([undefined])
      await ipfs.collectGarbage()
      expect(await readable(ipfs, sound, rotten)).toEqual([true, false])

      await store(ipfs, rotten)
      expect(await ipfs.verify(pin, everything(100))).toMatchObject({ lost: [], copy: { state: 'complete' } })
      expect(await damagedPins()).not.toContain(pin.cid.toString())
    })

    it('verify() repairs a damaged block from another node', async () => {
      const rotten = leaf()
      const pin = await storeAndPin(other, parent(rotten), rotten)
      await fetchPin(ipfs, pin.cid, { ...pin, origins: (await other.id()).addresses })
      node.damage(rotten.bytes)
      expect(await ipfs.verify(pin, everything(15_000))).toMatchObject({
        repaired: 1,
        lost: [],
        copy: { state: 'complete' },
      })
      expect(await readable(ipfs, rotten)).toEqual([true])
    })

    it('verify() reads blocks once that several pins share, and reports the time of the oldest check', async () => {
      const shared = [leaf(), leaf(), leaf()]
      const [one, two] = [leaf(), leaf()]
      const [first, second] = [parent(...shared, one), parent(...shared, two)]
      await storeAndPin(ipfs, first, ...shared, one)
      await storeAndPin(ipfs, second, two)
      const options = { sinceMs: Date.now(), repairTimeoutMs: 100 }
      await expect.poll(Date.now, { interval: 1 }).toBeGreaterThan(options.sinceMs)

      const { blocks, copy } = await ipfs.verify(pinOf(first), options)
      expect(blocks).toBe(5)
      expect(copy).toMatchObject({ bytes: first.bytes.length + 400 })
      expect(copy.state === 'complete' && copy.checkedMs).toBeGreaterThan(options.sinceMs)
      expect(await ipfs.verify(pinOf(second), options)).toMatchObject({ blocks: 2 })
      expect(await ipfs.verify(pinOf(first), options)).toMatchObject({ blocks: 0 })
    })

    it('verify() reads shared blocks once if two checks run at the same time', async () => {
      const shared = [leaf(), leaf(), leaf()]
      const [one, two] = [leaf(), leaf()]
      const first = await storeAndPin(ipfs, parent(...shared, one), ...shared, one)
      const second = await storeAndPin(ipfs, parent(...shared, two), two)
      const options = { sinceMs: Date.now() + 1, repairTimeoutMs: 100 }
      await expect.poll(Date.now, { interval: 1 }).toBeGreaterThan(options.sinceMs)

      const results = await Promise.all([ipfs.verify(first, options), ipfs.verify(second, options)])
      expect(results[0].blocks + results[1].blocks).toBe(7)
    })

    it('verify() skips the blocks of its bases, and does not count them as checked', async () => {
      const shared = [leaf(), leaf(), leaf()]
      const added = leaf()
      const old = await storeAndPin(ipfs, parent(...shared), ...shared)
      const pin = await storeAndPin(ipfs, parent(...shared, added), added)
      const options = { sinceMs: Date.now() + 1, repairTimeoutMs: 100 }
      await expect.poll(Date.now, { interval: 1 }).toBeGreaterThan(options.sinceMs)

      const { blocks, copy } = await ipfs.verify(pin, { ...options, bases: [old.cid] })
      expect(blocks).toBe(2)
      expect(copy.state === 'complete' && copy.checkedMs).toBeLessThanOrEqual(options.sinceMs)
      expect(await ipfs.verify(pin, options)).toMatchObject({ blocks: 4 })
    })

    it('fails to read a damaged file in every format, and reports its pin', async () => {
      const film = bytesOf(900_000, 1)
      const root = await addAndPin(['d/film', film], ['d/good', 'good'])
      node.damage(film.subarray(800_000, 800_032))
      reported.length = 0

      for (const format of ['file', 'tar', 'car'] as const) {
        await expect(read(impatient, root, 'film', format)).rejects.toThrow(kind.damageError)
        expect(reported.splice(0)).toEqual(kind.callsOnDamage ? [root.toString()] : [])
      }
      expect(await damagedPins(impatient)).toContain(root.toString())
      expect(String(await read(ipfs, root, 'good'))).toBe('good')
    })

    it('gives a reader that hashes by itself no damaged block, and still records the damage', async () => {
      const [sound, rotten] = [leaf(), leaf()]
      const { cid: pin } = await storeAndPin(ipfs, parent(sound, rotten), sound, rotten)
      node.damage(rotten.bytes)
      const getBlock = createBlockReader({
        request: (cids) => impatient.blocks(cids, { pin }),
        requestUnchecked: (cids) => impatient.blocks(cids, { pin, unchecked: true }),
        unreadable: () => new Error('unreadable'),
        broken: () => new Error('broken'),
      })
      const [first, second] = await Promise.allSettled([getBlock(sound.cid), getBlock(rotten.cid)])
      expect(first.status === 'fulfilled' && Buffer.compare(first.value, sound.bytes)).toBe(0)
      expect(second).toMatchObject({ reason: { message: 'unreadable' } })
      expect(await damagedPins(impatient)).toContain(pin.toString())
    })

    it('does not take another file for a name in a damaged directory', async () => {
      const root = await addAndPin(['d/b-name', 'b'], ['d/c-name', 'c'])
      node.damage(Buffer.from('b-name'))
      await expect(read(impatient, root, 'c-name')).rejects.toThrow(kind.damageError)
    })
  })
}
