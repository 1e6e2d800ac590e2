/** A cluster publishes its public pins. Real volunteers and a Kubo copy them, without any other server. */
import type { PinsetClient } from '@pinset/client'
import { CID } from 'multiformats/cid'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { type ListChanges, updateList } from '../../packages/sharing/src/public-list/list-dag.ts'
import { createNameKey } from '../../packages/sources/test/name-servers.ts'
import { serve } from '../../packages/sources/test/web-server.ts'
import { createBuilder } from '../../packages/unixfs/src/index.ts'
import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { send } from '../support/peers/http.ts'
import { blocksOf, Machines } from '../support/processes/pages.ts'
import { cidOf, inlineCidOf, SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'
import { addText, publishList, startVolunteer } from '../support/processes/volunteers.ts'

const client = (peer: SpawnedPeer): PinsetClient => peer.client
const visit = (peer: SpawnedPeer, path: string): Promise<Response> => fetch(`${peer.runFile.gateway}${path}`)

/** The complete pins of the follow. */
async function kept(peer: SpawnedPeer): Promise<string[]> {
  const requests = await Array.fromAsync(client(peer).requests({ owner: 'follow:maps' }))
  return requests.flatMap(({ cid, bytes }) => (bytes === null ? [] : cid.toString())).sort()
}

async function untilKept(peer: SpawnedPeer, cids: readonly string[]): Promise<void> {
  await until(`${peer.name} keeps ${cids.length} pins`, async () => {
    expect(await kept(peer), JSON.stringify(await Array.fromAsync(client(peer).follows()))).toEqual(cids.toSorted())
    return true
  })
}

async function untilProblem(peer: SpawnedPeer, text: string): Promise<void> {
  await until(`the follow says: ${text}`, async () => {
    expect((await Array.fromAsync(client(peer).follows()))[0]?.problem).toContain(text)
    return true
  })
}

describe('pinset publish --pinset', () => {
  it.skipIf(!hasKubo)(
    'gives a chain of volunteers and a Kubo all public pins and nothing else, also after its end',
    async () => {
      await using cluster = await SpawnedCluster.of(3)
      await using volunteers = new SpawnedCluster()
      const member = await cluster.follower()
      const cids = await Promise.all(Array.from({ length: 60 }, (_, n) => addText(member, `map ${n}`, 'replication=2')))
      const secret = await addText(member, 'secret diary', 'visibility=private')
      cids.push(await addText(member, 'named', 'name=secret-name&meta-key=secret-value'), inlineCidOf('small'))
      for (const cid of [inlineCidOf('small'), cidOf('never verified')]) {
        await member.must('pin', 'add', cid, '--public')
      }
      await member.must('pin', 'add', '--mode', 'direct', inlineCidOf('direct'), '--public')
      const key = await publishList(member)
      const first = await startVolunteer(volunteers, member, key)
      const second = await startVolunteer(volunteers, first, key)
      await untilKept(second, cids)

      await member.must('pin', 'rm', cids.shift() ?? '')
      await member.must('pin', 'add', '--private', cids.shift() ?? '')
      await member.must('pin', 'add', inlineCidOf('later'), '--public')
      cids.push(inlineCidOf('later'))
      await untilKept(second, cids)
      await member.must('deny', 'add', cids.shift() ?? '')
      await untilKept(second, cids)
      await (await cluster.leader()).kill()
      const last = await addText(member, 'after the failover')
      await untilKept(second, [...cids, last])
      expect(Object.keys(await member.statuses(last))).toHaveLength(3)
      expect((await visit(member, `/ipns/${key}/${secret}`)).status).toBe(404)

      for (const peer of [...cluster.peers, first]) await peer.kill()
      await second.stop()
      await second.start()
      await untilProblem(second, 'cannot be reached')
      expect(await (await visit(second, `/ipns/${key}/${last}`)).text()).toBe('after the failover')
      expect(await (await visit(second, `/ipns/${key}/`)).text()).toContain(last)
      const methods = ['find-peers', 'find-providers', 'get-ipns', 'put-ipns', 'provide']
      const Routing = {
        Routers: { pinset: { Type: 'http', Parameters: { Endpoint: second.runFile.gateway } } },
        Methods: Object.fromEntries(methods.map((method) => [method, { RouterName: 'pinset' }])),
      }
      await using kubo = await TestKubo.start({ routing: 'custom', config: { Routing } })
      await kubo.call(`pin/add?arg=/ipns/${key}&timeout=60s`)
      const lines = (await kubo.run('ls', `/ipns/${key}`)).trim().split('\n')
      expect(lines.map((line) => line.split(' ').at(-1) ?? '').sort()).toEqual([...cids, last].sort())
      expect(await kubo.run('--offline', 'cat', last)).toBe('after the failover')
      const files = readdirSync(first.directory, { recursive: true, withFileTypes: true }).filter((each) =>
        each.isFile(),
      )
      const disk = Buffer.concat(files.map(({ parentPath, name }) => readFileSync(join(parentPath, name))))
      const hidden = ['secret diary', 'secret-name', 'secret-value', secret, CID.parse(secret).multihash.digest]
      expect([last, ...hidden].filter((each) => disk.includes(Buffer.from(each as string), 0))).toEqual([last])
    },
    180_000,
  )

  it('does what the guide says', async () => {
    await using machines = new Machines()
    const [nas, box] = [machines.machine('nas'), machines.machine('box')]
    for (const machine of [nas, box]) {
      await machine.must('init', '--listen', '/ip4/127.0.0.1/tcp/0', '--api', '127.0.0.1:0')
      await machine.start()
    }
    const blocks = blocksOf('docs/guide/volunteers.md')
    for (const block of blocks.slice(0, -1)) {
      const key = (await Array.fromAsync(client(nas).publications()))[0]?.ipnsName
      if (key) await until('a record', async () => (await visit(nas, `/routing/v1/ipns/${key}`)).ok)
      const text = block.text.replace('https://HOST/ipns/KEY', `${nas.runFile.gateway}/ipns/${key}`)
      await machines.type({ ...block, text, note: key ? 'box' : 'nas' })
    }
    const cid = await until('the pin has arrived', async () => (await kept(box))[0])
    expect(await (await visit(box, `/ipfs/${cid}/`)).text()).toContain('My blog')
    for (const block of blocks.slice(-1)) await machines.type({ ...block, note: 'box' })
    expect(await Array.fromAsync(client(box).requests())).toEqual([])
  })

  it('lets a volunteer keep a share, change its budget, and fetch what another volunteer lacks from an origin', async () => {
    await using cluster = await SpawnedCluster.of(1)
    const member = cluster.peer(1)
    const key = await publishList(member)
    const small = await startVolunteer(cluster, member, key, '--max-bytes', '5500B')
    const cids = await Promise.all(Array.from({ length: 20 }, (_, n) => addText(member, `${n}`.padEnd(1000))))
    const tooLarge = await addText(member, 'x'.repeat(6000), 'cid-version=0')
    cids.push(tooLarge)
    const full = await startVolunteer(cluster, small, key, '--origin', member.runFile.gateway ?? '')
    await untilKept(full, cids)
    await until('the page also lists a pin outside of the share', async () => {
      expect(await (await visit(small, `/ipns/${key}/`)).text()).toContain(tooLarge)
      return true
    })
    const follow = ['follow', `${member.runFile.gateway}/ipns/${key}`, '--name', 'maps', '--max-bytes']
    await until('five pins fit', async () => (await kept(small)).length === 5)
    await small.must(...follow, '2000B')
    await until('two pins fit', async () => (await kept(small)).length === 2)
    expect(await Array.fromAsync(client(small).requests({ owner: 'follow:maps' }))).toHaveLength(2)
    await small.must(...follow, 'none')
    await untilKept(small, cids)
    await member.stop()
    await small.must(...follow, '2000B')
    await until('the budget holds without the source', async () => (await kept(small)).length === 2)
    await small.must('deny', 'add', key)
    expect(await small.must('deny', 'ls')).toContain(`/ipns/${key}`)
  })

  it('changes nothing for a list that is older, forged, malformed, empty or too large', async () => {
    await using cluster = await SpawnedCluster.of(1)
    const peer = cluster.peer(1)
    const [key, stranger] = [await createNameKey(), await createNameKey()]
    const blocks = new Map<string, Uint8Array>()
    const put = ({ cid, bytes }: { cid: CID; bytes: Uint8Array }): void =>
      void blocks.set(cid.multihash.bytes.join(), bytes)
    const build = async (cids: readonly string[], bytes = 1): Promise<string> => {
      const changes: ListChanges = new Map(cids.map((cid) => [cid, bytes]))
      return `/ipfs/${(await updateList(undefined, changes, put)).block.cid.toString()}/pinset-list-v1`
    }
    const [a, b] = [inlineCidOf('a'), inlineCidOf('b')]
    let record = await key.sign(await build([a]), 5)
    using source = await serve(({ pathname }, _request, response) => {
      if (pathname.startsWith('/ipfs/')) return blocks.get(CID.parse(pathname.slice(6)).multihash.bytes.join()) ?? 404
      response.setHeader('content-type', 'application/vnd.ipfs.ipns-record')
      return record
    })
    await peer.must('follow', `${source.url}/ipns/${key.name}`, '-n', 'maps', '--every', '1s', '--max-bytes', '1000B')
    await untilKept(peer, [a])
    await until('the record is accepted', async () => (await visit(peer, `/routing/v1/ipns/${key.name}`)).ok)
    const { appliedIndex } = await peer.cluster()

    const builder = createBuilder({ cidVersion: 1 }, put)
    const folder = await builder.directory([{ name: Buffer.from('b'), cid: CID.parse(b), dagBytes: 1 }])
    const plain = await builder.directory([{ name: Buffer.from('pinset-list-v1'), ...folder }])
    for (const [wrong, reason] of [
      [await key.sign(await build([b]), 4), 'is older than'],
      [await stranger.sign(await build([b]), 6), 'wrongly signed'],
      [await key.sign(`/ipfs/${plain.cid.toString()}/pinset-list-v1`, 6), 'malformed'],
      [await key.sign(await build([]), 6), 'empty'],
      [await key.sign(await build([b, inlineCidOf('c'.repeat(200))]), 6), 'malformed'],
      [await key.sign(`/ipfs/${b}`, 6), 'no longer points to a list'],
      [
        await key.sign(await build(Array.from({ length: 4000 }, (_, n) => inlineCidOf(`${n}`.padEnd(120)))), 6),
        'too large',
      ],
    ] as const) {
      record = wrong
      await untilProblem(peer, reason)
      expect((await peer.cluster()).appliedIndex).toBe(appliedIndex)
    }

    // The list says that each of these has one byte.
    const large = await builder.file([Buffer.alloc(5000)])
    const secret = await addText(peer, 'diary', 'visibility=private')
    record = await key.sign(await build([a, secret, large.cid.toString()]), 6)
    await until('the quota stops it', async () =>
      (await (await peer.fetch(`/pins/${large.cid.toString()}`)).text()).includes('quota'),
    )
    expect(await kept(peer)).toEqual([a, secret].sort())
    expect((await visit(peer, `/ipfs/${secret}`)).status).toBe(404)

    // A list with a refused entry is the newest list too.
    record = await key.sign(await build([a, b, await addText(peer, 'own'.padEnd(5000))]), 8)
    await untilProblem(peer, 'does not fit')
    record = await key.sign(await build([a]), 7)
    await untilProblem(peer, 'is older than')
    await untilKept(peer, [a, b, secret])

    // Each of these lists has more than half of the largest size, so only two stay.
    for (const sequence of [9, 10]) {
      const path = await build(
        Array.from({ length: 1700 }, (_, n) => inlineCidOf(`${sequence} ${n}`.padEnd(120))),
        5000,
      )
      record = await key.sign(path, sequence)
      await until('it is passed on', async () =>
        (await (await visit(peer, `/routing/v1/ipns/${key.name}`)).text()).includes(path),
      )
    }
    expect(await Array.fromAsync(client(peer).requests({ name: 'maps' }))).toHaveLength(2)
  })

  it('sandboxes the entries, keeps a denied pin, and does not publish an upload with the name of the follow', async () => {
    await using cluster = await SpawnedCluster.of(1)
    const member = cluster.peer(1)
    const page = await addText(member, '<html>a page</html>')
    const key = await publishList(member)
    const peer = await startVolunteer(cluster, member, key)
    await untilKept(peer, [page])
    const entry = await send(`${member.runFile.gateway}/${page}`, { headers: { host: `${key}.ipns.localhost` } })
    expect
      .soft(entry)
      .toMatchObject({ status: 200, headers: { 'content-security-policy': expect.stringContaining('sandbox') } })

    await peer.must('deny', 'add', page)
    const later = await addText(member, 'later')
    await until('the next list has arrived', async () => (await kept(peer)).includes(later))
    expect.soft(await kept(peer)).toContain(page)

    const body = new FormData()
    body.append('file', new Blob(['diary']))
    const added = await peer.fetch('/add?name=maps&cid-version=1', { method: 'POST', body })
    expect(await added.text()).toContain(cidOf('diary'))
    expect((await visit(peer, `/ipfs/${cidOf('diary')}`)).status).toBe(404)
    await untilKept(peer, [page, later, await addText(member, 'last')])
  })
})
