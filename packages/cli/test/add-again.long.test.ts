/**
 * What `pinset add` reads and sends. A proxy counts the bytes, and the added content is read back from a real IPFS
 * node.
 */
import { CID } from 'multiformats/cid'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import fs from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { afterAll, afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

import { type Ran, runCommand, type RunOptions } from '../../../test/support/peers/index.ts'
import { override } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { read } from '../../ipfs-connector/test/reading.ts'

const shared = await shareCluster()
const { cluster, records } = shared
const MIB = 1 << 20

let sentBytes = 0
let onSent: (socket: Socket) => void
const proxy = createServer((socket) => {
  const peer = connect(Number(new URL(shared.url).port), '127.0.0.1')
  for (const [from, to] of [
    [socket, peer],
    [peer, socket],
  ] as const) {
    from
      .on('error', () => {})
      .on('close', () => to.destroy())
      .pipe(to)
  }
  socket.on('data', (chunk) => {
    sentBytes += chunk.length
    onSent(socket)
  })
}).listen(0, '127.0.0.1')
await once(proxy, 'listening')
afterAll(() => void proxy.close())

let directory: string
let tree: string
beforeEach(() => {
  directory = fs.mkdtempSync(join(tmpdir(), 'pinset-again-'))
  tree = join(directory, 'tree')
  onSent = () => {}
})
afterEach(() => {
  vi.restoreAllMocks()
  fs.rmSync(directory, { recursive: true })
})

function write(files: Readonly<Record<string, number>>): void {
  for (const [path, bytes] of Object.entries(files)) {
    fs.mkdirSync(dirname(join(tree, path)), { recursive: true })
    fs.writeFileSync(join(tree, path), randomBytes(bytes))
  }
}

/** @returns also the opened files of the tree, and the last printed CID. */
async function add(
  flags: readonly string[] = [],
  options: RunOptions = {},
): Promise<Ran & { opened: string[]; cid: string }> {
  const open = vi.spyOn(fs, 'openSync').mockClear()
  const env = { PINSET_API: `127.0.0.1:${(proxy.address() as AddressInfo).port}`, XDG_CACHE_HOME: directory }
  sentBytes = 0
  const ran = await runCommand(['add', '-q', ...flags, tree], { ...options, env: { ...env, ...options.env } })
  const opened = open.mock.calls.map(([path]) => relative(tree, String(path))).filter((path) => !path.startsWith('..'))
  return { ...ran, opened, cid: ran.stdout.trimEnd().split('\n').at(-1) ?? '' }
}

async function expectStored({ cid, code }: { readonly cid: string; readonly code: number }): Promise<void> {
  expect(code).toBe(0)
  for (const entry of fs.readdirSync(tree, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue
    const path = join(entry.parentPath, entry.name)
    const stored = await read(cluster.content, CID.parse(cid), relative(tree, path))
    expect(stored.equals(fs.readFileSync(path)), path).toBe(true)
  }
}

async function deleteAllBlocks(): Promise<void> {
  for (const { pin } of (await records()).values()) await cluster.unpin(pin.cid)
  await shared.untilSettled()
  await cluster.collectGarbage()
}

describe('pinset add of a folder that was added before', () => {
  it('reads only changed files, and sends only changed blocks', async () => {
    write({ 'a/film': 4 * MIB, 'a/note': 100, 'b/c/photo': MIB })
    const first = await add()
    expect(first.opened).toEqual(['a/film', 'a/note', 'b/c/photo'])
    expect(await add()).toMatchObject({ stdout: first.stdout, opened: [] })
    expect(sentBytes).toBeLessThan(5000)

    fs.writeFileSync(join(tree, 'a/film'), 'new', { flag: 'r+' })
    const changed = await add()
    expect(changed.opened).toEqual(['a/film'])
    expect(sentBytes).toBeLessThan(0.3 * MIB)
    await expectStored(changed)
  })

  it('makes the same CIDs as without a cache, after every kind of change', async () => {
    write({ 'a/x': 10, 'a/y': 10, 'b/c/x': 10, 'b/z': 10 })
    const at = (path: string): string => join(tree, path)
    const changes = [
      () => fs.utimesSync(at('a/x'), 1000, 1000),
      () => {
        write({ 'a/x': 10 }) // the same size and date
        fs.utimesSync(at('a/x'), 1000, 1000)
      },
      () => fs.chmodSync(at('a/y'), 0o600),
      () => fs.chmodSync(at('b/c'), 0o700),
      () => fs.rmSync(at('b/z')),
      () => fs.renameSync(at('a/y'), at('b/c/x')),
      () => {
        fs.renameSync(at('a'), at('d'))
        fs.renameSync(at('b'), at('a'))
      },
      () => {
        fs.rmSync(at('a/c'), { recursive: true })
        fs.symlinkSync('x', at('a/c'))
      },
      () => {
        fs.rmSync(at('d/x'))
        write({ 'd/x/x': 10 })
      },
    ]
    for (const change of changes) {
      change()
      for (const flags of [[], ['--no-preserve'], ['--no-preserve', '--exclude', 'x', '--allow-empty']]) {
        const { stdout } = await add(flags, { env: { XDG_CACHE_HOME: '/dev/null' } })
        expect(await add(flags), change.toString()).toMatchObject({ code: 0, stdout })
      }
    }
  })

  it('reads the files again if the peer lacks them', async () => {
    write({ 'a/x': 10, 'b/y': MIB })
    await add()
    await deleteAllBlocks()
    const again = await add()

    expect(again).toMatchObject({ stderr: '', opened: ['a/x', 'b/y'] })
    await expectStored(again)
  })

  it('survives a damaged cache', async () => {
    write({ 'a/x': 10, 'b/y': 10 })
    const { stdout } = await add()
    const caches = join(directory, 'pinset', 'add')
    const file = join(caches, fs.readdirSync(caches).join())
    const text = fs.readFileSync(file, 'latin1')
    for (const damaged of [text.replaceAll(/,\d(\d\])/gu, ',9$1'), text.slice(0, 150), '\0\n\n']) {
      expect(damaged).not.toBe(text)
      fs.writeFileSync(file, damaged, 'latin1')
      expect(await add()).toMatchObject({ code: 0, stdout, stderr: '' })
    }
  })

  it('does not trust timestamps that a later change could repeat', async () => {
    write({ x: 10 })
    vi.spyOn(Date, 'now').mockReturnValue(Date.now() - 60_000)
    await add()

    expect((await add()).opened).toEqual(['x'])
  })
})

describe('pinset add with problems on the way', () => {
  it('resumes after Ctrl-C', async () => {
    write({ a: 9 * MIB, b: 40 * MIB })
    const interrupt = new AbortController()
    onSent = () => sentBytes > 30 * MIB && interrupt.abort('SIGINT')
    expect((await add([], { interrupt: interrupt.signal })).code).toBe(130)
    expect((await records()).size).toBe(0)
    const again = await add()

    expect(again.opened).toEqual(['b'])
    expect(sentBytes).toBeLessThan(40 * MIB)
    await expectStored(again)
  })

  it('resumes by itself after a lost connection, and prints each file once', async () => {
    write({ a: 9 * MIB, b: 30 * MIB })
    onSent = (socket) => {
      if (sentBytes < 30 * MIB) return
      socket.destroy()
      onSent = () => {}
    }
    const ran = await add()

    expect(ran.stderr).toBe('lost the connection to the peer; trying again\n')
    expect(ran.stdout.trimEnd().split('\n')).toHaveLength(3)
    expect(sentBytes).toBeLessThan(60 * MIB)
    await expectStored(ran)
  })

  it('sends blocks again that are deleted before the pin', async () => {
    write({ 'a/x': MIB, y: 10 })
    await add()
    write({ y: 10 })
    override(
      cluster,
      'createImportStream',
      (importStream) =>
        async function* (entries, options) {
          await deleteAllBlocks() // before every request, so only one with all blocks can succeed
          yield* importStream(entries, options)
        },
    )
    const ran = await add()

    expect(ran.stderr).toBe('the peer has lost some blocks; sending them again\n')
    await expectStored(ran)
  })

  it.each([1, Infinity])('never hides that a file changed while it was read (%d changes)', async (changes) => {
    write({ log: 3 * MIB })
    const { readSync } = fs
    let left = changes
    vi.spyOn(fs, 'readSync').mockImplementation((...call) => {
      const bytes = readSync(...call)
      if (bytes === MIB && left > 0) {
        left -= 1
        fs.writeFileSync(join(tree, 'log'), randomBytes(3 * MIB), { flag: 'r+' })
      }
      return bytes
    })
    const ran = await add()
    left = 0

    if (changes === 1) return await expectStored(ran)
    expect(ran.code).toBe(1)
    expect(ran.stderr).toContain('tree/log changed while it was read; the added copy may mix old and new bytes\n')
    expect([...(await records()).values()].flatMap(({ requests }) => requests)).toMatchObject([
      { name: 'tree', isPartial: true },
    ])
    await expectStored(await add())
  })
})
