import { recoverPinset, restorePinset, startPinset } from '@pinset/consensus'
import {
  type AppliedCommands,
  CompactedError,
  CorruptError,
  InvalidRequestError,
  LockedError,
  NoLeaderError,
  NotFoundError,
  recoverReplica,
  type ReplicaNode,
  restoreReplica,
  type StartMode,
  startReplica,
  type StartSettings,
  type StateMachine,
  StoppedError,
  type Table,
  UpgradeRequiredError,
} from '@pinset/replica'
import { MemoryDisk } from '@pinset/storage/testing'
import { randomBytes } from 'node:crypto'
import { createReadStream, mkdtempSync } from 'node:fs'
import { readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { describe, expect, it, onTestFinished } from 'vitest'

/** Appends a text to a note. An empty text is refused. */
type Append = readonly [key: string, text: string]
type Node = ReplicaNode<Append, boolean>

const notes: Table<string> = {
  name: 'note',
  encode: (text) => Buffer.from(text),
  decode: (bytes) => Buffer.from(bytes).toString(),
}
const machine: StateMachine<Append, boolean> = {
  // Fixed, so that a faulty variant can join, and only its state differs.
  fingerprint: 'notes',
  tables: [notes],
  encode: (command) => Buffer.from(JSON.stringify(command)),
  decode: (bytes) => JSON.parse(Buffer.from(bytes).toString()) as Append,
  tookEffect: (isAppended) => isAppended,
  apply([key, text], { rows }) {
    if (text !== '') rows.set(notes, key, (rows.get(notes, key) ?? '') + text)
    return text !== ''
  },
}

const POLL = { interval: 20, timeout: 30_000 }
const secret = randomBytes(32).toString('hex')
const logger = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }
const SETTINGS = {
  listen: ['/ip4/127.0.0.1/tcp/0'],
  secret,
  logger,
  electionTimeoutMs: 400,
  mode: { kind: 'found' },
} as const

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'history-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  return directory
}

async function start(options: Partial<StartSettings & { machine: typeof machine }> = {}): Promise<Node> {
  const node = await startReplica({ ...SETTINGS, machine, directory: newDirectory(), ...options })
  onTestFinished(() => node.stop())
  return node
}

function joining({ addresses }: Node): StartMode {
  return { kind: 'join', addresses }
}

async function untilVoters(node: Node, count: number): Promise<void> {
  await expect.poll(() => node.members().filter(({ suffrage }) => suffrage === 'voter'), POLL).toHaveLength(count)
  await node.ready()
}

async function read(node: Node, ...keys: string[]): Promise<readonly (string | undefined)[]> {
  await node.ready()
  return (await node.get(notes, keys)).values
}

async function collect<Command>(watch: AsyncIterable<AppliedCommands<Command>>, last = Infinity): Promise<Command[]> {
  const all: Command[] = []
  for await (const { revision, commands } of watch) {
    all.push(...commands)
    if (revision >= last) break
  }
  return all
}

/** Backups that `machine` must refuse, each with its error. */
async function listBadBackups(good: Buffer): Promise<(readonly [Uint8Array, new (message: string) => Error])[]> {
  const newer = await start({ machine: { ...machine, version: 2, versionOf: () => 2 } })
  await using pinset = await startPinset({ ...SETTINGS, directory: newDirectory() })
  await pinset.logPin({ cid: 'bafkqaaa' })

  return [
    [new Uint8Array(), CorruptError],
    [Buffer.from('this file is no backup'), CorruptError],
    [good.subarray(0, -1), CorruptError],
    [good.map((byte, at) => (at === good.length >> 1 ? byte ^ 1 : byte)), CorruptError],
    [await buffer(pinset.backup()), InvalidRequestError],
    [await buffer(newer.backup()), UpgradeRequiredError],
  ]
}

