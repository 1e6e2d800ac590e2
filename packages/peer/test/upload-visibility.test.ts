import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import { parseCid, visibilityOf } from '@pinset/model'
import { VisibilityGate } from '@pinset/privacy'
import { afterAll, describe, expect, it, vi } from 'vitest'

import { startPeer } from '../../../test/support/peers/index.ts'

const peer = await startPeer()
afterAll(() => peer.stop())

describe('an upload without a visibility', () => {
  it.each(['private', 'public'] as const)(
    'publishes nothing if its %s pin is removed at the same time',
    async (visibility) => {
      const { '': root } = await peer.add('root', `visibility=${visibility}`, { 'a.txt': visibility })
      const cid = parseCid(root)

      // The upload still finds the pin, but comes after its removal in the log.
      const [, { outcome }] = await Promise.all([
        peer.cluster.unpin(cid),
        peer.cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid, bytes: 100 }, { isUpload: true }),
      ])
      expect(outcome.kind === 'pinned' && visibilityOf(outcome.pin)).toBe('private')
    },
  )

  // With a label, the write has no condition that would notice the removal.
  it('publishes nothing if its public pin with a label is removed right after the decision', async () => {
    const { '': root } = await peer.add('root', 'visibility=public', { 'a.txt': 'with a label' })
    const request = { ...DEFAULT_PIN_OPTIONS, cid: parseCid(root), name: 'label' }
    await peer.cluster.pin(request)

    using admit = vi.spyOn(VisibilityGate.prototype, 'admit')
    admit.mockImplementationOnce(async function (this: VisibilityGate, ...given) {
      const admitted = await this.admit(...given)
      await peer.cluster.unpin(request.cid)
      return admitted
    })
    const { outcome } = await peer.cluster.pin({ ...request, bytes: 100 }, { isUpload: true })

    expect(outcome.kind === 'pinned' && visibilityOf(outcome.pin)).toBe('private')
  })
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
