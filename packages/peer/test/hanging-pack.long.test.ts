import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { closeSync, constants, openSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'

import { cidOf, startPeer, until } from '../../../test/support/peers/index.ts'
import { isWindows } from '../../../test/support/tools.ts'

describe.skipIf(isWindows)('a read of a pack that hangs in the peer', () => {
  it('stops neither a restart nor a write', async () => {
    await using peer = await startPeer()
    const content = randomBytes(1 << 20).toString('hex')
    const { '': folder } = await peer.add('root', 'name=large', { file: content })
    const read = async (): Promise<boolean> => (await peer.ask('root', `GET /ipfs/${folder}/file`)).text === content

    // Opening this pipe waits until somebody writes.
    const path = join(await peer.writeFiles({}), 'pipe')
    execFileSync('mkfifo', [path])
    const listeners = process.listenerCount('exit')
    await using _ = {
      async [Symbol.asyncDispose]() {
        const writer = openSync(path, constants.O_RDWR)
        await until(() => process.listenerCount('exit') === listeners).finally(() => closeSync(writer))
      },
    }
    const ranges = vi.spyOn(peer.node.store.disk, 'fileRanges')
    ranges.mockImplementation(async (locations) => locations.map((location) => ({ ...location, path })))
    expect(await read()).toBe(true)

    await peer.restart()

    const { outcome } = await peer.cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: await cidOf('new') })
    expect(outcome.kind).toBe('pinned')
    expect(await read()).toBe(true)
    expect(process.listenerCount('exit'), 'the read still hangs').toBe(listeners + 1)
  })
})
