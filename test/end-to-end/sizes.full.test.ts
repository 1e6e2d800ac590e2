/**
 * Sizes and byte quotas, with a built-in node and a Kubo. The oracle is `dag stat` of a Kubo outside of the cluster.
 */
import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { pinset, SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

interface Status {
  readonly bytes?: number
  readonly peer_map: Record<string, { readonly status: string; readonly error: string }>
}

const PATIENT = { timeoutMs: 60_000 }
const linesOf = (text: string): Record<string, unknown>[] =>
  text.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line) as Record<string, unknown>]))

describe.skipIf(!hasKubo)('sizes', () => {
  let outside: TestKubo
  let kubo: TestKubo
  let cluster: SpawnedCluster
  let peers: readonly [builtIn: SpawnedPeer, withKubo: SpawnedPeer]

  beforeAll(async () => {
    ;[outside, kubo, cluster] = await Promise.all([TestKubo.start(), TestKubo.start(), SpawnedCluster.of(1)])
    const invitation = (await cluster.peer(1).must('invite')).trim()
    peers = [cluster.peer(1), await cluster.add(['--join', invitation, '--ipfs', kubo.socket])]
    await cluster.allVoters(2)
  }, 120_000)
  afterAll(async () => {
    await Promise.all([cluster, kubo, outside].map((each) => each[Symbol.asyncDispose]()))
  })

  /** Two folders contain the same file, so the declared size is too large. */
  function folder(name: string): string {
    const [path, shared] = [join(cluster.directory, name), randomBytes(600_000)]
    for (const inner of ['a', 'b']) {
      mkdirSync(join(path, inner), { recursive: true })
      writeFileSync(join(path, inner, 'shared'), shared)
      writeFileSync(join(path, inner, 'own'), randomBytes(1000))
    }
    return path
  }

  const addOutside = async (path: string): Promise<string> => (await outside.run('add', '-rQ', path)).trim()
  const dagStat = async (cid: string): Promise<number> =>
    (JSON.parse(await outside.call(`dag/stat?arg=${cid}&progress=false`)) as { TotalSize: number }).TotalSize
  const statusOf = async (cid: string): Promise<Status> =>
    (await (await peers[0].fetch(`/pins/${cid}`)).json()) as Status
  const sizeOf = (cid: string): Promise<number> =>
    until('the size is known', async () => (await statusOf(cid)).bytes, PATIENT)
  const on = ({ runFile }: SpawnedPeer): string[] => ['--replication', '1', '--allocations', runFile.peerId]

  async function userWith(name: string, ...flags: string[]): Promise<(...args: string[]) => ReturnType<typeof pinset>> {
    const env = {
      PINSET_TOKEN: (await peers[0].must('users', 'add', name, ...flags)).trim(),
      XDG_CACHE_HOME: join(cluster.directory, 'cache'),
    }
    return (...args) => pinset([...args, '--api', peers[0].runFile.api], { env })
  }

  it.each([0, 1] as const)('are known at once for an upload, and later for a pin by CID (peer %i)', async (at) => {
    const peer = peers[at]
    const path = folder(`upload-${at}`)
    const uploaded = (await peer.must('add', '--quieter', '--no-wait', '--no-preserve', path)).trim()
    expect(uploaded).toBe(await addOutside(path))
    expect(await (await peer.fetch(`/allocations/${uploaded}`)).json()).toMatchObject({
      bytes: await dagStat(uploaded),
    })

    const fetched = await addOutside(folder(`fetched-${at}`))
    await peer.must('pin', 'add', fetched, '--no-status', '--origin', await outside.address(), ...on(peer))
    expect(await sizeOf(fetched)).toBe(await dagStat(fetched))
  })

  it('are summed by name, owner and peer, and a user sees only their own', async () => {
    const alice = await userWith('alice')
    const path = folder('site')
    const sizes: number[] = []
    for (const text of ['one', 'two']) {
      writeFileSync(join(path, 'index.html'), text)
      expect(await alice('add', '--no-wait', '--no-preserve', path, ...on(peers[0]))).toMatchObject({ code: 0 })
      sizes.push(await dagStat(await addOutside(path)))
    }
    const absent = (await outside.run('add', '--only-hash', '-rQ', folder('absent'))).trim()
    expect(await alice('pin', 'add', absent, '--no-status')).toMatchObject({ code: 0 })
    await peers[0].must('add', '--no-wait', folder('of-the-administrators'))
    const bytes = sizes.reduce((a, b) => a + b)
    const du = async (by: string): Promise<unknown[]> => linesOf((await alice('du', '--json', by)).stdout)

    expect(await du('name')).toEqual([
      { name: 'site', owner: 'alice', pins: 2, bytes, unknown_sizes: 0 },
      { name: '', owner: 'alice', pins: 1, bytes: 0, unknown_sizes: 1 },
    ])
    expect(await du('owner')).toEqual([{ owner: 'alice', pins: 3, bytes, unknown_sizes: 1 }])
    const byPeer = await du('peer')
    expect(byPeer).toContainEqual({
      name: peers[0].name,
      peer: peers[0].runFile.peerId,
      pins: 3,
      bytes,
      unknown_sizes: 1,
    })
    expect(byPeer).toContainEqual({
      name: peers[1].name,
      peer: peers[1].runFile.peerId,
      pins: 1,
      bytes: 0,
      unknown_sizes: 1,
    })
    const table = await alice('du')
    expect(table.stdout).toBe('site\talice\t2\t1.2 MB\n(no name)\talice\t1\tunknown\n')
    expect(table.stderr).toContain('versions share most of their blocks')

    await until(
      'the counters of each peer agree with the list, and its disk is known',
      async () => {
        const pins = linesOf(await (await peers[0].fetch('/allocations')).text()) as {
          allocations: string[]
          bytes?: number
        }[]
        const lines = linesOf(await peers[0].must('du', '--json', 'peer'))
        for (const { peer, ...line } of lines) {
          const held = pins.filter(
            ({ allocations }) => allocations.length === 0 || allocations.includes(peer as string),
          )
          expect(line).toMatchObject({ pins: held.length, bytes: held.reduce((sum, pin) => sum + (pin.bytes ?? 0), 0) })
        }
        return lines.length === 2 && lines.every((line) => Number(line['disk_bytes']) > 0)
      },
      PATIENT,
    )
  })

  it('stop a pin that understates its size at the quota, until the quota is raised', async () => {
    const bob = await userWith('bob', '--max-bytes', '100kB')
    const node = join(cluster.directory, 'node.json')
    const link = { Hash: { '/': await addOutside(folder('large')) }, Name: 'small', Tsize: 1 }
    writeFileSync(node, JSON.stringify({ Data: { '/': { bytes: 'CAE' } }, Links: [link] }))
    const cid = (await outside.run('dag', 'put', '--store-codec', 'dag-pb', node)).trim()
    const origin = await outside.address()

    expect(await bob('pin', 'add', cid, '--no-status', '--origin', origin)).toMatchObject({ code: 0 })
    const everyPeer = (has: (info: Status['peer_map'][string]) => boolean) => async (): Promise<boolean> =>
      Object.values((await statusOf(cid)).peer_map).every(has)
    await until(
      'both peers stop',
      everyPeer(({ error }) => error.includes('does not fit into the quota')),
      PATIENT,
    )
    expect(await kubo.call('pin/ls?type=recursive&names=true')).not.toContain(cid)
    expect((await statusOf(cid)).bytes).toBeUndefined()
    expect((await bob('add', '--no-wait', folder('upload-of-bob'))).stderr).toContain('quota')

    await peers[0].must('users', 'set', 'bob', '--max-bytes', '1MB')
    await until(
      'both peers continue',
      everyPeer(({ status }) => status === 'pinned'),
      PATIENT,
    )
    expect(await sizeOf(cid)).toBe(await dagStat(cid))
  })
})