describe('watch', { timeout: 60_000 }, () => {
  it('gives the commands that took effect, in order, and resumes after a restart', async () => {
    const directory = newDirectory()
    const node = await start({ directory })
    await node.propose(['a', 'before'])
    const before = await node.range(notes)

    const live = node.watch()
    const texts = Array.from({ length: 300 }, (_, at) => (at % 7 === 0 ? '' : `${at}`))
    const written = await Promise.all(texts.map((text) => node.propose(['a', text])))
    const last = written.at(-1)?.revision
    const expected = texts.filter((text) => text !== '').map((text) => ['a', text])
    expect(await collect(live, last)).toEqual(expected)

    await node.stop()
    const again = await start({ directory })
    expect(await collect(again.watch({ after: before }), last)).toEqual(expected)
  })

  it('leaves out a command whose row would be too large', async () => {
    const node = await start()
    const large: Append = ['a', 'x'.repeat(30_000)]
    for (let count = 0; count < 6; count++) await node.propose(large)

    const watch = node.watch()
    await expect(node.propose(large)).rejects.toThrow('at most')
    const { revision } = await node.propose(['b', 'small'])
    expect(await collect(watch, revision)).toEqual([['b', 'small']])
  })

  it('ends with its signal, and when the node stops', async () => {
    const node = await start()
    expect(() => node.watch({ after: 1 as never })).toThrow(InvalidRequestError)

    const controller = new AbortController()
    const ends = Promise.allSettled([collect(node.watch({ signal: controller.signal })), collect(node.watch())])
    controller.abort()
    await node.stop()
    expect(await ends).toMatchObject([{ reason: { name: 'AbortError' } }, { reason: expect.any(StoppedError) }])
  })

  it('throws when the log was compacted past it, or the node began with a snapshot', async () => {
    const node = await start({ limits: { compactAfterEntries: 8, trailingEntries: 2 } })
    const slow = node.watch()
    for (let count = 0; count < 30; count++) await node.propose(['a', 'x'])
    await expect(collect(slow)).rejects.toThrow(CompactedError)

    const late = await start({ mode: joining(node) })
    await late.ready()
    const error = (await collect(late.watch({ after: { revision: 29 } })).catch(
      (thrown: unknown) => thrown,
    )) as CompactedError
    const { revision } = await node.propose(['b', 'new'])
    expect(await collect(late.watch({ after: { revision: error.revision } }), revision)).toEqual([['b', 'new']])
  })
})

describe('rollback', { timeout: 60_000 }, () => {
  it('gives every member the tables of a large backup, at a new revision', async () => {
    const a = await start()
    const b = await start({ mode: joining(a) })
    const keys = Array.from({ length: 60 }, (_, at) => `${at}`)
    await Promise.all(keys.map((key) => a.propose([key, randomBytes(20_000).toString('base64')])))
    const [backup, values] = [await buffer(a.backup()), await read(a, ...keys)]
    expect(backup.length).toBeGreaterThan(1e6)

    await untilVoters(b, 2)
    await b.propose(['0', 'changed'])
    const added = await b.propose(['added', 'x'])
    const watch = b.watch()
    const [leader, follower] = a.leader() === a.peerId ? [a, b] : [b, a]
    await expect(follower.rollback(backup)).rejects.toThrow(NoLeaderError)
    const { revision } = await leader.rollback(backup)

    expect(revision).toBeGreaterThan(added.revision)
    for (const node of [a, b]) expect(await read(node, 'added', ...keys)).toEqual([undefined, ...values])
    await expect(collect(watch)).rejects.toMatchObject({ code: 'ERR_COMPACTED', revision })

    const next = await b.propose(['next', 'x'])
    expect(await collect(a.watch({ after: { revision } }), next.revision)).toEqual([['next', 'x']])
    expect(a.status().stateDigest).toBe(b.status().stateDigest)
  })

  it('changes nothing if the backup is bad, too large, or never ends', async () => {
    const node = await start({ limits: { maxRollbackBytes: 10_000 } })
    const good = await buffer(node.backup())
    await node.propose(['a', 'stays'])

    for (const [backup, error] of await listBadBackups(good)) await expect(node.rollback(backup)).rejects.toThrow(error)
    await expect(node.rollback(Buffer.concat([good], 10_001))).rejects.toThrow('maxRollbackBytes')
    await expect(node.rollback(createReadStream(join(newDirectory(), 'missing')))).rejects.toThrow('ENOENT')

    const hanging = new PassThrough()
    hanging.write(good)
    await expect(node.rollback(hanging, { signal: AbortSignal.timeout(50) })).rejects.toThrow('timeout')

    expect(await read(node, 'a')).toEqual(['stays'])
    await node.rollback(good)
    expect(await read(node, 'a')).toEqual([undefined])
  })
})

