import { silentLogger } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'
import { sha256 } from 'multiformats/hashes/sha2'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'

import { openNode } from '../src/node.ts'
import { addPin } from './open-nodes.ts'

it('finishes a waiting pin when its block is uploaded', async ({ signal }) => {
  const directory = await mkdtemp(join(tmpdir(), 'pinset-node-'))
  const node = await openNode({ logger: silentLogger }, { directory, listen: [] })
  onTestFinished(async () => {
    await node.close()
    await rm(directory, { recursive: true })
  })
  const bytes = Buffer.from('late block')
  const cid = CID.createV1(raw.code, await sha256.digest(bytes))
  const pin = addPin(node.pins, { cid, isRecursive: true }, signal)
  await setImmediate() // now the pin waits for other nodes

  await node.store.begin().put(cid, bytes)
  await pin
  expect(node.pins.table.get(cid)).toBeDefined()
})
