/** For each kind of step in a pool: its requests, and the reasons to refuse them. */
import assert from 'node:assert/strict'

import { json, multipart, type RawResponse } from '../../../support/peers/index.ts'
import { describeResponse, isSuccess } from '../real-cluster.ts'
import { checkUsedBytes } from './checks.ts'
import { buildFolder, bytesOf, FILE_BYTES, pathOf } from './folders.ts'
import { countCopies, describe, hasPartOf, type Version } from './model.ts'
import { type Pool, REPIN_AFTER_MS } from './pool.ts'
import { type Choices, type Kind, MEMBERS, NAMES } from './steps.ts'

const FULL_SHARE = 0.85
/** The first version of a name takes at most this share of the pool. */
const MAX_NAME_SHARE = 0.35
const MIN_FILES = 8
/** A further version gains or loses at most so many files. */
const MAX_GROWTH = 8
/** A prime, so that the rewritten files are in different folders. */
const CHANGE_DISTANCE = 997

/** What a refusal must say for each reason. A command prints no error code. */
export const REASONS = {
  'the copies may not fit': /\bfit\b|\bfull\b|room for|not enough peers|has only \d peers|cannot (keep|hold)/u,
  'a silent member may have blocks': /does not respond|only a part/u,
  'a repair may have replaced the content': /no running peer has the whole/u,
  'the retention may remove the version': /^404/u,
}

export type Reason = keyof typeof REASONS
type Reasons = Partial<Record<Reason, boolean>>

/** The message of a refusal. Nothing: the request has succeeded. */
type Refusal = string | void

export interface Request {
  readonly mayRefuse?: Reasons
  /** Also tells the model about a success. */
  readonly send: () => Promise<Refusal>
  /** A user may repeat it after a refusal. The first refusal still needs its reason. */
  readonly isUpload?: true
  /** Runs after a success, when the background work has ended. */
  readonly check?: () => Promise<void> | void
}

/** @returns the requests to send at the same time. None: the step has nothing to act on. */
type Action = (pool: Pool, choices: Choices) => readonly Request[] | Promise<readonly Request[]>

const add: Action = async (pool, choices) => {
  const version = await createVersion(pool, choices)
  return [{ isUpload: true, mayRefuse: lacksRoom(pool, [version]), send: () => runAdd(pool, version, choices) }]
}

const addTogether: Action = async (pool, choices) => {
  const names = NAMES.filter((name) => name !== choices.name)
  const versions = await Promise.all(names.map((name) => createVersion(pool, { ...choices, name })))

  return versions.map((version, at) => ({
    mayRefuse: lacksRoom(pool, versions),
    send: () => runAdd(pool, version, { ...choices, peer: choices.peer + at }),
  }))
}

const addByHttp: Action = async (pool, choices) => {
  const { name, peer, keep } = choices
  const version = await createVersion(pool, choices)
  // Before the first byte, the peer knows only the length of the body.
  const unshared = {
    ...version,
    blocks: new Map(Array.from(version.blocks, ([hash, bytes]) => [`new ${hash}`, bytes])),
  }

  const send = async (): Promise<Refusal> => {
    const body = multipart(version.files.map((file, at) => ({ path: pathOf(at), content: bytesOf(file) })))
    const query = `name=${name}&keep=${keep}&replication=${version.copies}&wrap-with-directory=true&cid-version=1`
    const response = await pool.ask(peer, `POST /add?${query}`, body)
    return findRefusal(response) ?? pool.model.add(version, keep, pool.disks)
  }
  return [{ isUpload: true, mayRefuse: lacksRoom(pool, [unshared]), send }]
}

const addNamed: Action = async (pool, { peer, member, changes }) => {
  const [asked, named] = [pool.diskAt(peer), pool.diskAt(member)]
  if (!named.isWritable) return []

  const folder = await buildFolder(Array.from({ length: changes }, pool.folders.createFile))
  const version = { ...folder, name: 'drafts', copies: 1, named }
  const send = (): Promise<Refusal> => runAdd(pool, version, { peer, keep: 1 }, ['--allocations', named.name])
  const check = (): void => {
    const other = pool.disks.find((disk) => disk !== asked && disk !== named && hasPartOf(version, disk))
    assert(other === undefined, `an upload for a named peer has gone to another peer: ${other?.name}`)
  }
  return [{ isUpload: true, mayRefuse: lacksRoom(pool, [version]), send, check }]
}

