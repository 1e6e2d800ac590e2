import { CID } from 'multiformats/cid'
import { describe, expect, it, onTestFinished } from 'vitest'

import { lines, multipart, startPeer } from '../../../test/support/peers/index.ts'

describe('a user with public uploads', { timeout: 120_000 }, () => {
  it('publishes new content in each API, but nothing that somebody has chosen to keep private', async () => {
    const { ask, cluster, stop, tokens } = await startPeer()
    onTestFinished(stop)
    const user = { name: 'deploy', scope: 'add', owner: 'alice', expireAtMs: null, visibility: 'public' } as const
    tokens.ci = (await cluster.users.add(user)).token
    const upload = async (who: 'ci' | 'alice', path: string, content: string): Promise<unknown> => {
      const response = await ask(who, `POST ${path}`, multipart([{ path: 'file', content }]))
      const [added] = lines(response) as { cid?: string; Hash?: string }[]
      return (await cluster.visibility(CID.parse(added?.cid ?? added?.Hash ?? ''))).visibility
    }
    expect(await upload('ci', '/add?name=site', 'a site')).toBe('public')
    expect(await upload('ci', '/api/v0/add', 'another site')).toBe('public')
    expect(await upload('ci', '/add?visibility=private', 'a draft')).toBe('private')
    expect(await upload('alice', '/add?name=diary', 'a secret')).toBe('private')
    expect(await upload('ci', '/add?name=other', 'a secret')).toBe('private')
    expect(await upload('ci', '/add?name=diary', 'the next secret')).toBe('private')
    expect(lines(await ask('ci', 'GET /users/me'))).toMatchObject([{ visibility: 'public' }])
  })
})
