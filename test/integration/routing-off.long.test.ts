import { afterAll, describe, expect, it } from 'vitest'

import { cidText, startPeer } from '../support/peers/index.ts'

const ADVICE = /Routing is off.*pinset config ipfs.routing default.*--origin/u

const peer = await startPeer()
afterAll(peer.stop)

describe('`pin add`', () => {
  it.each(['root', 'alice'] as const)('tells %s at once that routing is off', async (user) => {
    const ran = await peer.run(['pin', 'add', await cidText(`wanted by ${user}`)], { user })
    expect(ran).toMatchObject({ code: 0, stderr: expect.stringMatching(ADVICE) })
  })

  it('says that routing is off at the beginning of a wait', async () => {
    const ran = await peer.run(['pin', 'add', await cidText('awaited'), '--wait', '--wait-timeout', '3s'])
    expect(ran.stderr).toMatch(ADVICE)
  })

  it('says nothing about routing if the pin needs no search', async () => {
    const { file = '' } = await peer.add('root', 'name=stored&visibility=public', { file: 'stored' })
    const pins = [
      [file],
      ['bafkqac3imvwgy3zao5xxe3de'],
      [await cidText('private'), '--private'],
      [await cidText('with an origin'), '--origin', 'http://127.0.0.1:1'],
    ]
    for (const pin of pins) expect(await peer.run(['pin', 'add', ...pin])).toMatchObject({ code: 0, stderr: '' })
  })

  it('says nothing about routing if it is on', async () => {
    await using other = await startPeer({ settings: { 'ipfs.routing': ['http://127.0.0.1:1'] } })
    expect(await other.run(['pin', 'add', await cidText('searched')])).toMatchObject({ code: 0, stderr: '' })
  })
})
