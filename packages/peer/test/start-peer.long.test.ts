import { type AddedEntry, DEFAULT_PIN_OPTIONS, type LogFields, silentLogger } from '@pinset/interface'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest'

import { isWindows } from '../../../test/support/tools.ts'
import { createClient } from '../../client/src/index.ts'
import { cidOf } from '../../members/test/support/samples.ts'
import { type Admit, initPeer, startPeer } from '../src/index.ts'

describe('startPeer()', () => {
  let parent: string
  beforeEach(async () => {
    parent = await mkdtemp(join(tmpdir(), 'pinset-start-'))
  })
  afterEach(() => rm(parent, { recursive: true }))

  const init = (directory: string): Promise<unknown> =>
    initPeer({ directory, listen: ['/ip4/127.0.0.1/tcp/0'], api: '127.0.0.1:0' })

  it('takes part in the cluster when the IPFS node cannot start, and reports the reason', async () => {
    const directory = join(parent, 'peer')
    await init(directory)
    await writeFile(join(directory, 'ipfs'), 'not a directory')
    const told: string[] = []
    const tell = (message: string, fields?: LogFields): void => void told.push(message + JSON.stringify(fields))

    const peer = await startPeer({ directory, logger: { ...silentLogger, warn: tell, error: tell } })
    await peer.cluster.ready()
    await peer.cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: cidOf('photos') })
    expect(told).toContainEqual(expect.stringMatching(/IPFS node cannot start.*not a directory/))
    await peer.stop()
  })

  it.skipIf(isWindows)(
    'stops when its data directory is deleted, and leaves the path to a new peer',
    async () => {
      const directory = join(parent, 'peer')
      await init(directory)
      const peer = await startPeer({ directory, logger: silentLogger })
      onTestFinished(() => peer.stop())
      await peer.cluster.ready()

      await rm(directory, { recursive: true, maxRetries: 5 })
      await expect(peer.failed).rejects.toThrow(/was deleted, moved or replaced/u)
      await expect(fetch(peer.api)).rejects.toThrow('fetch failed')

      await init(directory)
      await (await startPeer({ directory, logger: silentLogger })).stop()
    },
    30_000,
  )

  it('says what a peer waits for if it has no cluster, no invitation and no list', async () => {
    const directory = join(parent, 'peer')
    const mode = { kind: 'wait', secret: 'ab'.repeat(32) } as const
    await initPeer({ directory, mode, listen: ['/ip4/127.0.0.1/tcp/0'], api: '127.0.0.1:0' })
    const told: string[] = []
    const peer = await startPeer({ directory, logger: { ...silentLogger, info: (message) => void told.push(message) } })
    await peer.stop()
    expect(told).toContainEqual(expect.stringMatching(/not in a cluster yet.*`pinset peers add.*--peers/u))
  })

  it('asks the routing servers in config.json for content that no peer has', async () => {
    const asked = Promise.withResolvers<string | undefined>()
    const server = createServer((request, response) => {
      asked.resolve(request.url)
      response.writeHead(404).end()
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const directory = join(parent, 'peer')
    await init(directory)
    const path = join(directory, 'config.json')
    const config = JSON.parse(await readFile(path, 'utf8')) as { readonly ipfs: object }
    const routing = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`]
    await writeFile(path, JSON.stringify({ ...config, ipfs: { ...config.ipfs, routing } }))

    const peer = await startPeer({ directory, logger: silentLogger })
    await peer.cluster.ready()
    await peer.cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: cidOf('photos') })
    expect(await asked.promise).toBe(`/routing/v1/providers/${cidOf('photos').toString()}`)
    await peer.stop()
    server.close()
  })

  it('refuses pins by the rule of the program, with its reason in the response of the leader and of a follower', async () => {
    const admit: Admit = ({ name }) => (name.endsWith('.exe') ? `${name} is a program` : undefined)
    await using running = new AsyncDisposableStack()
    await init(join(parent, 'leader'))
    const leader = await startPeer({ directory: join(parent, 'leader'), logger: silentLogger, admit })
    running.defer(() => leader.stop())
    const localToken = (await readFile(join(parent, 'leader', 'local.token'), 'utf8')).trim()
    const { token } = await createClient({ url: leader.api, token: localToken }).invite({
      name: '',
      expireAtMs: Date.now() + 3_600_000,
      mayBeAway: false,
    })
    const ports = { listen: ['/ip4/127.0.0.1/tcp/0'], api: '127.0.0.1:0' }
    await initPeer({ directory: join(parent, 'follower'), name: 'follower', mode: { kind: 'join', token }, ...ports })
    // Without a rule here, the reason can only come from the leader.
    const follower = await startPeer({ directory: join(parent, 'follower'), logger: silentLogger })
    running.defer(() => follower.stop())
    await follower.cluster.ready()

    const post = async (url: string, body?: string | FormData): Promise<string> => {
      const response = await fetch(url, { method: 'POST', body: body ?? null })
      return `${response.status} ${await response.text()}`
    }
    const [refused, accepted] = [cidOf('virus').toString(), cidOf('photos').toString()]
    const upload = new FormData()
    upload.append('file', new Blob(['MZ']), 'up.exe')
    for (const { api } of [leader, follower]) {
      expect(await post(`${api}/pins/${refused}?name=a.exe`)).toMatch(/^409 .*a\.exe is a program/u)
      expect(await post(`${api}/pins?name=list.exe`, `${refused}\n`)).toContain('list.exe is a program')
      expect(await post(`${api}/add?name=up.exe`, upload)).toContain('up.exe is a program')
      expect(await post(`${api}/pins/${accepted}?name=photos`)).toMatch(/^200 /u)
    }
    const pins = await Array.fromAsync(createClient({ url: follower.api }).pins())
    expect(pins.map(({ name }) => name)).toEqual(['photos'])
  })

  it('runs a function while this peer leads', async () => {
    const directory = join(parent, 'peer')
    await init(directory)
    const peer = await startPeer({ directory, logger: silentLogger })
    const began = Promise.withResolvers<number>()
    const ended = Promise.withResolvers<string>()
    peer.whileLeading(async ({ term, signal }) => {
      began.resolve(term)
      await once(signal, 'abort')
      ended.resolve('ended')
    })
    expect(await began.promise).toBe(peer.cluster.clusterStatus().term)
    await peer.stop()
    expect(await ended.promise).toBe('ended')
  })

  it('cluster.key has the new secret when newSecret() resolves', async () => {
    const directory = join(parent, 'peer')
    await init(directory)
    const readKey = (): Promise<string> => readFile(join(directory, 'cluster.key'), 'utf8')
    const before = await readKey()
    const peer = await startPeer({ directory, logger: silentLogger })
    await peer.cluster.ready()
    expect(await readKey()).toBe(before)
    await peer.cluster.newSecret()
    expect(await readKey()).not.toBe(before)
    await peer.stop()
  })

  it('keeps content even if the path of the data directory is too long for a socket', async () => {
    const directory = join(parent, 'a-long-name'.repeat(12))
    await init(directory)
    const peer = await startPeer({ directory, logger: silentLogger })
    await peer.cluster.ready()
    const added: AddedEntry[] = []
    for await (const entry of peer.cluster.createImportStream([{ path: 'hello.txt', content: 'hello\n' }])) {
      added.push(entry)
    }
    expect(added.map(({ path }) => path)).toEqual(['hello.txt'])
    await peer.stop()
  })
})
