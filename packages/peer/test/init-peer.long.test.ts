import { effectiveConfig, newConfigFile } from '@pinset/config'
import { silentLogger } from '@pinset/interface'
import { copyFile, mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import { reportedMode } from '../../../test/support/tools.ts'
import { invitationToToken } from '../src/auth/invitation-text.ts'
import { initPeer } from '../src/offline/init-peer.ts'
import { ipfsHint } from '../src/offline/ipfs-hint.ts'
import { dataDirectory } from '../src/repo/data-directory.ts'
import { startPeer } from '../src/start-peer.ts'

let root: string

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'pinset-init-'))
})
afterEach(() => rm(root, { recursive: true }))

const found = (
  directory: string,
  more: { readonly force?: boolean; readonly api?: string; readonly ipfs?: string } = {},
) => initPeer({ directory, listen: ['/ip4/127.0.0.1/tcp/0'], api: '127.0.0.1:0', ...more })

describe('init-peer.ts', () => {
  it('initPeer() without a mode creates a new cluster', async () => {
    await found(join(root, 'a'))
    const peer = await startPeer({ directory: join(root, 'a'), logger: silentLogger })
    expect(peer.cluster.clusterStatus().members.map((member) => member.peerId)).toEqual([peer.peerId])
    await peer.stop()
  })

  it('initPeer() in the directory of a running peer does not ask the user to stop that peer', async () => {
    await found(join(root, 'a'))
    const peer = await startPeer({ directory: join(root, 'a'), logger: silentLogger })
    await expect(found(join(root, 'a'))).rejects.toThrow('already contains a peer; nothing was changed')
    await expect(found(join(root, 'a'), { force: true })).rejects.toThrow('is already running')
    await peer.stop()
  })

  it('initPeer() creates missing parent directories, readable only by their owner', async () => {
    await found(join(root, 'a', 'b'))
    expect((await stat(join(root, 'a'))).mode & 0o777).toBe(reportedMode(0o700))
  })

  it('initPeer() hides the database from other users of the machine, also in a directory that they can read', async () => {
    await mkdir(join(root, 'a'), { mode: 0o755 })
    await found(join(root, 'a'))
    expect((await stat(join(root, 'a', 'consensus'))).mode & 0o777).toBe(reportedMode(0o700))
  })

  it.each([['lost+found'], ['@eaDir', '.snapshot'], ['lost+found', 'ipfs/lost+found']])(
    'initPeer() takes a new volume with %s, and never moves these entries',
    async (...names) => {
      const directory = join(root, 'a')
      for (const name of names) await mkdir(join(directory, name), { recursive: true })
      expect((await found(directory)).movedAside).toBeNull()
      await found(directory, { force: true })
      for (const name of names) expect((await stat(join(directory, name))).isDirectory()).toBe(true)
    },
  )

  it('initPeer() refuses a directory with the content of another peer', async () => {
    await mkdir(join(root, 'a', 'ipfs', 'blocks'), { recursive: true })
    await expect(found(join(root, 'a'))).rejects.toThrow('is not empty (ipfs)')
  })

  it('initPeer() names the path below which it cannot create a directory', async () => {
    await writeFile(join(root, 'file'), '')
    await expect(found(join(root, 'file', 'x', 'y'))).rejects.toThrow(join(root, 'file'))
  })

  it('initPeer() creates one directory at a time, and names the first that it cannot create', async () => {
    const tooLong = join(root, 'a', 'b'.repeat(300))
    await expect(found(join(tooLong, 'c'))).rejects.toThrow(`cannot write to ${tooLong}: `)
  })

  it('initPeer() with force returns the id of the replaced peer', async () => {
    const first = await found(join(root, 'a'))
    const second = await found(join(root, 'a'), { force: true })
    expect(first.replacedPeerId).toBeNull()
    expect(second.replacedPeerId).toBe(first.peerId)
  })

  it('a peer that comes back to its cluster as a new one keeps the content of its IPFS node', async () => {
    const [a, b] = [join(root, 'a'), join(root, 'b')]
    await found(a)
    const peer = await startPeer({ directory: a, logger: silentLogger })
    const invitation = { name: '', expireAtMs: Date.now() + 60_000, mayBeAway: false } as const
    const { token } = await peer.cluster.invitations.create(invitation)
    await peer.stop()
    const rejoin = (directory: string) => initPeer({ directory, force: true, mode: { kind: 'join', token } })
    await writeFile(join(a, 'ipfs', 'key'), 'the identity of the original')
    expect(await rejoin(a)).toMatchObject({ keepsContent: true })
    expect((await stat(join(a, 'ipfs'))).isDirectory()).toBe(true)
    await expect(stat(join(a, 'ipfs', 'key'))).rejects.toThrow('ENOENT')
    await found(b)
    expect(await rejoin(b)).toMatchObject({ keepsContent: false })
  })

  it('initPeer() reports that no IPFS node answers at the given address', async () => {
    const node = createServer((_, response) =>
      response.end('{"ID":"12D3","Addresses":[],"AgentVersion":"kubo/0.43.0/"}'),
    )
    await new Promise<void>((resolve) => node.listen(0, '127.0.0.1', resolve))
    const ipfs = `http://127.0.0.1:${(node.address() as AddressInfo).port}`
    expect(await found(join(root, 'a'), { ipfs })).toMatchObject({ ipfsHint: null })
    await new Promise((resolve) => node.close(resolve))
    expect((await found(join(root, 'b'), { ipfs })).ipfsHint).toContain(`No IPFS node answers at ${ipfs}`)
  })

  it('initPeer() reports that another program uses the port of the IPFS node', async () => {
    const other = createServer()
    await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve))
    const { port } = other.address() as AddressInfo
    const listen = [`/ip4/127.0.0.1/tcp/${port}`]
    const config = effectiveConfig(newConfigFile('config.json', { ipfs: { listen } }), {})
    // The hint is different if a Kubo runs on this computer.
    expect(await ipfsHint(dataDirectory(root), config)).toMatch(/uses port \d+, .* ipfs.listen|pinset init --ipfs/)
    await new Promise((resolve) => other.close(resolve))
    expect(await ipfsHint(dataDirectory(root), config)).toBeNull()
  })

  it('a peer uses environment variables, and does not write them to config.json', async () => {
    const directory = join(root, 'a')
    const env = { PINSET_NAME: 'nas', PINSET_API_IPFS_PROXY: 'off' }
    await initPeer({ directory, listen: ['/ip4/127.0.0.1/tcp/0'], api: '127.0.0.1:0', name: 'other', env })
    expect(await readFile(join(directory, 'config.json'), 'utf8')).toContain('"name": "other"')
    const peer = await startPeer({ directory, logger: silentLogger, env })
    expect(peer.cluster.clusterStatus().members.map(({ name }) => name)).toEqual(['nas'])
    expect(JSON.parse(await readFile(join(directory, 'run.json'), 'utf8'))).not.toHaveProperty('ipfsProxy')
    await peer.stop()
  })

  it('initPeer() explains a wrong address for the API', async () => {
    await expect(found(join(root, 'a'), { api: 'foo' })).rejects.toThrow(
      /"foo" is not an address for the API; write it as HOST:PORT/,
    )
  })

  it('startPeer() refuses the identity of another peer and names both, but accepts an old config without a peer id', async () => {
    const [a, b] = [await found(join(root, 'a')), await found(join(root, 'b'))]
    await copyFile(join(root, 'b', 'identity.json'), join(root, 'a', 'identity.json'))
    const starting = startPeer({ directory: join(root, 'a'), logger: silentLogger })

    await expect(starting).rejects.toThrow(a.peerId)
    await expect(starting).rejects.toThrow(b.peerId)
    const { peerId, ...older } = JSON.parse(await readFile(join(root, 'b', 'config.json'), 'utf8')) as {
      peerId: string
    }
    expect(peerId).toBe(b.peerId)
    await writeFile(join(root, 'b', 'config.json'), JSON.stringify(older))
    const running = await startPeer({ directory: join(root, 'b'), logger: silentLogger })
    await running.stop()
  })
})