describe('restoreReplica', { timeout: 60_000 }, () => {
  it('makes a cluster that new nodes can join, and that the old one cannot enter', async () => {
    const old = await start()
    await old.propose(['a', 'saved'])
    const [directory, file] = [join(newDirectory(), 'new'), join(newDirectory(), 'file')]
    await writeFile(file, old.backup())
    const lost = await old.propose(['a', ' and lost'])

    await restoreReplica({ directory, machine, secret, backup: createReadStream(file) })
    const restored = await start({ directory })
    const joined = await start({ mode: joining(restored) })

    expect(await read(joined, 'a')).toEqual(['saved'])
    expect((await joined.propose(['b', 'x'])).revision).toBeGreaterThan(lost.revision)
    await expect(old.addPeer(restored.addresses[0] ?? '')).rejects.toThrow('cluster')
  })

  it('refuses a bad backup and a used directory, and can be repeated', async () => {
    const [running, used, directory] = [newDirectory(), newDirectory(), newDirectory()]
    const good = await buffer((await start({ directory: running })).backup())
    const options = { directory, machine, secret, backup: good }

    await writeFile(join(used, 'photo'), '')
    await expect(restoreReplica({ ...options, directory: used })).rejects.toThrow('not empty')
    expect(await readdir(used)).toEqual(['photo'])
    await expect(restoreReplica({ ...options, directory: running })).rejects.toThrow('not empty')

    for (const [backup, error] of await listBadBackups(good)) {
      await expect(restoreReplica({ ...options, backup })).rejects.toThrow(error)
      expect((await readdir(directory)).filter((name) => name.startsWith('consensus'))).toEqual([])
    }
    await restoreReplica(options)
  })
})

describe('recoverReplica', { timeout: 90_000 }, () => {
  it('lets one of two nodes go on, but only if the other one is lost', async () => {
    const [first, directory] = [newDirectory(), newDirectory()]
    const a = await start({ directory: first })
    const b = await start({ directory, mode: joining(a) })
    await untilVoters(b, 2)
    await a.propose(['a', 'acknowledged'])
    const known = await a.range(notes)

    await expect(recoverReplica({ directory: newDirectory(), machine })).rejects.toThrow(NotFoundError)
    await expect(recoverReplica({ directory, machine })).rejects.toThrow(LockedError)
    await b.stop()
    await expect(recoverReplica({ directory, machine })).rejects.toThrow('not lost')
    await a.stop()
    expect(await recoverReplica({ directory, machine })).toEqual({ lost: [a.peerId], warnings: [] })

    const recovered = await start({ directory, mode: joining(a) })
    const resumed = recovered.watch({ after: known, signal: AbortSignal.timeout(10_000) })
    await expect(resumed[Symbol.asyncIterator]().next()).rejects.toThrow(CompactedError)

    const old = await start({ directory: first })
    await expect(recovered.addPeer(old.addresses[0] ?? '')).rejects.toThrow(/epoch|recover/u)
    expect(await read(await start({ mode: joining(recovered) }), 'a')).toEqual(['acknowledged'])
  })
})

