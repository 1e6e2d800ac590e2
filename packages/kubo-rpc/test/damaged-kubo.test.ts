/** Kubo does not check the hashes of its own blocks. */
import { silentLogger } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/kubo/test-kubo.ts'
import { KuboConnector } from '../src/index.ts'
import { read } from './reading.ts'
import { bytesOf, collect, file, must, streamOf } from './samples.ts'

describe.skipIf(!hasKubo)('KuboConnector with a flipped bit in the store of Kubo', () => {
  const FILM = Buffer.from(bytesOf(900_000, 1))
  const reported: string[] = []
  let kubo: TestKubo
  let ipfs: KuboConnector

  beforeAll(async () => {
    kubo = await TestKubo.start()
    const onDamage = (pin: CID): number => reported.push(pin.toString())
    ipfs = new KuboConnector({ api: kubo.socket, clusterId: () => '0123456789abcdef', logger: silentLogger, onDamage })
  })
  afterAll(async () => {
    await ipfs.stop()
    await kubo[Symbol.asyncDispose]()
  })

  /** Flips the first bit of these bytes in the block that has them. */
  const flip = (bytes: Buffer): void => {
    const blocks = join(dirname(kubo.socket), 'blocks')
    for (const name of readdirSync(blocks, { recursive: true, encoding: 'utf8' })) {
      const block = name.endsWith('.data') ? readFileSync(join(blocks, name)) : Buffer.of()
      const at = block.indexOf(bytes)
      if (at !== -1) writeFileSync(join(blocks, name), block.fill(block.readUint8(at) ^ 1, at, at + 1))
    }
  }

  it('fails to read a damaged file in every format, and reports its pin', async () => {
    const root = must((await collect(ipfs.add(streamOf([file('d/film', FILM), file('d/good', 'good')])))).at(-1)).cid
    // The tracker repairs a pin. Without a pin, the first read would let Kubo drop the block.
    await ipfs.pin(root, { mode: 'recursive' })
    flip(FILM.subarray(800_000, 800_032))

    for (const format of ['file', 'tar', 'car'] as const) {
      await expect(read(ipfs, root, 'film', format)).rejects.toThrow(/is damaged in the IPFS node/u)
      expect(reported.splice(0)).toEqual([root.toString()])
    }
    expect(String(await read(ipfs, root, 'good'))).toBe('good')
  })

  it('notices that Kubo has lost its pins between two health checks', async () => {
    const added = await collect(ipfs.add(streamOf([file('kept', 'this pin stays'), file('removed', 'small')])))
    for (const { cid } of added) await ipfs.pin(cid, { mode: 'recursive' })
    await ipfs.unpin(must(added[1]).cid)
    const { instance } = await ipfs.storeHealth()
    expect((await ipfs.storeHealth()).instance).toBe(instance)
    await kubo.stop()
    rmSync(join(dirname(kubo.socket), 'datastore'), { recursive: true })
    await kubo.resume()
    expect((await ipfs.storeHealth()).instance).not.toBe(instance)
  })

  it('does not take another file for a name in a damaged directory', async () => {
    const root = must((await collect(ipfs.add(streamOf([file('d/b-name', 'b'), file('d/c-name', 'c')])))).at(-1)).cid
    await ipfs.pin(root, { mode: 'recursive' })
    flip(Buffer.from('b-name'))
    await expect(read(ipfs, root, 'c-name')).rejects.toThrow(/is damaged/u)
  })
})
