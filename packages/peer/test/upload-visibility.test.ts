import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import { parseCid, visibilityOf } from '@pinset/model'
import { afterAll, describe, expect, it } from 'vitest'

import { startPeer } from '../../../test/support/peers/index.ts'

const peer = await startPeer()
afterAll(() => peer.stop())

describe('an upload without a visibility', () => {
  it.each(['private', 'public'] as const)(
    'publishes nothing if its %s pin is removed at the same time',
    async (visibility) => {
      const { '': root } = await peer.add('root', `visibility=${visibility}`, { 'a.txt': visibility })
      const cid = parseCid(root)

      // The upload still finds the pin, but comes after its removal in the log. With factors, it has no condition.
      const copies = { replicationFactorMin: -1, replicationFactorMax: -1 }
      const [, { outcome }] = await Promise.all([
        peer.cluster.unpin(cid),
        peer.cluster.pin({ ...DEFAULT_PIN_OPTIONS, ...copies, cid, bytes: 100 }, { isUpload: true }),
      ])
      expect(outcome.kind === 'pinned' && visibilityOf(outcome.pin)).toBe('private')
    },
  )
})

describe('a pin of an uploaded CID', () => {
  it('publishes nothing if the private pin is removed at the same time', async () => {
    const { '': root } = await peer.add('root', 'name=old', { 'a.txt': 'by its CID' })
    const cid = parseCid(root)

    const [, { outcome }] = await Promise.all([
      peer.cluster.unpin(cid),
      peer.cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid }),
    ])
    expect(outcome.kind === 'pinned' && visibilityOf(outcome.pin)).toBe('private')
  })
})
