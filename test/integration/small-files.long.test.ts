/** A new date or mode does not store a small file again. */
import { randomBytes } from 'node:crypto'
import { chmod, readFile, stat, utimes } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { lines, startPeer } from '../support/peers/index.ts'

const SECONDS = 1_000_000_000

const peer = await startPeer()
afterAll(() => peer.stop())

const storedBytes = (): number => peer.node.store.index.usage().bytes
const add = async (...args: string[]): Promise<string> => (await peer.must(['add', '-Q', ...args])).trim()

async function writePhoto(): Promise<{ folder: string; path: string; text: string }> {
  const text = randomBytes(100_000).toString('hex')
  const folder = await peer.writeFiles({ photo: text })
  return { folder, path: join(folder, 'photo'), text }
}

async function touch(path: string): Promise<void> {
  await utimes(path, SECONDS, SECONDS)
  await chmod(path, 0o600)
}

describe('a small file with a date and a mode', () => {
  it('is not stored again when they change', async () => {
    const { folder, path, text } = await writePhoto()
    const first = await add(folder)
    const before = storedBytes()

    await touch(path)
    const second = await add(folder)
    expect(storedBytes() - before).toBeLessThan(1000)
    expect((await peer.run(['diff', first, second])).stderr).toMatch(/same\scontent;\s1\sfile/u)

    const copy = join(await peer.writeFiles({}), 'copy')
    // The second run compares the existing file.
    for (let run = 0; run < 2; run += 1) await peer.must(['get', second, '-o', copy])
    expect((await readFile(join(copy, 'photo'), 'utf8')) === text).toBe(true)
    expect(await stat(join(copy, 'photo'))).toMatchObject({ mtimeMs: SECONDS * 1000, mode: (await stat(path)).mode })
  })

  it.skipIf(!hasKubo)('is readable for Kubo, and has the CID of Kubo where clients expect it', async () => {
    await using kubo = await TestKubo.start()
    await kubo.call(`swarm/connect?arg=${String(peer.node.libp2p.getMultiaddrs()[0])}`)
    const { path, text } = await writePhoto()
    await touch(path)

    const cid = await add('--public', path)
    expect((await kubo.call(`cat?arg=${cid}`)) === text).toBe(true)
    expect(JSON.parse(await kubo.call(`files/stat?arg=/ipfs/${cid}`))).toMatchObject({
      Size: text.length,
      Blocks: 1,
      Mode: '0600',
      Mtime: SECONDS,
    })

    const upload = async (route: string): Promise<unknown> => {
      const disposition = `form-data; name="file?mtime=${SECONDS}&mode=0600"; filename="photo"`
      const body = `--x\r\nContent-Disposition: ${disposition}\r\n\r\n${text}\r\n--x--\r\n`
      const headers = { 'content-type': 'multipart/form-data; boundary=x' }
      return lines(await peer.ask('root', `POST ${route}?preserve-mtime=true&preserve-mode=true`, { headers, body }))
    }
    const hash = async (...flags: string[]): Promise<string> => (await kubo.run('add', '-Qn', ...flags, path)).trim()
    expect(await upload('/add')).toMatchObject([{ cid }])
    expect(await upload('/api/v0/add')).toMatchObject([{ Hash: await hash('--preserve-mtime', '--preserve-mode') }])
    expect(await add('--no-preserve', path)).toBe(await hash())
  })
})
