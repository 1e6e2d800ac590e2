/** The scrub reads small copies together, and still finds the damage in each of them. */
import { DagCheck } from '@pinset/dag'
import { CID } from 'multiformats/cid'
import { glob, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { blocksToCar, folderToCar, type InProcessPeer, startPeer, until } from '../support/peers/index.ts'

const PINS = 50
const SCRUBS_OFTEN = { 'scrub.every': '2s' }

/** One upload, so all copies are due at the same time. Each pin is a folder with one file. */
async function startWithSmallPins(): Promise<{ peer: InProcessPeer; roots: readonly CID[] }> {
  const peer = await startPeer()
  onTestFinished(peer.stop)

  const folders = await Promise.all(Array.from({ length: PINS }, (_, n) => folderToCar({ page: `page <${n}>` })))
  const roots = folders.map(({ cid }) => CID.parse(cid))
  await peer.addCar(
    'root',
    '',
    blocksToCar(
      roots,
      folders.flatMap(({ blocks }) => blocks),
    ),
  )
  for (const root of roots) await peer.untilPinned(root)
  return { peer, roots }
}

function countCheckedSince(peer: InProcessPeer, roots: readonly CID[], sinceMs: number): number {
  return roots.filter((cid) => (peer.node.pins.copy({ cid, isRecursive: true })?.checkedMs ?? 0) > sinceMs).length
}

describe('the scrub', () => {
  it('reads many small copies with a few calls', async () => {
    const { peer, roots } = await startWithSmallPins()
    using run = vi.spyOn(DagCheck.prototype, 'run')
    const sinceMs = Date.now()

    await peer.restart({ settings: SCRUBS_OFTEN })
    await until(async () => countCheckedSince(peer, roots, sinceMs) === PINS)

    expect(new Set(run.mock.contexts).size).toBeLessThan(PINS / 5)
  })

  it('restores a pin that the node has lost unnoticed, and removes a surplus pin', async () => {
    const { peer, roots } = await startWithSmallPins()
    const [lost, removed] = roots as [CID, CID]
    await peer.restart({ settings: SCRUBS_OFTEN })
    const { table } = peer.node.pins
    await peer.ask('root', `DELETE /pins/${String(removed)}`)
    await until(async () => table.get(removed) === undefined)

    table.put({ cid: removed, isRecursive: true, clusterId: table.get(lost)?.clusterId ?? '' })
    table.delete(lost)

    await expect
      .poll(() => [lost, removed].map((cid) => table.get(cid) !== undefined), { timeout: 30_000 })
      .toEqual([true, false])
  })

  it('reports a damaged small copy, and still checks all others', async () => {
    const { peer, roots } = await startWithSmallPins()
    const [pack = ''] = await Array.fromAsync(glob(join(peer.directory, '**', '*.car')))
    const sinceMs = Date.now()

    await peer.restart({
      settings: SCRUBS_OFTEN,
      async whileStopped() {
        await writeFile(pack, (await readFile(pack, 'latin1')).replace('page <7>', 'page <?>'), 'latin1')
      },
    })

    await until(async () => countCheckedSince(peer, roots, sinceMs) === PINS - 1)
    await until(async () => (await peer.ask('root', `GET /pins/${String(roots[7])}`)).text.includes('damaged'))
    expect(peer.node.pins.table.damaged(PINS)).toEqual([String(roots[7])])
  })
})
