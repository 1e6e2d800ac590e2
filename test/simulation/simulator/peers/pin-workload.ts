/** Requests that change the settings, users and domains of the cluster, or the allocated peers of many pins. */

import { USER_EXTENSION } from '../../../../packages/peer/src/auth/user-table.ts'
import { REBALANCE } from '../../../../packages/placement/src/allocator/calls.ts'
import { DOMAIN_EXTENSION, type DomainChange } from '../../../../packages/sharing/src/domains/domain-table.ts'
import type { Random } from '../random.ts'
import { FACTORS } from './pin-options.ts'
import { anyPeer, type Calls } from './workload.ts'
import type { World } from './world.ts'

export function startPinWorkload(world: World, calls: Calls): void {
  const { workload } = world.swarm
  world.rhythms.repeat('operation', 'set-replication', workload.setReplication, (random) =>
    setReplication(world, calls, random),
  )
  world.rhythms.repeat('operation', 'change-users', workload.changeUsers, (random) => changeUsers(world, calls, random))
  world.rhythms.repeat('operation', 'change-domains', workload.changeUsers, (random) =>
    changeDomains(world, calls, random),
  )
  world.rhythms.repeat('operation', 'rebalance', workload.rebalance, () => rebalance(world, calls))
}

function setReplication(world: World, calls: Calls, random: Random): string | null {
  const peer = anyPeer(world, random)
  if (peer === null) return null
  const factors = random.pick(FACTORS)
  calls.watch(
    `set-replication at ${peer.name}`,
    peer.ask((consensus) => consensus.logDefaults({ replication: factors })),
  )
  return `${factors.min} to ${factors.max}, ${peer.name}`
}

const USER_NAMES = ['alice', 'bob', 'carol']

/** Several peers add and remove the same users. Each user has a token of its own. */
function changeUsers(world: World, calls: Calls, random: Random): string | null {
  const peer = anyPeer(world, random)
  if (peer === null) return null
  const name = random.pick(USER_NAMES)
  const tokenHash = new Uint8Array(32)
  new DataView(tokenHash.buffer).setUint32(0, world.newNumber())
  const expireAtMs = random.chance(0.5) ? null : peer.wallClock.ms + random.int(10_000)
  const user = { name, tokenHash, scope: 'pin', owner: name, passwordSalt: null, createdMs: 0, expireAtMs } as const
  const isNew = random.chance(0.6)
  calls.watch(
    `${isNew ? 'add' : 'rm'}-user at ${peer.name}`,
    peer.ask((consensus) =>
      consensus.logChange(
        USER_EXTENSION,
        isNew ? { kind: 'add-user', user, quota: {}, expired: USER_NAMES } : { kind: 'rm-user', name },
      ),
    ),
  )
  return `${isNew ? 'add' : 'remove'} ${name}, ${peer.name}`
}

/** Several peers publish different names under the same domains. */
function changeDomains(world: World, calls: Calls, random: Random): string | null {
  const peer = anyPeer(world, random)
  if (peer === null) return null
  const domain = { domain: random.pick(['a.test', 'b.test']), owner: '', name: random.pick(['site', 'blog']) }
  const change: DomainChange = random.chance(0.7)
    ? { kind: 'publish', domain, replace: random.chance(0.3) }
    : { kind: 'unpublish', domain: domain.domain }
  calls.watch(
    `${change.kind} at ${peer.name}`,
    peer.ask((consensus) => consensus.logChange(DOMAIN_EXTENSION, change)),
  )
  return `${change.kind} ${domain.domain}, ${peer.name}`
}

function rebalance(world: World, calls: Calls): string | null {
  const leader = world.peers.find(({ role }) => role === 'leader')
  if (leader === undefined) return null
  calls.watch(
    `rebalance at ${leader.name}`,
    leader.ask(async () => leader.transport?.calls.call(leader.id, REBALANCE, { dryRun: false })),
  )
  return leader.name
}
