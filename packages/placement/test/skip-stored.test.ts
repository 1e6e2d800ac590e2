import { carSection, cidOf } from '@pinset/dag'
import { randomBytes } from 'node:crypto'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { expect, it } from 'vitest'

import { skipStored } from '../src/pool/upload/skip-stored.ts'

it('leaves out the stored blocks, and frees no memory of its source', async () => {
  const sizes = [100, 20_000, 200_000, 30_000]
  const blocks = sizes
    .map((size) => randomBytes(size))
    .map((bytes) => ({ cid: cidOf(bytes, 'raw', 'sha2-256', 1), bytes }))
  const isLast = async (cids: readonly unknown[]): Promise<boolean[]> => cids.map((_, at) => at === cids.length - 1)

  const sent = await buffer(
    skipStored(Readable.from(blocks.flatMap(carSection)), {
      fitsUnusedSpace: async () => false,
      areStored: isLast,
      arePinned: isLast,
      onSkipped: async () => {},
    }),
  )

  expect(blocks.map(({ bytes }) => bytes.length)).toEqual(sizes)
  expect(sent.equals(Buffer.concat(blocks.slice(0, -1).flatMap(carSection)))).toBe(true)
})
