/** Pins come home from a real Kubo, and from a real Pinset as a pinning service. */
import { createClient } from '@pinset/client'
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { startDnsServer } from '../../packages/sources/test/name-servers.ts'
import { serve } from '../../packages/sources/test/web-server.ts'
import { BINARY, hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { blocksOf, Machines } from '../support/processes/pages.ts'
import { cidOf, PINSET, SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

const requests = (peer: SpawnedPeer, filters = {}) =>
  Array.fromAsync(createClient({ url: peer.runFile.api }).requests(filters))

async function add(kubo: TestKubo, content: string | Uint8Array<ArrayBuffer>, query = ''): Promise<string> {
  const form = new FormData()
  form.set('file', new Blob([content]))
  return (JSON.parse(await kubo.call(`add?${query}`, form)) as { Hash: string }).Hash
}

/** Pinset refuses to import from the pinning service of a Pinset. So this proxy drops the headers of the responses. */
function serveAsOtherService({ runFile }: SpawnedPeer): ReturnType<typeof serve> {
  return serve(async ({ pathname, search }, { headers: { authorization } }) => {
    const headers = authorization === undefined ? {} : { authorization }
    const response = await fetch(`${runFile.pinningService}${pathname}${search}`, { headers })
    return response.ok ? await response.bytes() : response.status
  })
}

describe.skipIf(!hasKubo)('moving pins home', () => {
  it('does what the guide and the README say', async () => {
    await using kubo = await TestKubo.start()
    await using service = await SpawnedCluster.of(1)
    await using machines = new Machines()
    using dns = await startDnsServer()
    const [old, nas, box] = [service.peer(1), machines.machine('nas'), machines.machine('box')]
    for (const machine of [nas, box]) {
      await machine.must('init', '--listen', '/ip4/127.0.0.1/tcp/0', '--api', '127.0.0.1:0')
      await machine.start({ PINSET_IPFS_DNS: dns.address })
    }
    const home = machines.directoryOf('nas')
    dns.records.set('_dnslink.docs.example.org', [`dnslink=/ipfs/${await add(kubo, 'the manual', 'pin-name=manual')}`])
    await add(kubo, 'hello world\n', 'cid-version=1&pin=false')
    writeFileSync(join(home, 'service.token'), await old.must('users', 'add', 'anna', '--scope', 'pin'))
    await old.must('add', join(home, 'blog'), '--public', '--owner', 'anna', '--metadata', 'colour=red')
    await nas.must('add', join(home, 'photos'))
    using other = await serveAsOtherService(old)
    const real = {
      'https://pinning.example/psa': other.url,
      'https://gateway.example': await kubo.gateway(),
      'http://127.0.0.1:5001': await kubo.url(),
      'https://home.example:9094': nas.runFile.api,
      'ipfs pin': `${BINARY} --api /unix${kubo.socket} pin`,
      'home.token': join(home, 'home.token'),
    }

    for (const block of ['README.md', 'docs/guide/move-home.md'].flatMap(blocksOf)) {
      if (!block.note.endsWith('/move-home.full.test.ts')) continue
      const text = Object.entries(real).reduce(
        (typed, [example, value]) => typed.replaceAll(example, value),
        block.text,
      )
      await machines.type({ ...block, text, note: block.section === 'On the box' ? 'box' : 'nas' })
    }

    const [blog] = await requests(old)
    expect(await requests(nas, { name: 'blog' })).toMatchObject([
      { createdMs: blog?.createdMs, metadata: { colour: 'red' } },
    ])
    await until('the box has all pins', async () => !(await box.must('follow')).includes('none yet'))
    await nas.must('rm', 'photos')
    await box.must('follow', nas.runFile.api, '--name', 'home')
    await until('the box has polled', async () => !(await box.must('follow')).includes('none yet'))
    expect(await nas.must('cat', 'docs')).toBe('the manual')
    expect(await requests(box, { name: 'docs' }), 'the pins of a follow are not passed on').toEqual([])
    await Promise.all([kubo.stop(), old.stop(), nas.stop()])
    const contents = {
      'photos/cat.jpg': 'a cat',
      'blog/index.html': '<h1>My blog</h1>',
      manual: 'the manual',
      hello: 'hello world\n',
    }
    await using restored = await SpawnedCluster.of(1)
    await restored.peer(1).must('state', 'import', box.runFile.api, '--owner', 'local', '--wait')
    await box.stop()
    for (const [path, text] of Object.entries(contents)) expect(await restored.peer(1).must('cat', path)).toBe(text)
    expect(await requests(restored.peer(1), { name: 'photos' })).toMatchObject([
      { visibility: 'private', expireAtMs: null },
    ])
  })

  it('resumes after a kill of the command and its peer, and changes nothing on the Kubo', async () => {
    await using kubo = await TestKubo.start()
    await using cluster = await SpawnedCluster.of(3)
    const film = randomBytes(20 << 20)
    await add(kubo, film, 'pin-name=film')
    for (let number = 0; number < 30; number += 1) await add(kubo, `note ${number}`)
    await kubo.call(`pin/add?recursive=false&name=head&arg=${await add(kubo, randomBytes(1 << 20), 'pin=false')}`)
    const describeKubo = async (): Promise<string[]> =>
      [await kubo.call('pin/ls?names=true'), await kubo.call('repo/stat')].map((text) =>
        text.replace(/"RepoSize":\d+/u, ''),
      )
    const before = await describeKubo()
    const [url, halfway, killed] = [await kubo.url(), Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    let sentBytes = 0
    using proxy = await serve(async ({ pathname, search }, { method = '' }) => {
      if (sentBytes > film.length * 0.7) await Promise.all([halfway.resolve(), killed.promise])
      const response = await fetch(url + pathname + search, { method })
      const bytes = await response.bytes()
      sentBytes += bytes.length
      return response.ok ? bytes : response.status
    })
    const peer = await cluster.leader()
    const args = ['state', 'import', proxy.url, '--private', '--wait']

    const command = spawn(process.execPath, [PINSET, ...args, '--data', peer.directory], {
      stdio: 'ignore',
      env: { TMPDIR: cluster.directory },
    })
    const ended = once(command, 'exit')
    await Promise.race([halfway.promise, ended])
    expect(command.kill('SIGKILL')).toBe(true)
    await Promise.all([ended, peer.kill()])
    killed.resolve()
    await peer.start()
    await cluster.agree()
    const { size } = await peer.pins()
    expect(size).toBeGreaterThanOrEqual(32)
    sentBytes = 0
    expect(await peer.must(...args)).toBe(`verified on 3 machines: ${size} of ${size} pins\n`)

    expect(sentBytes).toBeLessThan(film.length * 0.7)
    expect(await describeKubo()).toEqual(before)
    expect(await requests(peer, { name: 'head' })).toMatchObject([{ mode: 'direct', visibility: 'private' }])
    await (await cluster.follower()).must('get', 'film', '-o', join(cluster.directory, 'film'))
    expect(readFileSync(join(cluster.directory, 'film')).equals(film)).toBe(true)
  })

  it('reads all pages of a pinning service, and keeps the pins before a failure', async () => {
    await using service = await SpawnedCluster.of(1)
    await using cluster = await SpawnedCluster.of(1)
    const [old, peer] = [service.peer(1), cluster.peer(1)]
    const empty = await peer.cli('state', 'import', old.runFile.api, '--wait')
    expect(empty).toMatchObject({ code: 2, stderr: expect.stringContaining('no pin was verified') })
    // The pins of an import share a few dates.
    const cids = Array.from({ length: 1500 }, (_, number) => cidOf(`${number}`))
    await (await old.fetch('/pins', { method: 'POST', body: `${cids.join('\n')}\n` })).text()
    using other = await serveAsOtherService(old)
    const { url } = other
    using proxy = await serve(async ({ pathname, search }) =>
      search.includes('before') ? 500 : await (await fetch(url + pathname + search)).bytes(),
    )

    const broken = await peer.cli('state', 'import', proxy.url)
    expect(broken).toMatchObject({
      code: 2,
      stderr: expect.stringContaining(`${proxy.url} responds with the status 500`),
    })
    expect((await peer.pins()).size).toBeGreaterThan(400)
    await peer.must('state', 'import', url)
    expect(await peer.pins()).toEqual(new Set(cids))
    expect((await peer.cli('state', 'import', proxy.url, '--replace', '--yes')).code).toBe(2)
    expect(await requests(peer)).toHaveLength(cids.length)
  })
})
