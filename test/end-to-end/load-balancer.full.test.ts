/** Three peers behind a real nginx, which sends each request to the next peer. */
import { type Block, blockLinks, carHeader, carSection, cidOf as cidOfBlock, codecOf, isBlockOf } from '@pinset/dag'
import { CAR_TYPE } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { startLoadBalancer } from '../support/processes/nginx.ts'
import { writeFiles } from '../support/processes/sample-files.ts'
import {
  cidOf,
  inlineCidOf,
  pinset,
  SpawnedCluster,
  type SpawnedPeer,
  until,
} from '../support/processes/spawned-cluster.ts'
import { hasTools } from '../support/tools.ts'

function encode(value: unknown): Block {
  const bytes = codecOf('dag-json').encode(value)
  return { cid: cidOfBlock(bytes, 'dag-json', 'sha2-256', 1), bytes }
}

describe.skipIf(!hasKubo || !hasTools('nginx')).each(['the built-in node', 'Kubo'])('a round robin with %s', (kind) => {
  const stack = new AsyncDisposableStack()
  let cluster: SpawnedCluster
  let token: string
  let gateway: string

  async function balance(name: string, api: 'api' | 'gateway', directives = ''): Promise<string> {
    const urls = cluster.peers.map(({ runFile }) => runFile[api] ?? '')
    return stack.use(await startLoadBalancer(cluster.directoryOf(`nginx-${name}`), urls, directives)).url
  }

  const run = (api: string, ...args: readonly string[]) =>
    pinset(args, { env: { PINSET_API: api, PINSET_TOKEN: token, XDG_CACHE_HOME: cluster.directory } })
  const send = (url: string, init: RequestInit = {}): Promise<Response> =>
    fetch(url, { ...init, headers: { authorization: `Bearer ${token}` } })

  beforeAll(async () => {
    const kubos: TestKubo[] = []
    if (kind === 'Kubo') {
      while (kubos.length < 3) kubos.push(stack.use(await TestKubo.start()))
    }
    cluster = stack.use(new SpawnedCluster())
    const add = async (kubo: TestKubo | undefined, ...flags: readonly string[]): Promise<SpawnedPeer> =>
      await cluster.add([...flags, ...(kubo ? ['--ipfs', await kubo.url()] : [])])
    const first = await add(kubos[0])
    token = (await first.must('users', 'add', 'ci', '--public')).trim()
    const invitation = (await first.must('invite')).trim()
    await Promise.all([kubos[1], kubos[2]].map((kubo) => add(kubo, '--join', invitation)))
    await cluster.allVoters(3)
    for (const { runFile } of cluster.peers) {
      await until('the gateway is ready', async () => (await fetch(`${runFile.gateway}/ipfs/bafkqaaa`)).ok)
    }
    gateway = await balance('gateway', 'gateway')
  })
  afterAll(() => stack.disposeAsync())

  it('serves every block of a public pin with one copy, and none after it has become private', async () => {
    const holder = cluster.peer(1)
    const sections: Uint8Array[] = []
    const store = (value: unknown): CID => {
      const block = encode(value)
      sections.push(...carSection(block))
      return block.cid
    }
    const deep = store('deep')
    const root = store([store([store([deep])]), store([1, 2, 3, 4].map(store)), CID.parse(inlineCidOf('inlined'))])
    const body = new Blob([Buffer.concat([carHeader([root]), ...sections])], { type: CAR_TYPE })
    const query = `replication=1&user-allocations=${holder.runFile.peerId}&stream-channels=false`
    expect((await send(`${holder.runFile.api}/add?${query}`, { method: 'POST', body })).status).toBe(200)

    // Nobody has asked for the parents of this block, so only the index of a built-in node knows its pin.
    const inner = await fetch(`${cluster.peer(3).runFile.gateway}/ipfs/${deep.toString()}`)
    expect([inner.status, (await inner.text()) === '"deep"']).toEqual(kind === 'Kubo' ? [404, false] : [200, true])
    const cids = [root]
    for (const cid of cids) {
      const bytes = await (await fetch(`${gateway}/ipfs/${cid.toString()}?format=raw`)).bytes()
      expect(isBlockOf(cid, bytes), cid.toString()).toBe(true)
      cids.push(...blockLinks(cid, bytes))
    }
    const hashed = cids.map(String).filter((cid) => cid !== inlineCidOf('inlined'))
    expect([cids.length, hashed.length]).toEqual([10, 9])

    await holder.must('pin', 'set', root.toString(), '--private', '--owner', 'ci')
    await cluster.agree()
    for (const cid of [...hashed, cidOf('unknown')]) {
      for (const _ of cluster.peers) expect((await fetch(`${gateway}/ipfs/${cid}?format=raw`)).status).toBe(404)
    }
  })

  it.each([
    ['no-limit', 'client_max_body_size 0; proxy_request_buffering off;'],
    ['streamed-limit', 'client_max_body_size 10m; proxy_request_buffering off;'],
    ['defaults', ''],
  ])('takes a folder from `pinset add` (%s)', async (name, directives) => {
    const api = await balance(name, 'api', directives)
    const files = Object.fromEntries(['a', 'b/c', 'b/d'].map((path) => [path, randomBytes(2.5e6).toString('hex')]))
    const added = await run(api, 'add', '--private', writeFiles(cluster.directoryOf(name), files))
    expect(added.code, added.stderr).toBe(0)
    expect(added.stderr).not.toContain('lost')
    expect(added.stderr.includes('(413)')).toBe(name !== 'no-limit')
    const copy = cluster.directoryOf(`${name}-copy`)
    expect(await run(api, 'get', name, '-o', copy)).toMatchObject({ code: 0 })
    for (const [path, text] of Object.entries(files)) expect(readFileSync(join(copy, path), 'utf8') === text).toBe(true)
  })

  it('pins an upload whose blocks are on other peers, but not before all have arrived', async () => {
    const upload = async (peer: number, roots: CID[], ...blocks: Block[]): Promise<number> => {
      const body = new Blob([Buffer.concat([carHeader(roots), ...blocks.flatMap(carSection)])], { type: CAR_TYPE })
      return (await send(`${cluster.peer(peer).runFile.api}/add?stream-channels=false`, { method: 'POST', body }))
        .status
    }
    const leaf = encode('spread')
    const root = encode([leaf.cid])
    await upload(1, [], root)
    expect(await upload(3, [root.cid])).toBe(422)
    await upload(2, [], leaf)
    expect(await upload(3, [root.cid])).toBe(200)
  })

  it('names a limit that is too small for one block', async () => {
    const api = await balance('tiny', 'api', 'client_max_body_size 10k;')
    const { code, stderr } = await run(api, 'add', writeFiles(cluster.directoryOf('tiny'), { a: 'a'.repeat(50_000) }))
    expect([code, stderr]).toEqual([
      2,
      expect.stringContaining('refuses a request of this size (413); raise the limit'),
    ])
  })

  it('shows an acknowledged pin at the next peer, in each API', async () => {
    const [leader, { runFile: next }] = [await cluster.leader(), await cluster.follower()]
    const reads: readonly ((cid: string) => Promise<Response>)[] = [
      (cid) => send(`${next.api}/allocations/${cid}`),
      (cid) => send(`${next.api}/pins/${cid}`),
      (cid) => send(`${next.api}/requests?cid=${cid}`),
      (cid) => send(`${next.api}/ipfs/${cid}`),
      (cid) => send(`${next.pinningService}/pins/${cid}`),
      (cid) => send(`${next.pinningService}/pins?cid=${cid}&status=queued,pinning,pinned`),
      (cid) => send(`${next.ipfsProxy}/api/v0/pin/ls?names=true&arg=${cid}`, { method: 'POST' }),
      (cid) => fetch(`${next.gateway}/ipfs/${cid}`),
    ]
    for (let round = 0; round < 10; round += 1) {
      for (const [at, read] of reads.entries()) {
        const name = `round-${round}-read-${at}`
        await send(`${leader.runFile.api}/pins/${inlineCidOf(name)}?name=${name}&visibility=public`, { method: 'POST' })
        expect(await (await read(inlineCidOf(name))).text()).toContain(name)
      }
    }
  })

  it('still reads without a quorum', async () => {
    const last = await cluster.follower()
    const [cid, unknown] = [inlineCidOf('without a quorum'), cidOf('unknown')]
    await last.must('pin', 'add', cid, '--public')
    await Promise.all(cluster.peers.filter((peer) => peer !== last).map((peer) => peer.kill()))
    const read = (base: string): Promise<number[]> =>
      Promise.all([cid, unknown].map(async (each) => (await fetch(`${base}/${each}`)).status))

    // Another peer may know the CID, so the balancer has to try the next peer.
    expect(await read(`${last.runFile.api}/allocations`)).toEqual([200, 503])
    expect(await read(`${last.runFile.gateway}/ipfs`)).toEqual([200, 503])
  })
})