describe('a directory with a prepared config.json', () => {
  const text = `{
  "version": 2,
  // Written by a tool.
  "name": "nas",
  "cluster": { "listen": ["/ip4/127.0.0.1/tcp/0"] },
  "api": { "listen": "127.0.0.1:0", "ipfsProxy": "off", "pinningService": "off", "gateway": "off" },
  "ipfs": { "api": "http://127.0.0.1:1" }
}`
  const config = (): Promise<string> => readFile(join(root, 'config.json'), 'utf8')
  beforeEach(() => writeFile(join(root, 'config.json'), text))

  it('gets a peer with these settings', async () => {
    await expect(startPeer({ directory: root, logger: silentLogger })).rejects.toThrow('`pinset init`')
    await initPeer({ directory: root })
    const peer = await startPeer({ directory: root, logger: silentLogger })
    const { members } = peer.cluster.clusterStatus()
    await peer.stop()

    expect(members).toMatchObject([{ name: 'nas' }])
  })

  it.each([{}, { ifMissing: true }, { force: true }])('keeps the file as it is: %j', async (options) => {
    expect(await initPeer({ directory: root, ...options })).toMatchObject({ isNew: true, movedAside: null })
    expect(await config()).toBe(text)
    await expect(initPeer({ directory: root })).rejects.toThrow('already contains a peer')
  })

  it('changes only the settings that the options name', async () => {
    await initPeer({ directory: root, name: 'attic', api: '127.0.0.1:7000' })
    expect(await config()).toMatch(/a tool\.\s+"name": "attic".*"127.0.0.1:7000",\s+"ipfsProxy": "off"/su)
  })

  it('gets no peer while a setting is wrong', async () => {
    await writeFile(join(root, 'config.json'), text.replace('"name"', '"nam"'))
    await expect(initPeer({ directory: root })).rejects.toThrow('line 4')
    expect(await readdir(root)).toEqual(['config.json'])
  })

  it('begins again after a kill, but never replaces a peer that has lost identity.json', async () => {
    const { peerId } = await initPeer({ directory: root })
    await mkdir(join(root, '.initialising'))
    await writeFile(join(root, '.initialising', 'config.json'), JSON.stringify({ version: 2, peerId }))
    expect(await initPeer({ directory: root, ifMissing: true })).toMatchObject({ isNew: true })

    await rm(join(root, 'identity.json'))
    await expect(initPeer({ directory: root, ifMissing: true })).rejects.toThrow('identity.json is missing')
    await rm(join(root, 'consensus'), { recursive: true })
    await writeFile(join(root, 'config.json'), JSON.stringify({ version: 2, peerId }))
    await expect(initPeer({ directory: root, ifMissing: true })).rejects.toThrow('identity.json is missing')
  })
})

