/** Counts the calls that a pin causes on real peers, so that they cannot return unnoticed. */
import { afterAll, describe, expect, it, vi } from 'vitest'

import { PinsetConsensus } from '../../packages/consensus/src/pinset-consensus.ts'
import { blocksToCar, cidOf, json, multipart, startCluster, until, type UserName } from '../peers/index.ts'

describe('a small pin whose peer has the content @long', async () => {
  const cluster = await startCluster(2)
  afterAll(cluster.stop)
  const [holder, other = holder] = cluster.peers
  await other.cluster.users.setQuota('alice', { maxBytes: 1e9 })

  async function upload(query: string, content: string): Promise<string> {
    return String(json(await holder.ask('root', `POST /add?${query}`, multipart([{ path: 'file', content }])))['cid'])
  }

  async function pinList(user: UserName, texts: readonly string[]): Promise<void> {
    const blocks = await Promise.all(texts.map(async (text) => ({ cid: await cidOf(text), bytes: Buffer.from(text) })))
    await holder.addCar('root', 'no-pin=true', blocksToCar([], blocks))

    const body = blocks.map(({ cid }) => `${cid.toString()}\n`).join('')
    await other.ask(user, 'POST /pins', { body, headers: { 'content-type': 'application/octet-stream' } })
  }

  const PINS = {
    'an upload': (content: string) => upload('', content),
    async 'a pin by CID'(content: string) {
      const cid = await upload('no-pin=true', content)
      await holder.ask('root', `POST /pins/${cid}`)
      return cid
    },
  }

  it.each(['an upload', 'a pin by CID'] as const)('takes one call on another peer: %s', async (kind) => {
    using pinStored = vi.spyOn(other.node.pins, 'addPresent')
    using fetch = vi.spyOn(other.node.pins, 'addMany')
    let pins = 0

    // The first pins may come before the peers know each other's nodes.
    await until(async () => {
      pinStored.mockClear()
      fetch.mockClear()
      pins += 1
      await other.untilPinned(await PINS[kind](`${kind} ${pins}`))
      return pinStored.mock.calls.length === 0
    })

    expect(fetch).toHaveBeenCalledExactlyOnceWith(
      [expect.anything()],
      expect.objectContaining({ sources: [expect.any(String)] }),
    )
  })

  it.each(['root', 'alice'] as const)(
    'gets its size and its holder in the first write of a list of %s',
    async (user) => {
      using logPins = vi.spyOn(PinsetConsensus.prototype, 'logPins')
      let lists = 0

      // On a slow machine, a list does not wait for the holder.
      await until(async () => {
        logPins.mockClear()
        lists += 1
        await pinList(
          user,
          Array.from({ length: 600 }, (_, at) => `${user[0]}${lists} ${at}`.padEnd(at + 10)),
        )
        return logPins.mock.calls.every(([, options]) => options?.holder === holder.peerId)
      })

      const sizes = logPins.mock.calls.flatMap(([requests]) => requests.map(({ bytes = 0 }) => bytes))
      expect(sizes.toSorted((a, b) => a - b)).toEqual(Array.from({ length: 600 }, (_, at) => at + 10))
    },
  )
})
