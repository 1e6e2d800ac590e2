import { type PeerId, silentLogger } from '@pinset/interface'
import { LevelEnvironment, StateFile } from '@pinset/storage'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'

import { openAddressBook } from '../../src/start/address-book.ts'

describe('openAddressBook()', () => {
  it('has the newest addresses after a restart, and none if the file is damaged', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'pinset-addresses-'))
    onTestFinished(() => rm(directory, { recursive: true }))
    const environment = new LevelEnvironment(directory)
    const file = new StateFile({ environment, logger: silentLogger }, 'addresses.json')
    const book = await openAddressBook(file)
    const at = (port: number): Map<PeerId, string> => new Map([['bob' as PeerId, `/dns4/bob.example/tcp/${port}`]])
    for (const port of [1, 2, 3]) book.save(at(port))
    await book.close()
    expect((await openAddressBook(file)).lastGood).toEqual(at(3))

    for (const damaged of ['{"bob', 'null', '{"bob":7}', '{"bob":"somewhere"}']) {
      await writeFile(join(directory, 'addresses.json'), damaged)
      expect((await openAddressBook(file)).lastGood.size).toBe(0)
    }
  })
})
