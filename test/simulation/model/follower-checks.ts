/** Compares the cluster of the friend with its model. */
import assert from 'node:assert/strict'

import { type RawResponse, until } from '../../support/peers/index.ts'
import { cidOf, CONTENTS } from './contents.ts'
import { KEEP_REMOVED_MS } from './follower-model.ts'
import { type Content, DAY_MS, partsOf } from './model.ts'
import { isSuccess, type RealCluster } from './real-cluster.ts'
import type { Role } from './steps.ts'
import { STRANGER } from './stranger.ts'
import { clock, type World } from './world.ts'

/** The longest pause before a new version of the public list. */
export const LIST_PAUSE_MS = 120_000

interface FollowLine {
  readonly name: string
  readonly last_success: string
  readonly problem: string
}

/** Begins a follow. A repeated request begins a poll. */
export function sendFollow(
  { home, ipnsNames }: World,
  friend: RealCluster,
  role: Role,
  maxPins?: number,
): Promise<RawResponse> {
  // Only the first peer keeps its address after a restore.
  const [{ urls, tokens } = home.peer] = home.peers
  const options = {
    box: { source: urls.api, token: tokens.reader, keep_removed_ms: KEEP_REMOVED_MS },
    mirror: { source: `${urls.gateway}/ipns/${ipnsNames.get('ipns')}` },
    volunteer: { source: `${urls.gateway}/ipns/${ipnsNames.get('list')}`, keep_removed_ms: KEEP_REMOVED_MS },
  }[role]

  return friend.ask('root', 'POST /follows', { json: { ...options, name: role, every_ms: DAY_MS, max_pins: maxPins } })
}

/** Lets the friend poll until it has all that is due. Then checks what it keeps and serves. */
export async function checkFollower(world: World): Promise<void> {
  const { friend, follower, model } = world
  if (friend === undefined) return

  clock.hurry(LIST_PAUSE_MS)
  for (const [role, follow] of follower.follows) {
    await world.eventually(() => checkPoll(world, friend, role))
    await world.eventually(async () => {
      const lacking = await findLacking(world, friend, role, await friend.findStored())
      assert(lacking === undefined, `a follower lacks content: ${lacking} of the ${role}`)
    })
    follower.review(role, follow, pinsOf(friend, role), await friend.findStored())
  }

  const own = (await friend.list()).filter(({ owner }) => owner === '').map(({ name }) => name)
  assert(
    own.sort().join() === [...follower.uploads].sort().join(),
    `a follow changes the friend's names: ${own.join()}`,
  )

  for (const content of await friend.findStored(CONTENTS.filter((each) => !model.oncePublic.has(each)))) {
    const isServed = await friend.visit(`/ipfs/${cidOf(content)}`)
    assert(!isServed, `a follower serves private content: ${content}`)
  }
  if (follower.follows.has('mirror')) await world.eventually(() => checkMirroredRecord(world, friend))
  await checkStranger(world)
}

/** A reader gets the newest complete edition from the friend, and can verify it without the stranger. */
export async function checkStranger(world: World): Promise<void> {
  const { friend, stranger } = world
  const edition = stranger?.editions.findLast(({ isComplete }) => isComplete)
  if (friend === undefined || stranger === undefined || edition === undefined) return

  await until(() => hasPolled(friend, STRANGER))
  await world.eventually(async () => {
    const page = await friend.peer.visit(`${stranger.path}/page`)
    assert(page.text === edition.page, `a mirror lacks the newest complete version: ${edition.page}`)

    const record = await friend.peer.visit(`${stranger.path}?format=ipns-record`)
    assert(record.text.includes(edition.root), `a mirror has the record of another version: it serves ${edition.page}`)

    const block = await friend.peer.visit(`/ipfs/${edition.root}?format=raw`)
    assert(isSuccess(block), `a mirror lacks a block of the path: that of ${edition.page}`)
  })
}

async function hasPolled(friend: RealCluster, follow: string): Promise<boolean> {
  const line = (await friend.read<FollowLine>('root', 'GET /follows')).find(({ name }) => name === follow)
  return line === undefined || line.problem !== '' || Date.parse(line.last_success) > 0
}

async function checkPoll(world: World, friend: RealCluster, role: Role): Promise<void> {
  const { model } = world
  const hasBegun = isSuccess(await sendFollow(world, friend, role))
  assert(!(model.isOnHold && hasBegun && role !== 'volunteer'), `a follower reads a cluster on hold: the ${role}`)

  // A poll waits for absent content for seconds, but the other pins do not.
  const isSlow = role === 'box' && model.isWanted('absent')
  if (hasBegun) {
    await until(async () => (await hasPolled(friend, role)) || (isSlow && !(await findLacking(world, friend, role))))
  }

  const lacking = await findLacking(world, friend, role)
  if (lacking !== undefined) clock.hurry(LIST_PAUSE_MS)
  assert(lacking === undefined, `a follower lacks a pin: ${lacking} of the ${role}`)
}

/** @param stored - without it, a pin is enough. */
async function findLacking(
  { follower, model }: World,
  friend: RealCluster,
  role: Role,
  stored?: ReadonlySet<Content>,
): Promise<Content | undefined> {
  const hidden = (await friend.list()).filter(({ pin }) => pin.visibility === 'private')
  for (const content of hidden.flatMap(({ pin }) => partsOf(pin.content))) follower.oncePrivate.add(content)

  // A volunteer asks no gateway for content that the box keeps privately.
  const mustArrive = (content: Content): boolean =>
    role !== 'volunteer' || !follower.follows.has('box') || !hidden.some(({ pin }) => pin.content === content)
  const isLacking = (content: Content): boolean => stored?.has(content) === false && mustArrive(content)

  for (const content of follower.due(role)) {
    // A volunteer has pins of the shards, and none of their root.
    if (role === 'volunteer' && model.isSharded(content)) {
      if (!follower.follows.has('box') && (await friend.countCopies(content)) === 0) return content
    } else if (!pinsOf(friend, role).includes(content) || isLacking(content)) {
      return content
    }
  }
  return undefined
}

function pinsOf({ listed }: RealCluster, role: Role): readonly Content[] {
  return listed.filter(({ owner }) => owner === `follow:${role}`).map(({ pin }) => pin.content)
}

/** A mirror passes on the record of the version that it serves. */
async function checkMirroredRecord({ ipnsNames }: World, friend: RealCluster): Promise<void> {
  const path = `/ipns/${ipnsNames.get('ipns')}`
  const served = await friend.visit(`${path}/`)
  if (served === undefined) return

  const record = await friend.peer.visit(`${path}?format=ipns-record`)
  assert(record.text.includes(cidOf(served)), `a mirror has the record of another version: it serves ${served}`)
}
