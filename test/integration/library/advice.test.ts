import { type Advise, RefusedError } from '@pinset/replica'
import { describe, expect, it } from 'vitest'

import { createSecret, LOOPBACK as listen, startCounter } from './programs.ts'

const advise: Advise = (diagnosis) => (diagnosis.code === 'last-voter' ? `Keep ${diagnosis.peerId}` : undefined)

function adviseWrongly(): never {
  throw new Error('a mistake')
}

describe('a failure whose remedy depends on the program', () => {
  it("comes from the leader with its code, its facts and the program's advice", async () => {
    const leader = await startCounter({ listen, advise, name: 'alice' })
    const learner = await startCounter({
      listen,
      advise,
      mode: { kind: 'join', addresses: leader.addresses, vote: 'off' },
    })
    await learner.ready()

    const removal = learner.rmPeer(leader.peerId)
    await expect(removal).rejects.toThrow(RefusedError)
    await expect(removal).rejects.toMatchObject({
      message: `alice has the only vote, so it cannot be removed. Keep ${leader.peerId}`,
      diagnosis: { code: 'last-voter', peerId: leader.peerId },
    })
  })

  it('names its code if the program gives no advice', async () => {
    const first = await startCounter({ listen })
    const address = first.addresses[0]?.replace(/\/p2p\/.*/u, '') ?? ''

    for (const none of [undefined, advise, adviseWrongly]) {
      await expect(startCounter({ listen: [address], advise: none })).rejects.toMatchObject({
        message: `cannot listen on ${address}: the port is in use [port-in-use]`,
        diagnosis: { code: 'port-in-use', address },
      })
    }
  })

  it('keeps its diagnosis when it is the cause of another error', async () => {
    const first = await startCounter({ listen })
    const stranger = await startCounter({ listen, secret: createSecret(), mode: { kind: 'wait' } })
    await expect(first.addPeer(stranger.addresses[0] ?? '')).rejects.toHaveProperty('diagnosis.code', 'other-secret')
  })
})
