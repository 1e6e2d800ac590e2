import { silentLogger } from '@pinset/interface'
import { expect, it, onTestFinished, vi } from 'vitest'

import { Jobs } from '../src/tracker/jobs.ts'
import { WorkTable } from '../src/tracker/work-table.ts'
import { pinOf } from './fakes/samples.ts'
import { consensus, environment, useTracker } from './tracker-fixture.ts'

useTracker()

it('does not begin a job again that is written to disk while a comparison looks for it', async () => {
  const jobs = new Jobs(
    { consensus, logger: silentLogger },
    {
      concurrency: 1,
      capacity: 1,
      newSliceMs: 1,
      retryDelayMs: 1,
      maxRetryDelayMs: 1,
      isAllocatedHere: () => true,
      isBehind: () => false,
      hasDisconnections: () => false,
      onCopy: () => {},
      onResult: () => {},
      onChange: () => {},
      signal: new AbortController().signal,
    },
  )
  await jobs.open(environment)
  onTestFinished(() => jobs.close(true))
  const pin = pinOf('a')
  jobs.change(pin.cid, 'pin', pin, { dueMs: Date.now() + 60_000 })
  const reading = vi.spyOn(WorkTable.prototype, 'get').mockImplementationOnce(async () => {
    await jobs.write()
    return [undefined]
  })
  onTestFinished(() => reading.mockRestore())
  expect(await jobs.addMissing([pin.cid], 'pin')).toBe(0)
})
