import { signedPath } from '@pinset/endpoints'
import { InvalidRequestError, NotFoundError, OverloadedError, RefusedError, USER_LIMITS } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { hash, scryptSync } from 'node:crypto'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

import { ConsensusCluster } from '../../consensus/test/support/consensus-cluster.ts'
import { createToken } from '../src/auth/tokens.ts'
import { USERS } from '../src/auth/user-table.ts'
import { ClusterUsers } from '../src/auth/users.ts'
import { EXTENSIONS } from '../src/extensions.ts'

const A = CID.parse('bafkreifjjcie6lypi6ny7amxnfftagclbuxndqonfipmb64f2km2devei4')
const forever = { scope: 'pin', expireAtMs: null } as const
const local = createToken()

let cluster: ConsensusCluster
let consensus: ConsensusCluster['peers'][number]['consensus']
let users: ClusterUsers

beforeEach(async () => {
  cluster = await ConsensusCluster.start(1, { extensions: EXTENSIONS })
  ;({ consensus } = await cluster.leader())
  users = new ClusterUsers(consensus, local, await consensus.unapplied())
})
afterEach(async () => {
  vi.useRealTimers()
  await cluster.stop()
})

function linkWith(key: string | Uint8Array): [Uint8Array, string] {
  const link = { requestId: `${A.toString()}-0123456789abcdef`, path: '', expireAtMs: 0 }
  return [Buffer.from(signedPath(key, link, 'a').split('/')[2] ?? '', 'base64url'), 'a']
}

