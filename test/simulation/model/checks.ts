/** Compares the real clusters with the models. */
import { CID } from 'multiformats/cid'
import assert from 'node:assert/strict'

import { BYTES, cidOf, CONTENTS, ownBlocksOf } from './contents.ts'
import { type Address, type Content, describe, isComplete, keyOf, type Model, partsOf } from './model.ts'
import type { Listed } from './real-cluster.ts'
import { clock, DOMAIN, type World } from './world.ts'

const WAITING_MS = 30_000

interface Published {
  readonly is_list?: boolean
  readonly sequence?: string
}

/** All that a user or an outsider can ask for. */
export const READS: readonly (Content | Address)[] = [...CONTENTS.filter((each) => each !== 'absent'), 'domain', 'ipns']

/** Pins and settings change only as their owners have asked. So a refused request has changed nothing. */
export async function checkPins(world: World): Promise<void> {
  const { home, model, follower } = world
  await world.eventually(async () => assertSettled(model, await home.list()))

  model.nowMs = Date.now()
  model.review(home.listed.map(({ pin }) => pin))
  follower.noteSource()

  for (const line of home.listed) {
    const { keep = 0, source = '' } = model.settings(line.pin.name)
    if (line.pin === model.newest(line.pin.name)) {
      assert(line.keep === keep, `a name has the wrong retention: ${line.pin.name} keeps ${line.keep}, not ${keep}`)
      assert(line.source === source, `a name has the wrong source: ${line.pin.name} has "${line.source}"`)
    }

    // The permission to remove a version does not outlast the removal that it was given for.
    if (line.successor === null) model.state.replaced.delete(keyOf(line.pin))
  }
}

/** The cluster has removed all pins that it is going to remove. */
function assertSettled({ isOnHold, state }: Model, listed: readonly Listed[]): void {
  if (isOnHold) return

  for (const { pin, successor } of listed) {
    const next = listed.find(({ id }) => id === successor)
    assert(successor === null || (next && !isComplete(next.pin)), `a replaced version stays: ${describe(pin)}`)
    assert(pin.expiresMs > state.passedMs, `an expired pin stays: ${describe(pin)}`)
  }
}

/** The store has the wanted content, and what was removed lately. Its node sends only public blocks to outsiders. */
export async function checkStore(world: World): Promise<void> {
  const { home, model } = world
  const stored = await home.findStored([...model.stored.keys()])
  for (const content of model.stored.keys()) {
    const isStored = stored.has(content) || (model.onceSharded.has(content) && (await home.countCopies(content)) > 0)
    assert(isStored, `${model.isWanted(content) ? 'wanted' : 'removed'} content is lost: ${content}`)
  }

  // Bitswap asks this function before it sends a block to an outsider. A node learns of changes a moment later.
  const here = home.peers.length === 1 ? stored : await home.findStored([...stored], [home.peer])
  const hidden = [...here].filter((content) => !model.isServed(content))
  await world.eventually(() => {
    const sent = hidden.find((content) => home.peer.node.access.isPublic(CID.parse(cidOf(content))))
    assert(sent === undefined, `the IPFS node sends hidden content: ${sent}`)
  })

  for (const content of CONTENTS.filter((each) => model.isSharded(each))) {
    await world.eventually(() => checkShards(world, content))
  }
}

/** Each block of sharded content has its copies, and is hidden together with its root. */
async function checkShards({ home, model }: World, content: Content): Promise<void> {
  const asked = model.pins
    .filter((pin) => pin.content === content)
    .map(({ copies }) => (copies < 0 ? Infinity : copies))
  const wanted = Math.min(Math.max(...asked), home.peers.length)
  assert((await home.countCopies(content)) >= wanted, `a shard has too few copies: ${content} needs ${wanted}`)
  if (model.isServed(content)) return

  const isSent = ownBlocksOf(content).some((cid) => home.peers.some(({ node }) => node.access.isPublic(cid)))
  // A deny rule for a folder does not hide its files inside of another public folder.
  const isInside = CONTENTS.some((other) => partsOf(other).includes(content) && model.isServed(other))
  assert(!isSent || isInside, `an IPFS node sends a hidden shard: ${content}`)
}

