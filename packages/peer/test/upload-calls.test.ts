/** A small upload costs few calls to the IPFS node, and its pin still has the size that the node would measure. */
import { parseCid } from '@pinset/model'
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest'

import { blocksToCar, lines, multipart, type RawResponse, startPeer } from '../../../test/support/peers/index.ts'
import { CallClient } from '../../ipfs-connector/src/built-in/call-client.ts'
import { leaf, parent } from '../../ipfs-connector/test/conformance/blocks.ts'

const peer = await startPeer()
afterAll(() => peer.stop())

const add = (path: string, content: string): Promise<RawResponse> =>
  peer.ask('root', `POST ${path}`, multipart([{ path: 'file', content }]))

/** The size in the pinset, and the size in the index of the node. */
async function readSizes(response: RawResponse): Promise<readonly (number | undefined)[]> {
  const { cid, Hash = cid } = lines(response).at(-1) as { readonly cid: string; readonly Hash?: string }
  return [(await peer.admin.get(Hash)).pin.bytes, peer.node.store.index.find(parseCid(Hash))?.dagBytes]
}

describe('the size of an upload', () => {
  it.each(['/add', '/add?cid-version=1', '/api/v0/add'])('needs no call for one block: %s', async (path) => {
    const calls = vi.spyOn(CallClient.prototype, 'call')
    onTestFinished(() => calls.mockRestore())

    const response = await add(path, `a file for ${path}`)

    const [recorded, stored = Number.NaN] = await readSizes(response)
    expect(recorded).toBe(stored)
    expect(calls.mock.calls.map(([name]) => name)).not.toContain('sizes')
  })

  it('counts all blocks of a larger file', async () => {
    const [recorded, stored = Number.NaN] = await readSizes(await add('/add?chunker=size-32', 'abcdefghijk'.repeat(9)))
    expect(recorded).toBe(stored)
  })

  it('counts the stored blocks below the only block of a CAR file', async () => {
    const child = leaf()
    const root = parent(child)
    await peer.addCar('root', '', blocksToCar([child.cid], [child]))

    const [recorded] = await readSizes(await peer.addCar('root', '', blocksToCar([root.cid], [root])))
    expect(recorded).toBe(root.bytes.length + child.bytes.length)
  })
})
