import { InvalidRequestError, PeerUnreachableError, type StartNetwork } from '@pinset/replica'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import {
  type Counter,
  createDirectory,
  createSecret,
  joinCounter,
  LOOPBACK,
  startCounter,
  startLibp2p,
  sumOf,
  waitForVoters,
} from './programs.ts'

const listen = LOOPBACK

function withoutPeerId({ addresses: [address = ''] }: Counter): string {
  return address.replace(/\/p2p\/.*/u, '')
}

describe('a node that joins without a vote', () => {
  it.each(['join', 'wait'] as const)('in the mode %s gets none until it is asked', async (kind) => {
    const first = await startCounter({ listen })
    const mode = kind === 'join' ? ({ kind, addresses: first.addresses, vote: 'off' } as const) : { kind }
    const options = { listen, mode, directory: createDirectory() }
    let reader = await startCounter(options)
    if (kind === 'wait') await first.addPeer(reader.addresses[0] ?? '', { vote: 'off' })
    await reader.ready()
    await reader.propose(7)

    for (const losesDatabase of [false, true]) {
      await reader.stop()
      if (losesDatabase) rmSync(join(options.directory, 'consensus'), { recursive: true })
      reader = await startCounter(options)
      await reader.ready()
      expect(await sumOf(reader)).toBe(7)
    }

    // The leader promotes the learner that has waited longest first.
    const later = await joinCounter(first, { listen })
    await waitForVoters(first, [first, later])
    expect(first.members().find(({ peerId }) => peerId === reader.peerId)).toMatchObject({ vote: 'off' })

    await first.changeMember(reader.peerId, { vote: 'auto' })
    await waitForVoters(first, [first, later, reader])
  })

  it('gets an error for a setting that would have no effect', async () => {
    const first = await startCounter({ listen })
    const [address = ''] = (await joinCounter(first, { listen })).addresses
    await expect(first.addPeer(address, { vote: 'off' })).rejects.toThrow('is a member already')

    const vote = false as never
    await expect(first.addPeer(address, { vote })).rejects.toThrow('vote` is wrong')
    await expect(startCounter({ listen, mode: { kind: 'join', addresses: [address], vote } })).rejects.toThrow(
      'vote` is wrong',
    )
  })
})

describe.each<[string, () => Promise<StartNetwork>]>([
  ['listen', async () => ({ listen })],
  ['libp2p', async () => ({ libp2p: await startLibp2p() })],
])('an address without a peer id, with the option `%s`', (_, createNetwork) => {
  it('is enough to join, and to add a node', async () => {
    const first = await startCounter(await createNetwork())
    await first.propose(3)

    const mode = { kind: 'join', addresses: [withoutPeerId(first)] } as const
    const second = await joinCounter(first, { ...(await createNetwork()), mode })
    const third = await startCounter({ ...(await createNetwork()), mode: { kind: 'wait' } })
    expect(await second.addPeer(withoutPeerId(third))).toMatchObject({ peerId: third.peerId })

    await third.ready()
    expect(await sumOf(third)).toBe(3)
  })

  it('adds no node with another secret', async () => {
    const first = await startCounter(await createNetwork())
    const stranger = await startCounter({ ...(await createNetwork()), secret: createSecret(), mode: { kind: 'wait' } })

    const adding = first.addPeer(withoutPeerId(stranger))
    await expect(adding).rejects.toBeInstanceOf(PeerUnreachableError)
    await expect(adding).rejects.toThrow('another secret')
    await expect(first.addPeer(withoutPeerId(first))).rejects.toBeInstanceOf(PeerUnreachableError)
    for (const address of ['', 'localhost:9096']) {
      await expect(first.addPeer(address)).rejects.toBeInstanceOf(InvalidRequestError)
    }
    expect(first.members()).toHaveLength(1)
  })
})