/** For each of `READS`, the facts on which its result depends. */
export function describeReads(model: Model): readonly string[] {
  return READS.map((read) => {
    if (read !== 'domain' && read !== 'ipns') {
      return [model.isWanted(read), model.isServed(read), model.isSharded(read)].join()
    }

    const name = model.state.sites.get(read)
    return JSON.stringify([model.promisedAt(read), name && model.versions(name)])
  })
}

export async function checkReads(world: World, reads: typeof READS): Promise<void> {
  for (const read of reads) {
    if (read === 'domain' || read === 'ipns') await checkSite(world, read)
    else await checkContent(world, read)
  }
  await checkSignatures(world)
}

/** Wanted content can be read. An outsider gets public content, and nothing else. */
async function checkContent(world: World, content: Content): Promise<void> {
  const { home, model } = world
  const isServed = async (): Promise<boolean> => (await home.visit(`/ipfs/${cidOf(content)}`)) === content
  if (model.isServed(content)) {
    await world.eventually(async () => assert(await isServed(), `the gateway lacks public content: ${content}`))
  } else {
    assert(!(await isServed()), `the gateway serves hidden content: ${content}`)
  }

  if (!model.isWanted(content)) return

  const isSharded = model.isSharded(content)
  const files = Object.entries(BYTES[content].files ?? {}).filter(([path]) => isSharded || path === 'index.html')
  for (const [path, bytes] of files) {
    const { text } = await home.ask('root', `POST /api/v0/cat?arg=${cidOf(content)}/${path}`)
    assert(
      text === Buffer.from(bytes).toString(),
      `wanted content cannot be read: ${content} gives ${text.slice(0, 400)}`,
    )

    if (isSharded && partsOf(content).every((part) => model.isServed(part))) {
      await world.eventually(async () => {
        const served = await home.peer.visit(`/ipfs/${cidOf(content)}/${path}`)
        assert(served.text === text, `the gateway lacks a public shard: ${content}/${path} gives ${served.status}`)
      })
    }
  }
}

/** What an outsider gets at the domain, or at the IPNS name. */
function visitSite({ home, ipnsNames }: World, address: Address): Promise<Content | undefined> {
  return address === 'domain' ? home.visit('/', { host: DOMAIN }) : home.visit(`/ipns/${ipnsNames.get('ipns')}/`)
}

/** A published name serves its newest complete version, or a problem is reported. */
async function checkSite(world: World, address: Address): Promise<void> {
  const { model } = world
  const name = model.state.sites.get(address)
  const versions = model.pins.filter((pin) => pin.name === name && isComplete(pin) && !model.hasExpired(pin))
  const promised = model.promisedAt(address)

  const first = await visitSite(world, address)
  if (first !== undefined) {
    const isOwn = versions.some(({ content, visibility }) => content === first && visibility === 'public')
    // A name loses its settings with its last version. Nobody has published what takes the name afterwards.
    const isPublished = name !== undefined && model.settings(name).visibility !== undefined
    assert(isOwn && isPublished && model.isServed(first), `a site serves hidden content: ${first} at the ${address}`)
  }
  if (model.isOnHold || name === undefined) return

  await world.eventually(async (attempt) => {
    const served = attempt === 0 ? first : await visitSite(world, address)
    if (served !== undefined && served === versions.at(-1)?.content) return
    assert(promised === undefined, `a site lacks its newest version: ${served} at the ${address}, not ${promised}`)

    assert(await hasProblem(world, address), `a site is wrong, and reports no problem: ${served} at the ${address}`)
  })
}

async function hasProblem({ home, model }: World, address: Address): Promise<boolean> {
  // A version that only waits for its content becomes a problem after a while.
  if (model.isWanted('absent')) clock.hurry(WAITING_MS)

  const [status] = await home.read<{ problems?: { feature: string }[] }>('root', 'GET /cluster')
  return status?.problems?.some(({ feature }) => feature === address) === true
}

/** A restored cluster does not sign its old values. The sequence number of a record is its time. */
async function checkSignatures({ home, model }: World): Promise<void> {
  const { state, outdated, restoredMs } = model
  if (outdated.size === 0 || !(state.sites.has('ipns') || state.hasPublicList)) return

  for (const published of await home.read<Published>('root', 'GET /publications')) {
    const key = published.is_list === true ? 'list' : 'ipns'
    const isSigned = Number(published.sequence) >= restoredMs
    assert(!(outdated.has(key) && isSigned), `a restored cluster has signed an old value: ${key}`)
  }
}