const remove: Action = (pool, choices) => chooseVersion(pool, choices).map((each) => planRemoval(pool, each, choices))

const removeName: Action = (pool, choices) =>
  pool.model.versionsOf(choices.name).map((version) => planRemoval(pool, version, choices))

const bringBack: Action = (pool, { peer, age }) => {
  const { model, disks } = pool
  const removed = model.removed.filter((each) => each.named === undefined && !hasLostItsNumber(pool, each))
  const version = removed[age % removed.length]
  if (version === undefined) return []

  const mayRefuse = {
    ...lacksRoom(pool, [version]),
    'a silent member may have blocks': pool.dead !== undefined,
    'a repair may have replaced the content': !pool.isSettled,
  }
  const send = async (): Promise<Refusal> => {
    const [line] = await pool.read<{ id: string }>(peer, `GET /removed?cid=${version.cid}&consistency=linearizable`)
    assert(line, `a removed pin is not listed: ${describe(version)}`)

    // Otherwise the retention would be a reason to refuse, which could hide a wrong refusal.
    const newest = model.versionsOf(version.name).at(-1)
    if (newest !== undefined) await pool.read(peer, `POST /requests/${pool.lineOf(newest).id}?keep=0`)

    const refusal = findRefusal(await pool.ask(peer, `POST /removed/${line.id}`))
    // A repair has taken some blocks during the request. The pin keeps the rest, until its owner gives it up.
    if (refusal?.includes('the pin is back, but')) {
      for (const disk of disks) disk.read()
      assert.equal(countCopies(version, disks), 0, `an undelete misses blocks that are stored: ${describe(version)}`)
      await pool.read(peer, `DELETE /requests/${pool.lineOf(version).id}`)
    }
    return refusal ?? model.add(version, 0, disks)
  }
  return [{ mayRefuse, send }]
}

const read: Action = (pool, choices) =>
  chooseVersion(pool, choices).map((version) => ({
    mayRefuse: { 'the retention may remove the version': pool.model.replaced.has(version) },
    async send() {
      const at = choices.position % version.files.length
      const response = await pool.ask(choices.peer, `POST /api/v0/cat?arg=${version.cid}/${pathOf(at)}`)
      const isRight = response.text === bytesOf(version.files[at] ?? 0).toString()
      return findRefusal(response) ?? assert(isRight, `a file has wrong bytes: ${describe(version)}`)
    },
  }))

const collectGarbage: Action = (pool, { peer, maxRatio }) => {
  const { isSettled } = pool
  const send = async (): Promise<Refusal> => findRefusal(await pool.ask(peer, 'POST /ipfs/gc'))
  return [{ send, ...(isSettled && { check: () => checkUsedBytes(pool, maxRatio) }) }]
}

const rebalance: Action = (pool, { peer, movesNothing }) => {
  const send = async (): Promise<Refusal> => {
    const response = await pool.ask(peer, 'POST /rebalance')
    if (!isSuccess(response)) return describeResponse(response)
    assert(!movesNothing || json(response)['pins'] === 0, `a second rebalance moves pins: ${response.text}`)
  }
  return [{ send }]
}

const idle: Action = (pool) => [{ send: () => pool.idle() }]

const join: Action = (pool, { megabytes }) =>
  pool.disks.length < MEMBERS.max ? [{ send: () => pool.join([megabytes]) }] : []

/** A member dies for good, if the quorum and all content survive this. */
const kill: Action = (pool, { member }) => {
  const { model } = pool
  const disk = pool.diskAt(member)
  const keepsQuorum = pool.dead === undefined && pool.disks.length >= MEMBERS.min
  const hasOnlyCopy = model.versions.some((version) => version.copies === 1 && hasPartOf(version, disk))
  if (!keepsQuorum || hasOnlyCopy || !pool.isSettled) return []

  const send = async (): Promise<void> => {
    await pool.untilPromoted()
    pool.dead = disk
    model.isComplete = false
    await pool.destroy(disk)
    await pool.idle(REPIN_AFTER_MS)
  }
  return [{ send }]
}

/** Removes the dead member, or else a running one. Its disk is wiped at once. */
const removePeer: Action = (pool, { member }) => {
  const { dead, disks, model } = pool
  if (dead === undefined && disks.length <= MEMBERS.min) return []

  const leaving = dead ?? pool.diskAt(member)
  const others = disks.filter((disk) => disk !== leaving)
  const send = async (): Promise<Refusal> => {
    await pool.untilPromoted()
    const refusal = findRefusal(await pool.hurry(pool.ask(member + 1, `DELETE /peers/${leaving.peer.peerId}`)))
    if (refusal !== undefined) return refusal

    pool.dead = undefined
    await pool.destroy(leaving)
  }
  return [{ mayRefuse: { 'the copies may not fit': !model.fits(others) }, send }]
}

