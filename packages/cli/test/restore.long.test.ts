/** The commands back up a real peer, and restore it in other directories. */
import type { NewFollow } from '@pinset/client'
import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import * as peerModule from '@pinset/peer'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { copyFile, mkdtemp, open, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'

import { startStranger } from '../../../test/simulation/model/stranger.ts'
import {
  cidOf,
  cidText,
  type InProcessPeer,
  runCommand,
  type RunOptions,
  startPeer,
  until,
} from '../../../test/support/peers/index.ts'
import { createPinsetMachine, readStoredPinset } from '../../consensus/src/internal.ts'
import { PinsetConsensus } from '../../consensus/src/pinset-consensus.ts'
import { KUBO_EXTENSION } from '../../members/src/index.ts'
import { EXTENSIONS } from '../../peer/src/extensions.ts'
import { openStoppedPeer } from '../../peer/src/offline/stopped-peer.ts'
import { writeBackupFile } from '../../replica/src/internal.ts'
import { serve } from '../../sources/test/web-server.ts'

const pinset = (directory: string, argv: readonly string[], options?: RunOptions) =>
  runCommand([...argv, '--data', directory], { peer: peerModule, ...options })

/** Follows a name, and a list that then drops a pin. */
async function followSources({ admin }: InProcessPeer): Promise<void> {
  const poll = async (follow: NewFollow): Promise<void> => {
    await admin.addFollow(follow)
    await until(async () => (await Array.fromAsync(admin.follows())).every(({ lastSuccessMs }) => lastSuccessMs))
  }

  using stranger = await startStranger()
  await stranger.publish({ isComplete: true })
  await poll({ name: 'name', source: `${stranger.url}${stranger.path}` })

  const pins = ['stays', 'leaves'].map((name) => ({
    name,
    cid: CID.createV1(0x55, identity.digest(Buffer.from(name))),
  }))
  using server = await serve(() => pins.map(({ name, cid }) => JSON.stringify({ name, cid: String(cid) })).join('\n'))
  const list = { name: 'list', source: `${server.url}/list`, keepRemovedMs: 3_600_000 }
  await poll(list)
  pins.pop()
  await poll(list)
}

describe('a backup', { timeout: 60_000 }, () => {
  let old: InProcessPeer
  let parent: string
  let file: string
  /** At the time of the backup. */
  let before: ReturnType<InProcessPeer['cluster']['clusterStatus']>
  const must = async (...argv: string[]): Promise<void> => {
    const { code, stderr } = await pinset(old.directory, argv)
    if (code !== 0) throw new Error(stderr)
  }

  beforeAll(async () => {
    old = await startPeer()
    parent = await mkdtemp(join(tmpdir(), 'pinset-restore-'))
    file = join(parent, 'pinset.backup')
    await old.add('root', 'name=site', { 'index.html': 'home' })
    await old.add('root', 'no-pin=true', { draft: 'without a pin' })
    await must('publish', 'site', '--domain', 'site.test')
    await must('publish', 'site', '--ipns')
    await must('users', 'set', 'alice', '--max-pins', '7')
    using changes = vi.spyOn(PinsetConsensus.prototype, 'logChange')
    await must('deny', 'add', await cidText('denied'))
    await (changes.mock.contexts[0] as PinsetConsensus).logChange(KUBO_EXTENSION, ['a former Kubo'])
    await followSources(old)
    await must('pin', 'add', '--no-status', await cidText('removed'))
    await must('pin', 'rm', '--no-status', await cidText('removed'))
    await must('invite')
    await must('cluster', 'resume')
    await old.cluster.setReplication({ min: 1, max: 2 })
    await old.cluster.setDefaultVisibility('public')
    const time = Date.now().toString(16).padStart(12, '0')
    const idempotencyKey = `${time.slice(0, 8)}-${time.slice(8)}-7000-8000-000000000000`
    await old.cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: await cidOf('a'), name: 'a' }, { idempotencyKey })
    await vi.waitUntil(async () => (await Array.fromAsync(old.admin.publications()))[0]?.value, 30_000)

    // The peer still records things by itself, such as the sizes of pins.
    do {
      before = old.cluster.clusterStatus()
      await rm(file, { force: true })
      await must('state', 'export', file)
    } while (old.cluster.clusterStatus().appliedIndex !== before.appliedIndex)
  }, 120_000)
  afterAll(async () => {
    await old.stop()
    await rm(parent, { recursive: true })
  })

  it('restores every kind of agreed state', async () => {
    const directory = join(parent, 'whole')
    expect(await pinset(directory, ['cluster', 'restore', file])).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/api.gateway.*denied or made private.*pinset cluster resume/su),
    })
    await using restored = await openStoppedPeer(directory)
    await using snapshot = await restored.storage.state.snapshot()
    const tables = new Set((await Array.fromAsync(snapshot.rows())).flat().map(({ table }) => table))
    // For a new table, add a row in `beforeAll`.
    expect(createPinsetMachine({ extensions: EXTENSIONS }).tables.filter(({ name }) => !tables.has(name))).toEqual([])
    // This compares the restored rows with their digest.
    await Array.fromAsync(writeBackupFile(snapshot, before.clusterId))
    expect(Buffer.from(snapshot.meta.digest).toString('hex')).toBe(before.stateDigest)
    const { defaults } = await readStoredPinset(restored.storage, EXTENSIONS)
    expect(defaults).toEqual({ replication: { min: 1, max: 2 }, visibility: 'public' })
    expect(restored.storage.identity.clusterId).not.toBe(before.clusterId)
    expect(snapshot.meta.appliedIndex).toBeGreaterThan(before.appliedIndex + 1e6)

    const damaged = { ...snapshot, meta: snapshot.meta, rows: () => snapshot.rows({ table: 'pin' }) }
    await expect(Array.fromAsync(writeBackupFile(damaged, before.clusterId))).rejects.toThrow('digest')
  })

  it('comes with a warning from a stopped peer whose state differs or is damaged', async () => {
    const directory = join(parent, 'marked')
    await pinset(directory, ['cluster', 'restore', file])
    const exportState = () => pinset(directory, ['state', 'export', join(parent, 'marked.backup')])
    expect((await exportState()).stderr).not.toContain('Warning')

    {
      await using stopped = await openStoppedPeer(directory)
      await stopped.storage.markDiverged(true)
      await stopped.storage.markStateDamaged()
    }
    expect(await exportState()).toMatchObject({ code: 0, stderr: expect.stringMatching(/differed.*found damage/su) })
  })

  it('is only for administrators, and lacks the secret of the cluster', async () => {
    for (const user of ['reader', 'alice', 'ci'] as const) {
      expect((await old.ask(user, 'POST /cluster/backup')).status).toBe(403)
    }
    const secret = (await readFile(join(old.directory, 'cluster.key'), 'utf8')).trim().slice(-64)
    const bytes = await readFile(file)
    const plain = gunzipSync(bytes.subarray(bytes.indexOf('\n') + 1))
    expect([plain.includes('site.test'), plain.includes(Buffer.from(secret, 'hex'))]).toEqual([true, false])
  })

  it.skipIf(process.platform === 'win32')('can be read only by its owner, also after a redirection', async () => {
    await using output = await open(join(parent, 'redirected'), 'w', 0o644)
    await pinset(old.directory, ['state', 'export'], { stdoutFd: output.fd })
    for (const { mode } of [await output.stat(), await stat(file)]) expect(mode & 0o777).toBe(0o600)
  })

  it.runIf(process.platform === 'linux')('is written with a warning if the output refuses a new mode', async () => {
    // Even root cannot change the mode of this file. Users meet the same error after `sudo -u`, or on a FAT disk.
    await using output = await open('/proc/self/status')
    const ran = await pinset(old.directory, ['state', 'export'], { stdoutFd: output.fd })
    expect(ran).toMatchObject({ code: 0, stderr: expect.stringContaining('chmod 600') })
  })

  it('is not taken for a list, and a list is not taken for a backup', async () => {
    const imported = await pinset(old.directory, ['state', 'import', file])
    expect(imported).toMatchObject({ code: 1, stderr: expect.stringContaining('pinset cluster restore') })

    const restored = await pinset(join(parent, 'list'), ['cluster', 'restore', '-'], { stdin: await cidText('a') })
    expect(restored).toMatchObject({ code: 1, stderr: expect.stringContaining('pinset state import') })
  })

  it('changes nothing if it is damaged', async () => {
    const directory = join(parent, 'occupied')
    await peerModule.initPeer({ directory })
    const names = await readdir(directory)
    await must('pin', 'rm', 'a')
    const bytes = await readFile(file)
    const cut = [0, 5, 15, bytes.length >> 1, -1].map((end) => bytes.subarray(0, end))
    const flipped = [3, bytes.length >> 1, -6].map((at) => bytes.with(at, (bytes.at(at) ?? 0) ^ 1))
    const damaged = join(parent, 'damaged.backup')
    for (const content of [...cut, ...flipped]) {
      await writeFile(damaged, content)
      for (const flag of ['--force', '--dry-run', '--pins-only']) {
        const ran = await (flag === '--pins-only'
          ? pinset(old.directory, ['state', 'import', flag, damaged])
          : pinset(directory, ['cluster', 'restore', flag, damaged]))
        expect(ran).toMatchObject({ code: 1, stderr: expect.stringContaining('the backup is damaged') })
      }
    }
    expect(await readdir(directory)).toEqual(names)
    const { stderr } = await pinset(old.directory, ['state', 'import', '--pins-only', file])
    expect(stderr).toContain('recorded 1 pin, had 5 pins already')
  })

  it('is refused by the dry run too if a newer release has written it', async () => {
    const directory = join(parent, 'newer')
    await pinset(directory, ['cluster', 'restore', file])
    await using restored = await openStoppedPeer(directory)
    await using snapshot = await restored.storage.state.snapshot()
    const newer = { ...snapshot, meta: { ...snapshot.meta, operationVersion: 99 }, rows: () => snapshot.rows() }
    const path = join(parent, 'newer.backup')
    await writeFile(path, writeBackupFile(newer, restored.storage.identity.clusterId))

    for (const flags of [[], ['--dry-run']]) {
      const ran = await pinset(join(parent, 'empty'), ['cluster', 'restore', ...flags, path])
      expect(ran).toMatchObject({ code: 1, stderr: expect.stringContaining('a newer release') })
    }
  })

  it('leaves no peer if the restore is interrupted', async () => {
    const directory = join(parent, 'interrupted')
    const backup = (async function* () {
      yield (await readFile(file)).subarray(0, -20)
      throw new Error('interrupted')
    })()
    await expect(peerModule.initPeer({ directory, mode: { kind: 'found', backup } })).rejects.toThrow('interrupted')
    expect(await readdir(directory)).toEqual(['lock', 'lock.sqlite'])
    expect((await pinset(directory, ['cluster', 'restore', file])).code).toBe(0)
  })

  it('replaces only a stopped peer, only with --force, and keeps its settings', async () => {
    const directory = join(parent, 'replaced')
    await peerModule.initPeer({ directory, name: 'attic' })
    const inside = join(directory, 'copy')
    await copyFile(file, inside)
    expect((await pinset(old.directory, ['cluster', 'restore', '--force', file])).stderr).toContain('contains a peer')
    expect((await pinset(directory, ['cluster', 'restore', inside])).stderr).toContain('contains a peer')
    const { stdout } = await pinset(directory, ['cluster', 'restore', '--force', inside])
    expect(stdout).toMatch(/are now in .*replaced-/u)
    expect(stdout).not.toContain('content of the replaced peer')
    expect(await readFile(join(directory, 'config.json'), 'utf8')).toContain('attic')
    expect((await pinset(directory, ['state', 'export', '--pins-only'])).stderr).toContain('wrote 6 pins')
  })
})
