/** Uses each feature that stores something. The result repeats the requests; only ids come from the peer. */
import { TICKET_BYTES } from '@pinset/interface'
import assert from 'node:assert/strict'

import { invitationToToken, tokenToInvitation } from '../../../packages/peer/src/auth/invitation-text.ts'
import { blocksToCar, cidText, folderToCar, type InProcessPeer, startPeer, until } from '../../support/peers/index.ts'
import { findShards } from '../../support/peers/pool.ts'
import { type Contents, expandFiles, readRows, type Upload } from './fixture.ts'
import { deriveKey, PASSWORD } from './keys.ts'

const FAR_FUTURE_MS = Date.UTC(9000, 0)
const DAY_MS = 86_400_000
/** These CIDs contain their content, so no peer ever asks a source for them. */
const INLINE = { one: 'bafkqaa3pnzsq', two: 'bafkqaa3uo5xq', hello: 'bafkqablimvwgy3y' }

export const AS_SHARDS = 'replication=1&shard=true&shard-size=300000'

export async function fillPeer(peer: InProcessPeer): Promise<Contents> {
  const { admin } = peer
  await admin.resume()
  await admin.setReplication({ min: 1, max: 2 })
  const { users, quota } = await addUsers(peer)

  const notes = { owner: 'alice', name: 'notes' }
  const uploads = [
    await upload(peer, { ...notes, files: { 'note.txt': 'first note' } }, 'keep=5'),
    await upload(peer, { ...notes, version: 2, files: { 'note.txt': 'second note', 'grüße.txt': 'hello' } }),
  ]
  const url = await peer.client('alice').link('notes@1/note.txt', { expireAtMs: FAR_FUTURE_MS })
  const signedUrl = { path: new URL(url).pathname, text: 'first note' }

  const removed = await upload(peer, { name: 'draft', files: { 'draft.txt': 'removed text' } })
  await admin.unpin(removed.cid)

  const denied = await upload(peer, { name: 'spam', visibility: 'public', files: { 'spam.txt': 'denied text' } })
  await admin.changeDenyRules({ rules: [`/ipfs/${denied.cid}`] })

  return {
    users,
    quota,
    uploads,
    signedUrl,
    removed,
    denied,
    sharded: await addSharded(peer),
    site: await publishSite(peer),
    follow: await followList(peer),
    unfinished: await addUnfinishedWork(peer),
    invitation: await invite(peer),
    publicList: await publishList(peer, 'list'),
  }
}

/** Each user has a password, so that no token is random. */
async function addUsers(peer: InProcessPeer): Promise<Pick<Contents, 'users' | 'quota'>> {
  const users = [
    { name: 'alice', scope: 'pin', owner: 'alice', expireAtMs: null },
    { name: 'ci', scope: 'add', owner: 'alice', expireAtMs: FAR_FUTURE_MS },
  ] as const
  for (const user of users) {
    peer.tokens[user.name] = (await peer.admin.addUser({ ...user, password: PASSWORD })).token
  }

  const limits = { maxPins: 100, maxBytes: 5_000_000 }
  await peer.admin.setQuota('alice', limits)
  return { users, quota: { name: 'alice', ...limits } }
}

async function upload(
  peer: InProcessPeer,
  given: Pick<Upload, 'name' | 'files'> & Partial<Upload>,
  query = '',
): Promise<Upload> {
  const { owner = '', name, version = 1, visibility = 'private', files, repeat = 1 } = given
  const user = owner === 'alice' ? 'alice' : 'root'
  const { '': cid } = await peer.add(
    user,
    `name=${name}&visibility=${visibility}&${query}`,
    expandFiles({ files, repeat }),
  )
  await peer.untilPinned(cid)
  return { owner, name, version, cid, visibility, files, repeat }
}

