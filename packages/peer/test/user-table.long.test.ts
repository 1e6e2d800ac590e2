import { changesToEvents } from '@pinset/consensus/internal'
import type { QuotaChange } from '@pinset/interface'
import { hash } from 'node:crypto'
import { describe, expect, it } from 'vitest'

import {
  ConsensusCluster,
  type ConsensusPeer,
  requestOf,
  until,
} from '../../consensus/test/support/consensus-cluster.ts'
import { DOMAIN_EXTENSION, type DomainChange, DOMAINS } from '../../sharing/src/domains/domain-table.ts'
import { findByTokenId, type StoredUser, USER_EXTENSION, type UserChange, USERS } from '../src/auth/user-table.ts'
import { EXTENSIONS } from '../src/extensions.ts'

function userOf(name: string, options: Partial<StoredUser> = {}): StoredUser {
  const tokenHash = new Uint8Array(hash('sha256', name, 'buffer'))
  return {
    name,
    tokenHash,
    scope: 'pin',
    owner: name,
    passwordSalt: null,
    createdMs: 1_700_000_000_000,
    expireAtMs: null,
    ...options,
  }
}

function adding(user: StoredUser, quota: QuotaChange = {}, expired: readonly string[] = []): UserChange {
  return { kind: 'add-user', user, quota, expired }
}

function publishing(domain: string): DomainChange {
  return { kind: 'publish', domain: { domain, owner: '', name: 'site' }, replace: false }
}

function namesAt({ consensus }: ConsensusPeer): string[] {
  return [...consensus.all(USERS).keys()].sort()
}

describe('the users of a cluster', () => {
  it('are the same on all peers after changes at the same time, which change no membership', async ({
    onTestFinished,
  }) => {
    const cluster = await ConsensusCluster.start(3, { extensions: EXTENSIONS })
    onTestFinished(() => cluster.stop())
    const { consensus } = await cluster.follower()
    const names = Array.from({ length: 12 }, (_, at) => `user ${at + 10}`)
    const results = await Promise.all(
      cluster.peers.flatMap((peer) =>
        names.map((name) => peer.consensus.logChange(USER_EXTENSION, adding(userOf(name)))),
      ),
    )
    expect(results.filter(({ outcome }) => outcome.kind === 'done')).toHaveLength(names.length)
    const [removed = '', ...others] = names
    const removal = { kind: 'rm-user', name: removed } as const
    expect((await consensus.logChange(USER_EXTENSION, removal)).outcome.kind).toBe('done')
    expect(findByTokenId(consensus, userOf(removed).tokenHash)).toBeUndefined()
    for (const name of others) expect(findByTokenId(consensus, userOf(name).tokenHash)).toEqual(userOf(name))
    expect((await consensus.logChange(USER_EXTENSION, removal)).outcome.kind).toBe('refused')
    await until(
      () => cluster.peers.every((peer) => namesAt(peer).join() === others.join()),
      () => cluster.describe(),
    )
    expect(consensus.peers().index).toBeLessThan(Math.min(...results.map(({ revision }) => revision)))
  })

  it('lose only expired users when a user is added, and a refused user changes no quota', async ({
    onTestFinished,
  }) => {
    const cluster = await ConsensusCluster.start(1, { extensions: EXTENSIONS })
    onTestFinished(() => cluster.stop())
    const peer = await cluster.leader()
    const { consensus } = peer
    const quotaOfAnna = async (): Promise<unknown> => {
      await using view = await consensus.state()
      const { maxPins, maxBytes } = await view.usage('anna')
      return [maxPins, maxBytes]
    }
    const expired = userOf('anna', { expireAtMs: 1 })
    await consensus.logChange(USER_EXTENSION, adding(expired, { maxPins: 0, maxBytes: 2 ** 50 }))
    await consensus.logChange(USER_EXTENSION, adding(userOf('ben', { expireAtMs: 1 })))
    await consensus.logChange(USER_EXTENSION, adding(userOf('carl', { expireAtMs: Date.now() + 3_600_000 })))
    const again = userOf('anna', { tokenHash: new Uint8Array(32) })
    await consensus.logChange(USER_EXTENSION, adding(again, {}, ['ben', 'carl', 'nobody']))
    expect(namesAt(peer)).toEqual(['anna', 'carl'])
    expect(findByTokenId(consensus, expired.tokenHash)).toBeUndefined()
    expect((await consensus.logChange(USER_EXTENSION, adding(again, { maxPins: 5 }))).outcome.kind).toBe('refused')
    expect(await quotaOfAnna()).toEqual([0, 2 ** 50])
    await consensus.logQuota('anna', { maxPins: null })
    expect(await quotaOfAnna()).toEqual([null, 2 ** 50])
  })

  it('and its domains come with a snapshot, and are there after a crash without a quorum', async ({
    onTestFinished,
  }) => {
    const cluster = await ConsensusCluster.start(3, {
      extensions: EXTENSIONS,
      limits: { compactAfterEntries: 30, trailingEntries: 5 },
    })
    onTestFinished(() => cluster.stop())
    const away = await cluster.follower()
    await away.consensus.logChange(USER_EXTENSION, adding(userOf('removed')))
    await away.consensus.logChange(DOMAIN_EXTENSION, publishing('removed.test'))
    await away.stop()
    const { consensus } = await cluster.leader()
    await consensus.logChange(USER_EXTENSION, { kind: 'rm-user', name: 'removed' })
    await consensus.logChange(DOMAIN_EXTENSION, { kind: 'unpublish', domain: 'removed.test' })
    await consensus.logChange(DOMAIN_EXTENSION, publishing('new.test'))
    const names = Array.from({ length: 80 }, (_, at) => `user ${at + 10}`)
    for (const name of names) await consensus.logChange(USER_EXTENSION, adding(userOf(name)))
    await away.start()
    await away.consensus.logChange(USER_EXTENSION, { kind: 'rm-user', name: names.pop() ?? '' })
    expect(namesAt(away)).toEqual(names)
    expect(findByTokenId(away.consensus, userOf('removed').tokenHash)).toBeUndefined()
    expect([...away.consensus.all(DOMAINS).keys()]).toEqual(['new.test'])
    await away.consensus.logChange(DOMAIN_EXTENSION, publishing('last.test'))
    for (const peer of [away, ...cluster.peers.filter((other) => other !== away)]) await peer.crash()
    await away.start()
    expect(namesAt(away)).toEqual(names)
    expect([...away.consensus.all(DOMAINS).keys()]).toEqual(['last.test', 'new.test'])
  })

  it('are named with their changes of the pinset', async ({ onTestFinished }) => {
    const cluster = await ConsensusCluster.start(1, { extensions: EXTENSIONS })
    onTestFinished(() => cluster.stop())
    const { consensus } = await cluster.leader()
    const changes: string[] = []
    consensus.events.on('record:apply', (event) => {
      for (const { actor, kind } of changesToEvents(event.changes)) changes.push(`${actor}: ${kind}`)
    })
    const request = await requestOf('x')
    await consensus.logPin({ ...request, name: 'x' }, { actor: 'alice' })
    await consensus.logPin({ ...request, name: 'y' })
    await consensus.logPins([{ ...request, name: 'z' }], { actor: 'carol' })
    await consensus.logUnpin(request.cid, { actor: 'bob' })
    expect(changes).toEqual(['alice: pin', 'undefined: pin', 'carol: pin', 'bob: unpin'])
  })
})
