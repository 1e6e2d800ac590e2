import { silentLogger } from '@pinset/interface'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'

import { LevelEnvironment } from '../../storage/src/index.ts'
import { VerifiedCopies, type VerifiedCopy } from '../src/kubo/verified-copies.ts'
import { leaf } from './conformance/blocks.ts'

const ENTRY: VerifiedCopy = { mode: 'recursive', copy: { bytes: 7, checkedMs: 1000 } }

describe('VerifiedCopies', () => {
  it('finds and forgets entries that are not written yet, and writes the others when it is closed', async () => {
    const path = await mkdtemp(join(tmpdir(), 'pinset-verified-'))
    onTestFinished(() => rm(path, { recursive: true }))
    const open = (): VerifiedCopies =>
      Object.assign(new VerifiedCopies(new LevelEnvironment(path), silentLogger), { nodeId: 'kubo' })
    const [sound, damaged] = [leaf().cid, leaf().cid]

    const before = open()
    before.set(sound, ENTRY)
    before.set(damaged, ENTRY)
    await before.forget([damaged])
    expect(await before.get([sound, damaged])).toEqual([ENTRY, undefined])
    await before.close()

    const after = open()
    expect(await after.get([sound, damaged])).toEqual([ENTRY, undefined])
    await after.close()
  })
})
