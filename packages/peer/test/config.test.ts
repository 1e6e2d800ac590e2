import { parseSecret } from '@pinset/transport'
import { once } from 'node:events'
import { mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import { reportedMode } from '../../../test/support/tools.ts'
import { newSettings, readConfig } from '../src/repo/config.ts'
import { dataDirectory, type DataDirectory, writeFileAtomic } from '../src/repo/data-directory.ts'
import { createIdentity, readClusterKey, readIdentity, writeClusterKey } from '../src/repo/keys.ts'
import { recallPort, recallPorts, rememberPort, rememberPorts } from '../src/repo/ports-file.ts'

describe('the files of a data directory', () => {
  let directory: DataDirectory

  beforeEach(async () => {
    directory = dataDirectory(await mkdtemp(join(tmpdir(), 'pinset-config-')))
  })

  afterEach(async () => {
    await rm(directory.path, { recursive: true })
  })

  it('config.json of a new peer contains only what differs from the defaults', () => {
    expect(newSettings({ name: 'a' })).toEqual({ name: 'a' })
    expect(newSettings({ name: 'a', api: '127.0.0.1:7094' })).toEqual({
      name: 'a',
      api: {
        listen: '127.0.0.1:7094',
        ipfsProxy: '127.0.0.1:7095',
        pinningService: '127.0.0.1:7097',
        gateway: '127.0.0.1:7098',
      },
    })
  })

  it('the IPFS node uses port 4001 if the peer uses its default port, and any free port otherwise', () => {
    expect(newSettings({ name: 'a', listen: ['/ip4/0.0.0.0/tcp/9096'] })).toMatchObject({
      ipfs: { listen: ['/ip4/0.0.0.0/tcp/4001'] },
    })
    expect(newSettings({ name: 'a', listen: ['/ip4/127.0.0.1/tcp/7000', '/ip6/::1/tcp/0'] })).toMatchObject({
      ipfs: { listen: ['/ip4/127.0.0.1/tcp/0', '/ip6/::1/tcp/0'] },
    })
  })

  it('a peer does not search on the public network if only its own machine can reach it', () => {
    expect(newSettings({ name: 'a', listen: ['/ip4/127.0.0.1/tcp/9096'] })).toMatchObject({ ipfs: { routing: [] } })
    expect(newSettings({ name: 'a', ipfs: 'http://127.0.0.1:5001' })).toEqual({
      name: 'a',
      ipfs: { api: 'http://127.0.0.1:5001' },
    })
  })

  it('readConfig() says how to create a peer if there is none', async () => {
    await expect(readConfig(directory, {})).rejects.toThrow(/there is no peer in .*pinset init/u)
  })

  it('only the owner can read the identity and the secret', async () => {
    const { peerId } = await createIdentity(directory)
    expect((await readIdentity(directory)).peerId).toBe(peerId)
    const secret = parseSecret('0A'.repeat(32))
    await writeClusterKey(directory, secret)
    expect(await readClusterKey(directory)).toEqual(secret)
    for (const path of [directory.identity, directory.clusterKey]) {
      expect((await stat(path)).mode & 0o777).toBe(reportedMode(0o600))
    }
  })

  it('a damaged identity or secret is refused with the name of its file', async () => {
    await expect(readIdentity(directory)).rejects.toThrow(/identity\.json is missing/)
    await writeFile(directory.identity, '{"id":"x","private_key":"AAAA"}')
    await expect(readIdentity(directory)).rejects.toThrow(/identity\.json/)
    await writeFile(directory.clusterKey, 'nonsense')
    await expect(readClusterKey(directory)).rejects.toThrow(/cluster\.key/)
    expect(() => parseSecret('abc')).toThrow(/64 hex digits/)
  })

  it('writeFileWhole() leaves no temporary file', async () => {
    await writeFileAtomic(directory.run, 'one')
    await writeFileAtomic(directory.run, 'two')
    expect(await readdir(directory.path)).toEqual(['run.json'])
  })

  it('recallPorts() uses a remembered port only for an address with port 0, and only while the port is free', async () => {
    const server = createServer().listen(0)
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    const listen = ['/ip4/127.0.0.1/tcp/0', '/ip4/127.0.0.1/tcp/7000']
    await rememberPorts(directory, listen, [`/ip4/127.0.0.1/tcp/${port}/p2p/x`, '/ip4/127.0.0.1/tcp/7000/p2p/x'])
    await rememberPort(directory, 'api', port)
    expect(await recallPorts(directory, listen)).toEqual(listen)
    expect(await recallPort(directory, 'api')).toBe(0)

    await new Promise((resolve) => server.close(resolve))
    expect(await recallPorts(directory, listen)).toEqual([`/ip4/127.0.0.1/tcp/${port}`, '/ip4/127.0.0.1/tcp/7000'])
    expect(await recallPort(directory, 'api')).toBe(port)
    for (const damaged of ['nonsense', `{"${listen[0]}": 99999}`]) {
      await writeFile(directory.ports, damaged)
      expect(await recallPorts(directory, listen)).toEqual(listen)
    }
  })
})
