/** What another account on the machine of a peer can do. It reaches all ports, but cannot read the data directory. */
import { REST, type RouteDefinition } from '@pinset/endpoints'
import { lockDirectory } from '@pinset/storage'
import { once } from 'node:events'
import { rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage } from 'node:http'
import { get } from 'node:https'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'

import { createCertificate } from '../../packages/ipfs-node/test/test-servers.ts'
import { inlineCidOf, login, pinset, PinsetCluster, type SpawnedPeer } from '../support/processes/spawned-cluster.ts'
import { hasTools, isLinux } from '../support/tools.ts'

const CID = inlineCidOf('local accounts')
const NEW_ADMIN = JSON.stringify({ name: 'mallory', scope: 'admin' })

let cluster: PinsetCluster
let peer: SpawnedPeer

beforeAll(async () => {
  cluster = await PinsetCluster.of(1)
  peer = cluster.peer(1)
})
afterAll(() => cluster[Symbol.asyncDispose]())

/** The certificates of these tests are self-signed. */
async function statusWithTls(url: string): Promise<number | undefined> {
  const [response] = (await once(get(url, { agent: false, rejectUnauthorized: false }), 'response')) as [
    IncomingMessage,
  ]
  return response.resume().statusCode
}

async function statusOf(method: string, url: string, init: RequestInit = {}): Promise<number | undefined> {
  if (method === 'GET' && url.startsWith('https:')) return await statusWithTls(url)

  const response = await fetch(url, { ...init, method })
  await response.body?.cancel()
  return response.status
}

describe('with the default settings, a program without a token', () => {
  it('pins and unpins', async () => {
    const { api, ipfsProxy, pinningService } = peer.runFile
    const headers = { authorization: 'Bearer any-word' }

    expect(await statusOf('POST', `${api}/pins/${CID}`)).toBe(200)
    expect(await statusOf('POST', `${ipfsProxy}/api/v0/pin/ls`)).toBe(200)
    expect(await statusOf('GET', `${pinningService}/pins`, { headers })).toBe(200)
    expect(await statusOf('GET', `${api}/metrics`)).toBe(200)
    expect(await statusOf('DELETE', `${api}/pins/${CID}`)).toBe(200)
  })

  it.each([{}, { authorization: 'Bearer any-word' }])(
    'gets no backup, key, invitation or user: %j',
    async (headers) => {
      const { api } = peer.runFile

      expect(await statusOf('POST', `${api}/cluster/backup`, { headers })).toBe(401)
      expect(await statusOf('POST', `${api}/publications/site/key`, { headers })).toBe(401)
      expect(await statusOf('POST', `${api}/invitations`, { headers, body: '{}' })).toBe(401)
      expect(await statusOf('POST', `${api}/users`, { headers, body: NEW_ADMIN })).toBe(401)
      expect(await statusOf('POST', `${api}/cluster/backup`, { headers: login(peer) })).toBe(200)
    },
  )

  it('does nothing else that needs an administrator', async () => {
    const { api, ipfsProxy } = peer.runFile

    for (const { method, path } of Object.values<RouteDefinition>(REST).filter(({ scope }) => scope === 'admin')) {
      expect(await statusOf(method, `${api}${path}`), path).toBe(401)
    }
    for (const command of ['name/publish', 'files/read', 'block/rm', 'repo/gc']) {
      expect(await statusOf('POST', `${ipfsProxy}/api/v0/${command}`), command).toBe(401)
    }
    for (const command of ['files/stat?arg=/', 'key/export?arg=self', 'config/show']) {
      expect(await statusOf('POST', `${ipfsProxy}/api/v0/${command}`), command).toBe(403)
    }
    expect(await statusOf('POST', `${api}/pins?adopt=true`, { body: CID })).toBe(403)
  })

  it('learns where the token is', async () => {
    const { stderr } = await pinset(['invite', '--api', peer.runFile.api])

    expect(stderr).toMatch(/--data DIR.*local\.token/u)
  })

  it('cannot guess passwords without a limit', async () => {
    const { api } = peer.runFile
    await peer.client.addUser({ name: 'root', scope: 'admin' })
    const headers = { authorization: `Basic ${btoa('root:guess')}` }

    const guesses = Array.from({ length: 25 }, () => statusOf('POST', `${api}/token`, { headers }))

    expect(await Promise.all(guesses)).toContain(429)
  })

  it.skipIf(!isLinux)('cannot read a token from a file or from the log', () => {
    for (const name of ['local.token', 'sign-in.html']) {
      expect(statSync(join(peer.directory, name)).mode & 0o777, name).toBe(0o600)
    }
    expect(peer.log + JSON.stringify(peer.runFile)).not.toContain('pinset_')
  })
})

