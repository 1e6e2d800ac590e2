import { MemoryDisk } from '@pinset/storage/testing'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { expect, it, onTestFinished } from 'vitest'

import { restoreReplica, startReplica } from '../../src/index.ts'
import { NOTES, notes } from '../support/notes-machine.ts'
import { TestReplica } from '../support/test-replicas.ts'

it('restores into the storage of the program, despite a power cut at each write', async () => {
  const { replica } = await TestReplica.found()
  await replica.propose({ key: 'x', value: 'saved' })
  const backup = await buffer(replica.backup())

  const directory = await mkdtemp(join(tmpdir(), 'own-storage-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  const disk = new MemoryDisk({ location: directory })
  const options = { directory, machine: notes, secret: 'ab'.repeat(32), storage: () => disk.mount() }

  const errors: string[] = []
  for (let cutAt = 0; errors.length === cutAt && cutAt < 50; cutAt++) {
    let events = 0
    disk.intercept = () => {
      if (events === cutAt) disk.crash()
      events += 1
    }
    await restoreReplica({ ...options, backup }).catch((error: unknown) => errors.push(String(error)))
  }
  disk.intercept = null
  expect([...new Set(errors)]).toEqual([expect.stringContaining('has crashed')])

  await using node = await startReplica({ ...options, listen: ['/ip4/127.0.0.1/tcp/0'], mode: { kind: 'wait' } })
  expect((await node.get(NOTES, ['x'])).values).toEqual(['saved'])
  expect(await readdir(directory)).not.toContain('consensus')
}, 30_000)
