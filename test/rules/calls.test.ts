/** Counts the calls that a pin causes on real peers, so that they cannot return unnoticed. */
import { afterAll, describe, expect, it, vi } from 'vitest'

import { json, multipart, startCluster, until } from '../peers/index.ts'

describe('a small pin whose peer has the content @long', async () => {
  const cluster = await startCluster(2)
  afterAll(cluster.stop)
  const [holder, other = holder] = cluster.peers

  async function upload(query: string, content: string): Promise<string> {
    return String(json(await holder.ask('root', `POST /add?${query}`, multipart([{ path: 'file', content }])))['cid'])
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
})