describe('all listeners need a token', () => {
  async function expectAllClosed(env: Record<string, string>): Promise<void> {
    await peer.stop()
    await peer.start(env)
    const { api, ipfsProxy, pinningService } = peer.runFile

    expect(await statusOf('GET', `${api}/allocations`)).toBe(401)
    expect(await statusOf('GET', `${api}/metrics`)).toBe(401)
    expect(await statusOf('POST', `${api}/users`, { body: NEW_ADMIN })).toBe(401)
    expect(await statusOf('POST', `${ipfsProxy}/api/v0/pin/ls`)).toBe(401)
    expect(await statusOf('POST', `${ipfsProxy}/api/v0/cat?arg=${CID}`)).toBe(401)
    expect(await statusOf('GET', `${pinningService}/pins`)).toBe(401)
    await peer.must('users', 'ls')
  }

  it.skipIf(!hasTools('openssl'))('if the API is open with TLS', async () => {
    const pem = join(cluster.directory, 'tls.pem')
    writeFileSync(pem, createCertificate())

    await expectAllClosed({ PINSET_API_LISTEN: '0.0.0.0:0', PINSET_API_TLS_CERT: pem, PINSET_API_TLS_KEY: pem })
  })

  it.each(['LISTEN', 'IPFS_PROXY', 'PINNING_SERVICE'])('if PINSET_API_%s is open', async (name) => {
    await expectAllClosed({ [`PINSET_API_${name}`]: '0.0.0.0:0' })
  })
})

it.skipIf(!hasTools('openssl'))('the REST API and the Pinning Service use a certificate also on loopback', async () => {
  const pem = join(cluster.directory, 'tls.pem')
  writeFileSync(pem, createCertificate())
  const { port } = new URL(peer.runFile.api)
  await peer.stop()
  await peer.start({ PINSET_API_LISTEN: `127.0.0.1:${port}`, PINSET_API_TLS_CERT: pem, PINSET_API_TLS_KEY: pem })
  const { ipfsProxy, pinningService = '' } = peer.runFile

  expect(await statusWithTls(`https://127.0.0.1:${port}/id`)).toBe(200)
  await expect(fetch(`http://127.0.0.1:${port}/id`)).rejects.toThrow('fetch failed')
  expect(await statusWithTls(`${pinningService}/pins`)).toBe(200)
  expect(await statusOf('POST', `${ipfsProxy}/api/v0/pin/ls`)).toBe(200)
  await peer.must('users', 'ls')
})

describe('a program on the port of a crashed peer gets no token', () => {
  /** @returns a list that collects the credentials of all requests. */
  async function takePort(): Promise<string[]> {
    const received: string[] = []
    const server = createServer(({ headers }, response) => {
      if (headers.authorization !== undefined) received.push(headers.authorization)
      response.writeHead(400, { connection: 'close' }).end()
    })
    await once(server.listen(Number(new URL(peer.runFile.api).port), '127.0.0.1'), 'listening')
    onTestFinished(() => server[Symbol.asyncDispose]())
    return received
  }

  it('from a new command, although a process has the id in run.json', async () => {
    await peer.kill()
    const received = await takePort()
    writeFileSync(join(peer.directory, 'run.json'), JSON.stringify({ ...peer.runFile, pid: process.ppid }))

    const { stderr } = await peer.cli('id')
    expect(received, 'nobody holds the lock').toEqual([])
    expect(stderr).toContain('no peer is running')

    const lock = await lockDirectory(peer.directory)
    await peer.cli('id')
    await lock.release()
    expect(received, 'another process holds the lock').toEqual([])

    writeFileSync(lock.path, `${process.ppid}\n`)
    rmSync(join(peer.directory, 'lock.sqlite'))
    await peer.cli('id')
    expect(received, 'the lock is missing').toEqual([])
  })
})