async function addSharded(peer: InProcessPeer): Promise<Contents['sharded']> {
  const files = { a: 'A', b: 'B', c: 'C', d: 'D' }
  const added = await upload(peer, { name: 'film', files, repeat: 140_000 }, AS_SHARDS)
  const shards = await findShards(peer, added.cid)
  assert(shards.length > 1, 'the upload has several shards')
  return { ...added, shards: shards.map(({ cid }) => String(cid)) }
}

async function publishSite(peer: InProcessPeer): Promise<Contents['site']> {
  const domain = 'site.example'
  const added = await upload(peer, { name: 'site', visibility: 'public', files: { 'index.html': 'public page' } })
  await peer.admin.publish('site', { domain })
  const { publication } = await peer.admin.addPublication({ name: 'site', privateKey: deriveKey('site') })
  return { ...added, domain, ipnsName: publication.ipnsName }
}

async function publishList({ admin }: InProcessPeer, purpose: string): Promise<Contents['publicList']> {
  const { publication } = await admin.addPublication({ isList: true, privateKey: deriveKey(purpose) })
  const readValue = async (): Promise<string> =>
    (await Array.fromAsync(admin.publications())).find(({ isList }) => isList)?.value ?? ''

  await until(async () => (await readValue()) !== '')
  return { ipnsName: publication.ipnsName, value: await readValue() }
}

/** Follows a list that then loses a pin. In the end the follow has no origin, so a poll contacts nobody. */
async function followList(peer: InProcessPeer): Promise<Contents['follow']> {
  const untilRowIn = (wanted: string): Promise<void> =>
    until(async () => (await readRows(peer.admin.backup())).some(({ table }) => table === wanted))

  await using source = await startPeer()
  for (const cid of [INLINE.one, INLINE.two]) {
    await source.admin.pin(cid, { visibility: 'public' })
    await until(async () => (await source.admin.get(cid)).pin.bytes !== undefined)
  }
  const { ipnsName } = await publishList(source, 'source')

  const given = { name: 'friend', source: `/ipns/${ipnsName}`, keepRemovedMs: 90 * DAY_MS, maxBytes: 1_000_000 }
  await peer.admin.addFollow({ ...given, everyMs: 1000, origins: [source.urls.gateway] })
  await untilRowIn('follow-proof')
  await source.admin.unpin(INLINE.two)
  await untilRowIn('follow-unlisted')

  const follow = { ...given, everyMs: DAY_MS, origins: [] }
  await peer.admin.addFollow(follow)
  return follow
}

/** Adds a pin without content, a refused write, an import, and blocks without a pin. */
async function addUnfinishedWork({ admin }: InProcessPeer): Promise<Contents['unfinished']> {
  const cid = await cidText('nobody has this')
  const options = {
    name: 'wanted',
    mode: 'direct',
    visibility: 'private',
    metadata: { colour: 'green' },
    expireAtMs: FAR_FUTURE_MS,
  } as const
  await admin.pin(cid, options, { idempotencyKey: createUuidV7() })
  await assert.rejects(admin.rmUser('nobody'))
  await admin.pinMany([INLINE.hello], { name: 'imported', visibility: 'private' })

  const { blocks } = await folderToCar({ 'part.txt': 'an interrupted upload' })
  await admin.addCar([blocksToCar([], blocks)])
  return { cid, options }
}

function createUuidV7(): string {
  const time = Date.now().toString(16).padStart(12, '0')
  return `${time.slice(0, 8)}-${time.slice(8)}-7000-8000-000000000000`
}

/** The recorded text has a ticket of zeros, so it lets nobody in. */
async function invite({ admin }: InProcessPeer): Promise<Contents['invitation']> {
  const name = 'laptop'
  const { token } = await admin.invite({ name, expireAtMs: FAR_FUTURE_MS, mayBeAway: true })

  const addresses = ['/ip4/192.0.2.1/tcp/9096']
  const text = invitationToToken({ ...tokenToInvitation(token), addresses, ticket: new Uint8Array(TICKET_BYTES) })
  return { name, text, addresses }
}
