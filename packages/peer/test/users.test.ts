import { parseSignature, signedPath } from '@pinset/endpoints'
import { InvalidRequestError, type SignedLink, USER_LIMITS } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { describe, expect, it } from 'vitest'

import { FakeConsensus } from '../../cluster/test/fakes/fake-consensus.ts'
import { createToken, ClusterUsers } from '../src/auth/users.ts'

const A = CID.parse('bafkreifjjcie6lypi6ny7amxnfftagclbuxndqonfipmb64f2km2devei4')
const B = CID.parse('bafkreibzexyfioywq4mdicrl3rjnj24c6nlciamuonzr4dlcwjpsg7wkqm')
const forever = { scope: 'pin', expireAtMs: null } as const

describe('ClusterUsers', () => {
  it('knows a user by its token, and the administrator of this machine without any user', async () => {
    const consensus = new FakeConsensus()
    const local = createToken()
    const users = new ClusterUsers(consensus, local)
    expect(users.authenticate(local)).toMatchObject({ name: 'local', scope: 'admin' })
    const { user, token } = await users.add({ name: 'alice', ...forever })
    expect(token).toMatch(/^pinset_[0-9a-f]{64}$/)
    expect(users.authenticate(token)).toEqual(user)
    expect(users.list()).toEqual([user])
    expect(JSON.stringify(consensus.settings())).not.toContain(token)
    for (const wrong of ['', createToken(), token.slice(0, -1), `${token} `, 'x'.repeat(100_000)])
      expect(users.authenticate(wrong)).toBeNull()
  })

  it('refuses a token that has expired', async () => {
    const consensus = new FakeConsensus()
    const users = new ClusterUsers(consensus, createToken())
    const { token } = await users.add({ name: 'alice', scope: 'pin', expireAtMs: Date.now() + 60_000 })
    expect(users.authenticate(token)?.name).toBe('alice')
    const [alice] = consensus.storedUsers
    if (alice !== undefined) consensus.storedUsers[0] = { ...alice, expireAtMs: Date.now() }
    expect(users.authenticate(token)).toBeNull()
  })

  it('knows who has signed a link, as long as the token is valid', async () => {
    const consensus = new FakeConsensus()
    const local = createToken()
    const users = new ClusterUsers(consensus, local)
    const { token } = await users.add({ name: 'alice', ...forever })
    const linkWith = (secret: string): SignedLink => {
      const [, , signature = ''] = signedPath(secret, A, Date.now() + 60_000).split('/')
      return { code: '', expireAtMs: 0, ...parseSignature(signature), cid: A }
    }
    const link = linkWith(token)
    expect(users.signerOf(link)?.name).toBe('alice')
    expect(users.signerOf(linkWith(local))?.name).toBe('local')
    expect(users.signerOf({ ...link, cid: B })).toBeNull()
    expect(users.signerOf({ ...link, expireAtMs: link.expireAtMs + 1000 })).toBeNull()
    for (const code of ['', link.code.slice(1), `é${link.code.slice(1)}`])
      expect(users.signerOf({ ...link, code })).toBeNull()
    const [alice] = consensus.storedUsers
    if (alice !== undefined) consensus.storedUsers[0] = { ...alice, expireAtMs: Date.now() }
    expect(users.signerOf(link)).toBeNull()
    consensus.storedUsers.length = 0
    await users.add({ name: 'alice', ...forever })
    expect(users.signerOf(link)).toBeNull()
  })

  it('refuses names that clients could not send or terminals not show, and times in the past', async () => {
    const users = new ClusterUsers(new FakeConsensus(), createToken())
    for (const name of ['', 'a:b', 'a\nb', 'local', '.', '..', 'x'.repeat(USER_LIMITS.maxNameBytes + 1)])
      await expect(users.add({ name, ...forever }), name).rejects.toThrow(InvalidRequestError)
    const late = users.add({ name: 'alice', scope: 'pin', expireAtMs: Date.now() - 1 })
    await expect(late).rejects.toThrow('the token would expire')
  })
})
