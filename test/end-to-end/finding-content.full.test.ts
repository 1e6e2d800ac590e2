import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { bytesOf, cidOf, SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

const BYTES = 600_000

/**
 * Adds content and waits until the DHT knows its node.
 *
 * @returns the CID.
 */
async function addAndAnnounce(kubo: TestKubo, seed: string): Promise<string> {
  const form = new FormData()
  form.append('file', new Blob([bytesOf(seed, BYTES)]))
  return (JSON.parse(await kubo.call('add?cid-version=1&fast-provide-wait=true', form)) as { Hash: string }).Hash
}

describe.skipIf(!hasKubo)('content of a Kubo node outside of the cluster (N=3)', () => {
  const stack = new AsyncDisposableStack()
  let cluster: SpawnedCluster
  let allocatedPeer: TestKubo
  /** No routing server knows this node. */
  let user: TestKubo

  beforeAll(async () => {
    const server = stack.use(await TestKubo.start({ dht: '' }))
    allocatedPeer = stack.use(await TestKubo.start({ dht: await server.address() }))
    user = stack.use(await TestKubo.start())
    const routing = [await server.gateway()]
    const setRouting = ({ directory }: SpawnedPeer): void => {
      const path = join(directory, 'config.json')
      const config = JSON.parse(readFileSync(path, 'utf8')) as { readonly ipfs: object }
      expect(config.ipfs).toMatchObject({ routing: [] })
      writeFileSync(path, JSON.stringify({ ...config, ipfs: { ...config.ipfs, routing } }))
    }
    cluster = stack.use(new SpawnedCluster())
    await cluster.add(undefined, setRouting)
    await Promise.all([cluster.add(undefined, setRouting), cluster.add(undefined, setRouting)])
    await cluster.allVoters(3)
  })
  afterAll(() => stack.disposeAsync())

  async function expectContent(cid: string, seed: string): Promise<void> {
    const back = new Uint8Array(await (await cluster.peer(1).fetch(`/ipfs/${cid}`)).arrayBuffer())
    expect(Buffer.compare(back, bytesOf(seed, BYTES)), seed).toBe(0)
  }

  it('all peers pin it with a routing server or --origin, and the status explains a pin without content', async () => {
    const film = await addAndAnnounce(allocatedPeer, 'film')
    await cluster.peer(2).must('pin', 'add', film, '--wait')
    const song = await addAndAnnounce(user, 'song')
    await cluster.peer(3).must('pin', 'add', song, '--wait', '--origin', await user.address())
    await expectContent(film, 'film')
    await expectContent(song, 'song')

    await cluster.peer(1).must('pin', 'add', cidOf('nobody'))
    await until('the status explains why no data comes', async () =>
      /127.0.0.1:\d+ knows no node that has it. Check the CID, or name a node that has the content/.test(
        await cluster.peer(2).must('status', cidOf('nobody')),
      ),
    )
  })

  it('its user pins with `ipfs pin remote`, also while a peer is down', async () => {
    const remote = (command: string, ...args: readonly string[]): Promise<string> =>
      user.run('pin', 'remote', command, '--service=home', ...args)
    const anyStatus = '--status=queued,pinning,pinned,failed'
    const { pinningService = '' } = cluster.peer(1).runFile
    const token = (await cluster.peer(1).must('users', 'add', 'laptop', '--scope', 'pin')).trim()
    await user.run('pin', 'remote', 'service', 'add', 'home', pinningService, token)
    await cluster.peer(3).kill()

    const photo = await addAndAnnounce(user, 'photo')
    expect(await remote('add', '--name=photos', photo)).toMatch(/Status: +pinned/)
    await expectContent(photo, 'photo')
    await remote('add', '--name=photos', photo, '--background')
    await remote('add', '--name=lost', cidOf('lost'), '--background')
    expect(await remote('ls', '--name=photos')).toBe(`${photo}\tpinned\tphotos\n`.repeat(2))
    expect(await remote('ls', '--status=queued,pinning')).toMatch(/^\w+\t(?:queued|pinning)\tlost\n$/)
    expect(await user.run('pin', 'remote', 'service', 'ls', '--stat')).toMatch(/ (?:1\/0|0\/1)\/2\/0\n$/)

    await expect(remote('rm', '--name=photos')).rejects.toThrow('add --force to confirm')
    await remote('rm', '--name=photos', '--force')
    await remote('rm', '--name=lost', anyStatus)
    expect(await remote('ls', anyStatus)).toBe('')
    expect(await cluster.peer(1).pins()).not.toContain(photo)
    await cluster.peer(3).start()
  })

  it('its user keeps the own files in the cluster with a policy of Kubo', async () => {
    const { pinningService = '' } = cluster.peer(2).runFile
    await user.run('pin', 'remote', 'service', 'add', 'files', pinningService, 'any-key')
    const policy = JSON.stringify({ Enable: true, PinName: 'my files', RepinInterval: '1s' })
    await user.run('config', '--json', 'Pinning.RemoteServices.files.Policies.MFS', policy)
    for (const name of ['one', 'two']) {
      await user.run('files', 'cp', `/ipfs/${await addAndAnnounce(user, name)}`, `/${name}`)
      const root = (await user.run('files', 'stat', '--hash', '/')).trim()
      await until(`the cluster has the files with ${name}, and no older ones`, async () => {
        const requests = await user.run('pin', 'remote', 'ls', '--service=files', '--name=my files')
        return requests === `${root}\tpinned\tmy files\n`
      })
      expect(await cluster.peer(2).pins()).toContain(root)
    }
  })
})
