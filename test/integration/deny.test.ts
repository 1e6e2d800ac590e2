/** Deny rules on one peer. `test/end-to-end/deny.full.test.ts` compares them with Kubo, and covers Bitswap. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { cidText, type InProcessPeer, startPeer, until } from '../support/peers/index.ts'

let peer: InProcessPeer

beforeAll(async () => {
  peer = await startPeer()
})
afterAll(() => peer.stop())

const deny = (...rules: readonly string[]): Promise<string> => peer.must(['deny', 'add', ...rules])

async function get(path: string): Promise<{ status: number; text: string }> {
  const { status, text } = await peer.visit(`/ipfs/${path}`)
  return { status, text }
}

async function write(name: string, lines: readonly string[]): Promise<string> {
  return join(await peer.writeFiles({ [name]: `${lines.join('\n')}\n` }), name)
}

describe('pinset deny', () => {
  it.each(['alice', 'ci', 'reader'] as const)('is closed to %s, who is no administrator', async (user) => {
    const [present, absent] = [`/ipfs/${await cidText('present')}`, `/ipfs/${await cidText('absent')}`]
    await deny(present)
    const { text: before } = await peer.ask('root', 'GET /denylist')

    expect((await peer.ask(user, 'GET /denylist')).status).toBe(403)
    for (const change of [{ rules: [absent] }, { rules: [present], remove: true }]) {
      const request = { headers: { 'content-type': 'application/json' }, body: JSON.stringify(change) }
      expect((await peer.ask(user, 'POST /denylist', request)).status).toBe(403)
    }

    expect((await peer.ask('root', 'GET /denylist')).text).toBe(before)
    await peer.must(['deny', 'rm', present])
  })

  it('names a wrong line, and changes nothing', async () => {
    const rule = `/ipfs/${await cidText('not recorded')}`
    for (const lines of [
      [rule, '/ipfs/wrong'],
      [rule, '---'],
      ['name: x', 'version: 2', '---', rule],
      ['---', 'version: 2', '---', rule],
    ]) {
      const result = await peer.run(['deny', 'add', '--file', await write('wrong.deny', lines)])
      expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining('line 2:') })
    }
    expect((await peer.run(['deny', 'rm', rule])).stderr).toContain('no such rule')
  })

  it.each([[['---', 'version: 1', 'name: x', '---']], [['---']]])(
    'reads a list that begins with %j',
    async (header) => {
      const rule = `/ipfs/${await cidText('after a header')}`
      await deny('--file', await write('yaml.deny', [...header, rule]))
      expect(await peer.run(['deny', 'rm', rule])).toMatchObject({ code: 0 })
    },
  )

  it('holds for IPNS names, their records and the providers of a CID', async () => {
    const { '': root } = await peer.add('root', 'name=named', { file: 'named file' })
    const [name = ''] = /\/ipns\/\w+/u.exec(await peer.must(['publish', 'named', '--ipns'])) ?? []
    const statuses = async () =>
      [(await peer.visit(`${name}/file`)).status, (await peer.visit(`/routing/v1${name}`)).status].join()
    await until(async () => (await statuses()) === '200,200')
    await deny(name)
    expect(await statuses()).toBe('410,404')
    expect((await peer.visit(`/routing/v1/providers/${root}`)).text).toContain('Addrs')
    await peer.must(['deny', 'rm', name])
    await deny(root)
    expect((await peer.visit(`${name}/file`)).status).toBe(410)
    expect((await peer.visit(`/routing/v1/providers/${root}`)).text).toBe('{"Providers":[]}')
  })

  it('responds alike for a private and an unknown CID, and leaves the files to their owner', async () => {
    const { '': root, file = '' } = await peer.add('root', 'name=private', { file: 'private file' })
    const unknown = await cidText('unknown')
    await deny(file)
    expect(await get(`${root}/file`)).toEqual(await get(`${unknown}/file`))
    await deny(root, unknown)
    expect(await get(root)).toEqual({ ...(await get(unknown)), status: 410 })

    const copy = join(await peer.writeFiles({}), 'copy')
    await peer.must(['get', root, '-o', copy])
    expect(readFileSync(join(copy, 'file'), 'utf8')).toBe('private file')
  })

  it('refuses a new pin by every way, and takes the rest of a list', async () => {
    const file = await write('upload', ['denied upload'])
    const cid = (await peer.must(['add', '-Q', '--no-pin', file])).trim()
    await deny(cid)
    const list = await write('pins.txt', [cid, await cidText('allowed')])
    for (const args of [
      ['pin', 'add', cid],
      ['add', file],
      ['state', 'import', list],
    ]) {
      expect((await peer.run(args)).stderr, args[0]).toContain('a deny rule')
    }
    expect((await peer.ask('root', `POST /api/v0/pin/add?arg=${cid}`)).text).toContain('a deny rule')
    const request = { api: 'pinningService', body: JSON.stringify({ cid }) } as const
    expect((await peer.ask('root', 'POST /pins', request)).text).toContain('a deny rule')

    const { text: pins } = await peer.ask('root', 'GET /allocations')
    expect([pins.includes(cid), pins.includes(await cidText('allowed'))]).toEqual([false, true])
  })
})
