import { CID } from 'multiformats/cid'
import { readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'

import { bytesOf, must } from '../../kubo-rpc/test/samples.ts'
import { type TestNode, TestNodes } from './test-nodes.ts'

const nodes = new TestNodes()
afterEach(() => nodes.close())

/** The files of large blocks. */
async function blockFiles({ directory }: TestNode): Promise<string[]> {
  const names = await readdir(join(directory, 'blocks'), { recursive: true })
  return names.filter((name) => /^[0-9a-f]{2}\/[0-9a-f]+$/u.test(name)).map((name) => join(directory, 'blocks', name))
}

/** Without the last message, which says that the check is complete. */
const messages = async (node: TestNode, query = ''): Promise<string[]> =>
  (await node.lines<{ Msg?: string }>(`repo/verify?heal=true${query}`)).flatMap(({ Msg }) => Msg ?? []).slice(0, -1)

describe('repo/verify', () => {
  it('finds damaged and missing blocks of pins, and fetches them from other nodes', async () => {
    const [node, other] = [await nodes.start(), await nodes.start()]
    const content = bytesOf(1_000_000, 1)
    const cid = await node.add(content)
    await other.connect(node)
    await other.one(`pin/add?arg=${cid}`)
    expect(await messages(node)).toEqual([])

    const [damaged, missing] = await blockFiles(node)
    await writeFile(must(damaged), 'not the content')
    await rm(must(missing))
    expect(await messages(node, `&arg=${cid}`)).toEqual([
      expect.stringMatching(/^block \S+ was corrupt, healed$/u),
      expect.stringMatching(/^block \S+ was corrupt, healed$/u),
    ])
    expect(await messages(node)).toEqual([])
    await other.running?.close()
    expect((await node.bytes(`cat?arg=${cid}`)).equals(content)).toBe(true)
  })

  it('names the blocks that no other node has', async () => {
    const node = await nodes.start()
    await node.add(bytesOf(1_000_000, 2))
    const [damaged = ''] = await blockFiles(node)
    await writeFile(damaged, 'not the content')
    const [message = ''] = await messages(node, '&heal-timeout=100ms')
    const [, cid = ''] = /^block (\S+) was corrupt, failed to heal$/u.exec(message) ?? []
    expect(damaged.endsWith(Buffer.from(CID.parse(cid).multihash.bytes).toString('hex'))).toBe(true)
  })
})
