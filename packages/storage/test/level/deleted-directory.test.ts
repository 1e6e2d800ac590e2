/** A system lets a process write to files that were deleted. Such writes are lost when the process ends. */
import { cp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { isWindows } from '../../../../test/support/tools.ts'
import { LevelEnvironment } from '../../src/index.ts'
import { entry, openFresh, persister, temporaryDirectory } from '../support/storages.ts'

describe.skipIf(isWindows)('an open log', () => {
  it.each(['deleted', 'replaced'])('refuses writes 100 ms after its directory was %s', async (what) => {
    const [directory, copy] = [await temporaryDirectory(), await temporaryDirectory()]
    const storage = await openFresh(new LevelEnvironment(directory))
    const write = persister(storage)
    await write({ entries: [entry(2, 1)] })

    await cp(join(directory, 'consensus'), copy, { recursive: true })
    await rm(join(directory, 'consensus'), { recursive: true })
    if (what === 'replaced') await cp(copy, join(directory, 'consensus'), { recursive: true })

    const later = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 100)
    onTestFinished(() => later.mockRestore())
    await expect(write({ entries: [entry(3, 1)] })).rejects.toThrow(/was deleted or replaced.*restart/u)
    expect(storage.hasFailedWrite, 'so the peer does not open an older copy by itself').toBe(false)
  })
})