describe('the revisions of lost writes', { timeout: 90_000 }, () => {
  it('are not used again after a recovery, despite a power cut at each write', async () => {
    const directory = newDirectory()
    const disk = new MemoryDisk({ location: directory })
    const options = { directory, machine, storage: () => disk.mount() }
    const a = await start()
    const b = await start({ ...options, mode: { kind: 'join', addresses: a.addresses, vote: 'off' } })
    await b.propose(['a', 'kept'])
    await b.stop()
    for (let count = 0; count < 10; count++) await a.propose(['a', ' and lost'])
    const lost = await a.range(notes)
    await a.stop()
    await recoverReplica(options)

    for (let cutAt = 0, hasCrashed = true; hasCrashed; cutAt++) {
      let events = 0
      disk.intercept = () => {
        if (events++ === cutAt) disk.crash()
      }
      await start(options)
        .then((node) => node.stop())
        .catch(() => {})
      hasCrashed = events > cutAt
    }
    disk.intercept = null

    const recovered = await start(options)
    expect(await read(recovered, 'a')).toEqual(['kept'])
    expect((await recovered.propose(['b', 'x'])).revision).toBeGreaterThan(lost.revision + 1000)
    await expect(collect(recovered.watch({ after: lost }))).rejects.toThrow(CompactedError)
  })

  it('are not used again by a second restore of the same backup', async () => {
    const backup = await buffer((await start()).backup())
    const restore = async (): Promise<Node> => {
      const directory = newDirectory()
      await restoreReplica({ directory, machine, secret, backup })
      return await start({ directory })
    }

    const lost = await (await restore()).propose(['a', 'lost'])
    await expect.poll(() => Date.now()).toBeGreaterThan(lost.revision)
    const watch = (await restore()).watch({ after: lost, signal: AbortSignal.timeout(10_000) })
    await expect(collect(watch)).rejects.toThrow(CompactedError)
  })

  it('cost a new member no writes', async () => {
    const [restored, directory] = [newDirectory(), newDirectory()]
    await restoreReplica({ directory: restored, machine, secret, backup: await buffer((await start()).backup()) })
    const disk = new MemoryDisk({ location: directory })
    let events = 0
    disk.intercept = () => {
      if (++events > 500) throw new Error('too many writes')
    }

    const joined = await start({
      directory,
      storage: () => disk.mount(),
      mode: joining(await start({ directory: restored })),
    })
    await joined.ready()
    expect((await joined.propose(['a', 'x'])).outcome).toBe(true)
  })
})

describe('a different state', { timeout: 90_000 }, () => {
  const faulty: typeof machine = { ...machine, apply: ([key], context) => machine.apply([key, 'wrong'], context) }

  it('gives no backup, and is recovered only with force', async () => {
    const [a, directory] = [await start(), newDirectory()]
    const b = await start({ directory, machine: faulty, mode: joining(a) })
    await untilVoters(b, 2)
    await a.propose(['a', 'right'])
    await expect.poll(() => buffer(b.backup()).catch(String), POLL).toContain('DivergedError')
    await Promise.all([a.stop(), b.stop()])

    await expect(recoverReplica({ directory, machine })).rejects.toThrow('differed')
    expect((await recoverReplica({ directory, machine, force: true })).warnings.join()).toContain('differed')
    expect(await read(await start({ directory }), 'a')).toEqual(['wrong'])
  })

  it('is saved as a backup before its repair', async () => {
    const [a, directory, restored] = [await start(), newDirectory(), newDirectory()]
    await start({ mode: joining(a) })
    const odd = await start({ directory, machine: faulty, mode: joining(a) })
    await untilVoters(odd, 3)
    await a.propose(['a', 'right'])

    await expect.poll(() => read(odd, 'a').catch(String), POLL).toContain('[state-outvoted]')
    const folder = join(directory, 'backups')
    await writeFile(folder, 'no backup can be written here')
    await expect(odd.repair()).rejects.toThrow('EEXIST')

    await rm(folder)
    expect([await odd.repair(), await odd.repair()]).toEqual([true, false])
    expect(await read(odd, 'a')).toEqual(['right'])

    const file = join(folder, ...(await readdir(folder)))
    await restoreReplica({ directory: restored, machine, secret, backup: createReadStream(file) })
    expect(await read(await start({ directory: restored }), 'a')).toEqual(['wrong'])
  })
})

describe('a pinset', { timeout: 60_000 }, () => {
  it('has watch, backup, rollback and restore too', async () => {
    const [cid, directory] = ['bafkqaaa', newDirectory()]
    await using node = await startPinset({ ...SETTINGS, directory: newDirectory() })
    const watch = node.watch()
    await node.logUnpin(cid)
    await node.logPin({ cid, name: 'saved' })
    await node.logPin({ cid, name: 'conflict' }, { ifModifiedIndex: 0 })
    const backup = await buffer(node.backup())
    const { revision } = await node.logUnpin(cid)
    expect(await collect(watch, revision)).toMatchObject([{ kind: 'pin', pin: { name: 'saved' } }, { kind: 'unpin' }])

    await node.rollback(backup)
    await restorePinset({ directory, secret, backup })
    await expect(recoverPinset({ directory })).rejects.toThrow('needs no other')
    await using restored = await startPinset({ ...SETTINGS, directory })
    for (const each of [node, restored]) {
      expect((await each.find([cid])).records).toMatchObject([{ pin: { name: 'saved' } }])
    }
  })
})
