/** A real Kubo on a disk that is full, or whose reads hang. */
import { silentLogger } from '@pinset/interface'
import { execFileSync } from 'node:child_process'
import { globSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { canMountLoopDisks, LoopDisks } from '../../../test/support/processes/loop-disks.ts'
import { HANG_MS, KuboConnector } from '../src/index.ts'
import { fetchPin, leaf, parent, readable, store, storeAndPin } from './conformance/blocks.ts'
import { collect, must } from './samples.ts'

const POLL = { timeout: 30_000, interval: 500 }

async function connect(kubo: TestKubo): Promise<KuboConnector> {
  const ipfs = new KuboConnector({ api: kubo.socket, clusterId: () => '0123456789abcdef', logger: silentLogger })
  onTestFinished(() => ipfs.stop())
  await ipfs.id()
  return ipfs
}

describe.skipIf(!hasKubo)('the disk of a Kubo', { timeout: 180_000 }, () => {
  it('has a write error after a failed upload or fetch, until it has space again', async ({ skip }) => {
    if (!canMountLoopDisks('a full Kubo')) skip()
    const folder = mkdtempSync(join(tmpdir(), 'pinset-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    using disks = new LoopDisks()
    await disks.create(folder)
    await using kubo = await TestKubo.start({ parent: disks.outside(folder) })
    await using source = await TestKubo.start()
    await kubo.call(`swarm/connect?arg=${await source.address()}`)

    const leaves = Array.from({ length: 12 }, () => leaf(500_000))
    const [root, kept, absent] = [parent(...leaves), leaf(), leaf(1_000_000)]
    const [uploading, fetching, beginning] = [await connect(kubo), await connect(kubo), await connect(kubo)]
    const findErrors = (): Promise<unknown> =>
      Promise.all([uploading, fetching, beginning].map(async (ipfs) => (await ipfs.state()).writeError))
    await store(await connect(source), absent, root, ...leaves)
    await store(uploading, root, kept)

    await disks.run('sh', '-c', 'fallocate -l 2G "$0"; cat /dev/zero >> "$0"; true', join(folder, 'filler'))
    await expect(store(uploading, ...leaves)).rejects.toThrow(/IPFS node/u)
    await expect(fetchPin(fetching, root.cid)).rejects.toThrow(/IPFS node/u)
    await expect(fetchPin(beginning, absent.cid)).rejects.toThrow(/IPFS node/u)
    await expect.poll(findErrors, POLL).toEqual(Array(3).fill(expect.stringContaining('the disk of Kubo is full')))
    expect(await readable(uploading, kept)).toEqual([true])

    await disks.run('rm', join(folder, 'filler'))
    await expect.poll(findErrors, POLL).toEqual([undefined, undefined, undefined])
    expect(await kubo.call('pin/ls'), 'a test block is pinned').not.toContain('bafk')
    await storeAndPin(uploading, root, ...leaves)
  })

  it('has a read error while a stored block has not come for a minute', async () => {
    await using kubo = await TestKubo.start()
    const [ipfs, block] = [await connect(kubo), leaf(1234)]
    const findError = async (): Promise<string | undefined> => (await ipfs.state()).readError
    await store(ipfs, block)
    const files = globSync(join(dirname(kubo.socket), 'blocks', '*', '*.data'))
    const path = must(files.find((file) => statSync(file).size === block.bytes.length))
    rmSync(path)
    execFileSync('mkfifo', [path]) // stands for a disk that does not respond

    await collect(ipfs.blocks([block.cid], { waitMs: 1500 }))
    expect(await findError()).toBeUndefined()

    const now = performance.now.bind(performance)
    using _ = vi.spyOn(performance, 'now').mockImplementation(() => now() + HANG_MS)
    expect(await findError()).toContain('reads from the disk of Kubo hang')

    await expect.poll(() => (writeFileSync(path, '', { flag: 'r+' }), findError()), POLL).toBeUndefined()
  })
})