describe('ClusterUsers', () => {
  it('knows a user by its token, and the administrator of this machine without any user', async () => {
    expect(users.authenticate(local)).toMatchObject({ name: 'local', scope: 'admin', owner: '' })
    const { user, token } = await users.add({ name: 'alice', ...forever })
    expect(token).toMatch(/^pinset_[0-9a-f]{64}$/)
    expect(users.authenticate(token)).toEqual(user)
    expect(users.list()).toEqual([user])
    expect(JSON.stringify([...consensus.all(USERS)])).not.toContain(token)
    for (const wrong of ['', createToken(), token.slice(0, -1), `${token} `, 'x'.repeat(100_000)]) {
      expect(users.authenticate(wrong)).toBeNull()
    }
    await expect(users.add({ name: 'alice', ...forever })).rejects.toThrow(RefusedError)
    await expect(users.remove('bob')).rejects.toThrow(NotFoundError)
  })

  it('knows each of 10,000 users by token and by link, also after a crash', { timeout: 120_000 }, async () => {
    const tokens: string[] = []
    while (tokens.length < 10_000) {
      const names = Array.from({ length: 500 }, (_, at) => `user-${tokens.length + at}`)
      for (const { token } of await Promise.all(names.map((name) => users.add({ name, ...forever })))) {
        tokens.push(token)
      }
    }
    const peer = await cluster.leader()
    await peer.crash()
    await peer.start()
    const restarted = new ClusterUsers(peer.consensus, local, await peer.consensus.unapplied())
    expect(tokens.filter((token, at) => restarted.authenticate(token)?.name !== `user-${at}`)).toEqual([])
    expect(restarted.openSignedUrl(...linkWith(tokens[9999] ?? ''))?.signer.name).toBe('user-9999')
  })

  it('gives each user an owner', async () => {
    await users.add({ name: 'alice', ...forever })
    await users.add({ name: 'ci', ...forever, scope: 'add', owner: 'alice' })
    await users.add({ name: 'deploy', ...forever, owner: 'local' })
    await users.add({ name: 'boss', ...forever, scope: 'admin' })
    expect(users.list().map(({ name, owner }) => `${name}:${owner}`)).toEqual([
      'alice:alice',
      'boss:',
      'ci:alice',
      'deploy:',
    ])
  })

  it('refuses the token, the password and the links of an expired user, and removes it with the next new user', async () => {
    const expireAtMs = Date.now() + 60_000
    const { token } = await users.add({ name: 'alice', scope: 'pin', password: 'sesame', expireAtMs })
    expect(await users.tokenOfPassword('alice', 'sesame')).toBe(token)
    vi.setSystemTime(expireAtMs)
    expect(users.authenticate(token)).toBeNull()
    expect(users.openSignedUrl(...linkWith(token))).toBeNull()
    expect(await users.tokenOfPassword('alice', 'sesame')).toBeNull()
    await users.add({ name: 'bob', ...forever })
    expect(users.list()).toMatchObject([{ name: 'bob' }])
  })

  it('knows who has signed a link, as long as the token is valid', async () => {
    const { token } = await users.add({ name: 'alice', ...forever })
    const link = linkWith(token)
    expect(users.openSignedUrl(...link)?.signer.name).toBe('alice')
    expect(users.openSignedUrl(...linkWith(local))?.signer.name).toBe('local')
    await users.remove('alice')
    await users.add({ name: 'alice', ...forever })
    expect(users.openSignedUrl(...link)).toBeNull()
  })

  it('has one key for the links of all machines, also if two ask at once', async () => {
    const keys = await Promise.all([users.localSigningKey(), users.localSigningKey()])
    for (const key of keys) expect(users.openSignedUrl(...linkWith(key))?.signer.name).toBe('local-links')
    expect(users.count).toBe(0)
  })

  it('stores a salted slow hash of a password, and forgets the password with its user', async () => {
    await users.add({ name: 'alice', ...forever, password: 'sesame' })
    const { passwordSalt, tokenHash = [] } = consensus.all(USERS).get('alice') ?? {}
    const token = `pinset_${scryptSync('sesame', passwordSalt ?? '', 32, { N: 16_384, r: 8, p: 5 }).toString('hex')}`
    expect(Buffer.from(tokenHash).toString('hex')).toBe(hash('sha256', token))
    expect(await users.tokenOfPassword('alice', 'sesame')).toBe(token)
    expect(users.authenticate('sesame')).toBeNull()
    await users.remove('alice')
    expect((await users.add({ name: 'alice', ...forever, password: 'other' })).token).not.toBe(token)
    expect(await users.tokenOfPassword('alice', 'sesame')).toBeNull()
  })

  it('checks a right password once, and only a few wrong ones of an address at a time', async () => {
    const { token } = await users.add({ name: 'alice', ...forever, password: 'sesame' })
    const [guesser, other] = ['192.0.2.1', '192.0.2.2']
    const guess = (at: number): Promise<unknown> =>
      users.tokenOfPassword('alice', `guess ${at}`, guesser).catch((error: unknown) => error)
    const guesses = Array.from({ length: 100 }, (_, at) => guess(at))
    const right = Array.from({ length: 100 }, () => users.tokenOfPassword('alice', 'sesame', other))
    expect(await users.tokenOfPassword('alice', 'sesame', guesser)).toBe(token)
    expect(new Set(await Promise.all(right))).toEqual(new Set([token]))
    const results = await Promise.all(guesses)
    expect(results.filter((each) => each === null)).toHaveLength(8)
    expect(results.filter((each) => each instanceof OverloadedError)).toHaveLength(92)
  })

  it('refuses names that clients could not send or terminals not show, times in the past, and wrong quotas', async () => {
    for (const name of ['', 'a:b', 'a\nb', 'local', '.', '..', 'x'.repeat(USER_LIMITS.maxNameBytes + 1)]) {
      await expect(users.add({ name, ...forever }), name).rejects.toThrow(InvalidRequestError)
    }
    const late = users.add({ name: 'alice', scope: 'pin', expireAtMs: Date.now() - 1 })
    await expect(late).rejects.toThrow('the token would expire')
    for (const wrong of [{ maxPins: -1 }, { maxBytes: 0.5 }, { maxPins: 1, owner: 'local' }, { password: '' }]) {
      await expect(users.add({ name: 'alice', ...forever, ...wrong })).rejects.toThrow(InvalidRequestError)
    }
    await expect(users.setQuota('local', { maxPins: 1 })).rejects.toThrow('have no quota')
    await expect(users.setQuota('alice', { maxPins: 1 })).rejects.toThrow(NotFoundError)
  })
})