describe('initPeer() with ifMissing', () => {
  const invite = (byte: number): string =>
    invitationToToken({
      secret: new Uint8Array(32).fill(byte),
      clusterId: 'ab'.repeat(32),
      addresses: ['/ip4/127.0.0.1/tcp/1'],
      ticket: new Uint8Array(16).fill(byte),
      mayBeAway: false,
    })
  const joinWith = (token: string) => initPeer({ directory: root, ifMissing: true, mode: { kind: 'join', token } })

  it('refuses the invitation of another cluster, and keeps the secret', async () => {
    await found(root)
    const secret = await readFile(join(root, 'cluster.key'), 'utf8')
    await expect(joinWith(invite(1))).rejects.toThrow('not made for the cluster of this invitation')
    expect(await readFile(join(root, 'cluster.key'), 'utf8')).toBe(secret)
  })

  it('refuses a wrong secret, before `pinset up` stops the running peer for it', async () => {
    await found(root)
    const mode = { kind: 'list', peers: ['a', 'b', 'c'], secret: 'short' } as const
    await expect(initPeer({ directory: root, ifMissing: true, mode })).rejects.toThrow('secret')
  })

  it('replaces an invitation that the peer has not used', async () => {
    const { peerId } = await joinWith(invite(1))
    expect(await joinWith(invite(2))).toMatchObject({ peerId, isNew: false })
    expect(await readFile(join(root, 'invitation'), 'utf8')).toBe(`${invite(2)}\n`)
  })

  it('creates the peer once, and then changes nothing', async () => {
    const first = await initPeer({ directory: root, ifMissing: true })
    const config = await readFile(join(root, 'config.json'), 'utf8')
    const second = await initPeer({ directory: root, name: 'other', ifMissing: true })
    expect([first.isNew, second.isNew, second.peerId]).toEqual([true, false, first.peerId])
    expect(await readFile(join(root, 'config.json'), 'utf8')).toBe(config)
  })

  it('begins again after it was killed while it moved its files, and keeps the files of a peer that has lost config.json', async () => {
    await initPeer({ directory: root })
    const config = await readFile(join(root, 'config.json'))
    await rm(join(root, 'config.json'))
    await expect(initPeer({ directory: root, ifMissing: true })).rejects.toThrow('is not empty')
    await mkdir(join(root, '.initialising'))
    await writeFile(join(root, '.initialising', 'config.json'), config)
    expect(await initPeer({ directory: root, ifMissing: true })).toMatchObject({ isNew: true, movedAside: null })
  })
})
