/** Only the REST API of a Pinset says which pins are private. */
import { afterAll, describe, expect, it } from 'vitest'

import { startPeer } from '../support/peers/index.ts'

const [source, peer] = await Promise.all([startPeer(), startPeer()])
afterAll(() => Promise.all([source.stop(), peer.stop()]))
const { '': cid } = await source.add('root', 'name=diary', { a: 'a diary' })
await source.untilPinned(cid)

const run = (line: string) => peer.run([...line.split(' '), '--token-file', '-'], { stdin: source.tokens.root })

describe('another Pinset as a source', () => {
  describe.each(['state import', 'follow --name friend'])('%s', (command) => {
    it.each([
      ['ipfsProxy', ''],
      ['ipfsProxy', '/api/v0'],
      ['pinningService', ''],
      ['pinningService', '/pins?limit=1000'],
    ] as const)('refuses %s%s, and names the right port', async (api, path) => {
      const { code, stderr } = await run(`${command} ${source.urls[api]}${path}`)

      expect(code).not.toBe(0)
      expect(stderr).toMatch(/which pins are private.*9094/u)
      expect(await Array.fromAsync(peer.admin.requests())).toEqual([])
      expect(await Array.fromAsync(peer.admin.follows())).toEqual([])
    })
  })

  it.each(['', '/pins', '/pins?local=true', '/allocations', '/state'])(
    'keeps a pin private that comes from the REST API at "%s"',
    async (path) => {
      await using fresh = await startPeer()
      const line = ['state', 'import', `${source.urls.api}${path}`, '--token-file', '-']
      await fresh.must(line, { stdin: source.tokens.root })

      expect(await Array.fromAsync(fresh.admin.requests())).toMatchObject([{ visibility: 'private' }])
    },
  )
})