const breakWrites: Action = (pool, { member }) => {
  const send = async (): Promise<void> => {
    pool.diskAt(member).isWritable = false
  }
  return pool.unwritable === undefined ? [{ send }] : []
}

const heal: Action = (pool) => {
  const disk = pool.unwritable
  if (disk === undefined) return []

  const send = async (): Promise<void> => {
    disk.isWritable = true
    await pool.idle(REPIN_AFTER_MS)
  }
  return [{ send }]
}

export const ACTIONS: Readonly<Record<Kind, Action>> = {
  add,
  addByHttp,
  addTogether,
  addNamed,
  remove,
  removeName,
  bringBack,
  read,
  collectGarbage,
  rebalance,
  idle,
  join,
  kill,
  removePeer,
  breakWrites,
  heal,
}

/** The next version of a name. It shares the files that it does not rewrite with the newest version. */
async function createVersion(pool: Pool, choices: Choices): Promise<Version> {
  const { name, changes, position } = choices
  const { createFile } = pool.folders
  const copies = pool.layout.copies[name]
  const before = pool.model.versionsOf(name).at(-1)?.files ?? []

  const length = choices.files ?? chooseFileCount(pool, before.length, copies)
  const files = Array.from({ length }, (_, at) => before[at] ?? createFile())
  for (let count = 0; count < changes; count++) files[(position + count * CHANGE_DISTANCE) % length] = createFile()
  return { ...(await buildFolder(files)), name, copies }
}

function chooseFileCount({ limitBytes, model }: Pool, before: number, copies: number): number {
  const toFiles = (bytes: number): number => Math.trunc(bytes / copies / FILE_BYTES)
  const lacking = toFiles(FULL_SHARE * limitBytes - model.wantedBytes)
  const maxGrowth = before === 0 ? toFiles(MAX_NAME_SHARE * limitBytes) : MAX_GROWTH
  return Math.max(MIN_FILES, before - MAX_GROWTH, before + Math.min(lacking, maxGrowth))
}

async function runAdd(
  pool: Pool,
  version: Version,
  { peer, keep }: Pick<Choices, 'keep' | 'peer'>,
  more: readonly string[] = [],
): Promise<Refusal> {
  const { folders, model } = pool
  const fixed = ['--quieter', '--no-wait', '--new-source', '--allow-empty', '--no-preserve', '--cid-version=1']
  const rules = [`--replication=${version.copies}`, `--keep=${keep || 'all'}`, ...more]
  const options = { user: 'root', env: { XDG_CACHE_HOME: folders.directory } } as const

  const { code, stderr } = await pool
    .diskAt(peer)
    .peer.run(['add', ...fixed, ...rules, folders.write(version)], options)
  return code === 0 ? model.add(version, keep, pool.disks) : `exit code ${code}, ${stderr.trim()}`
}

/** Empty if the name has no version. */
function chooseVersion({ model }: Pool, { name, age }: Choices): readonly Version[] {
  const versions = model.versionsOf(name).toReversed()
  return versions.filter((_, at) => at === age % versions.length)
}

/** Such a version cannot come back under its name. */
function hasLostItsNumber(pool: Pool, removed: Version): boolean {
  const { created, version } = pool.lineOf(removed)
  const present = pool.model.versionsOf(removed.name).map((each) => pool.lineOf(each))
  return present.some((line) => Date.parse(line.created) > Date.parse(created) && line.version <= version)
}

function planRemoval(pool: Pool, version: Version, { peer }: Choices): Request {
  const line = `DELETE /requests/${pool.lineOf(version).id}`
  return {
    mayRefuse: { 'the retention may remove the version': pool.model.replaced.has(version) },
    send: async () => findRefusal(await pool.ask(peer, line)) ?? pool.model.remove(version),
  }
}

function lacksRoom({ model, disks }: Pool, added: readonly Version[]): Reasons {
  return { 'the copies may not fit': !model.fits(disks, added) }
}

function findRefusal(response: RawResponse): string | undefined {
  return isSuccess(response) ? undefined : describeResponse(response)
}
