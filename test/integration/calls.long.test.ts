/** Counts the calls that a pin causes on real peers, so that they cannot return unnoticed. */
import { afterAll, describe, expect, it, vi } from 'vitest'

import { PinsetConsensus } from '../../packages/consensus/src/pinset-consensus.ts'
import { blocksToCar, cidOf, json, multipart, startCluster, until, type UserName } from '../support/peers/index.ts'

describe('a small pin whose peer has the content', async () => {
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
      // A fetch pins its blocks at its end.
      return (fetch.mock.invocationCallOrder[0] ?? Infinity) < (pinStored.mock.invocationCallOrder[0] ?? Infinity)
    })

    expect(fetch).toHaveBeenCalledExactlyOnceWith(
      [expect.anything()],
      expect.objectContaining({ holderNodes: [expect.any(String)] }),
    )
  })

  it.each(['root', 'alice'] as const)('shares its report with the other pins of a list of %s', async (user) => {
    using logUpdates = vi.spyOn(PinsetConsensus.prototype, 'logUpdates')
    const texts = Array.from({ length: 600 }, (_, at) => `${user[0]} ${at}`.padEnd(at + 10))
    const cids = await Promise.all(texts.map(cidOf))

    await pinList(user, texts)

    await until(async () => {
      const { records } = await other.cluster.find(cids)
      return records.every((record, at) => record?.pin.bytes === at + 10 && record.pin.visibility === 'private')
    })
    expect(logUpdates.mock.calls.length).toBeLessThan(20)
  })

  it('is written in a list without a read at the leader', async () => {
    using find = vi.spyOn(PinsetConsensus.prototype, 'find')
    await other.ask('root', 'POST /pins', { body: 'bafkqac3imvwgy3zao5xxe3de\n' })
    expect(find.mock.calls.filter(([, options]) => options?.consistency === 'linearizable')).toEqual([])
  })
})
