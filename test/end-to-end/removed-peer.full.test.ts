/** A removed peer does not learn which users were removed later. So it accepts only its local token. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { get, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { expect, it } from 'vitest'

import { pinset, SpawnedCluster, until } from '../support/processes/spawned-cluster.ts'

it('a removed peer accepts only its local token, also after a restart, until it is a member again', async () => {
  await using cluster = await SpawnedCluster.of(3)
  const [first, second, removed] = [cluster.peer(1), cluster.peer(2), cluster.peer(3)]
  const token = (await first.must('users', 'add', 'alice', '--scope', 'read')).trim()
  writeFileSync(join(cluster.directory, 'diary'), 'Dear diary')
  const { cid } = JSON.parse(await first.must('add', join(cluster.directory, 'diary'), '--wait', '--json')) as {
    cid: string
  }
  await first.must('publish', 'diary', '--domain', 'diary.localhost')
  const { api, gateway = '', ipfsProxy, pinningService, addresses } = removed.runFile
  const link = (await pinset(['link', cid, '--api', api], { env: { PINSET_TOKEN: token } })).stdout.trim()
  const headers = { authorization: `Bearer ${token}` }
  const statuses = async (): Promise<readonly number[]> => {
    const responses = await Promise.all([
      fetch(`${api}/ipfs/${cid}`, { headers }),
      fetch(`${ipfsProxy}/api/v0/cat?arg=${cid}`, { method: 'POST', headers }),
      fetch(`${pinningService}/pins`, { headers }),
      fetch(`${api}/ipfs/${cid}`),
      fetch(link),
      removed.fetch(`/ipfs/${cid}`),
    ])
    const [site] = (await once(get(gateway, { headers: { host: 'diary.localhost' } }), 'response')) as [IncomingMessage]
    return [...responses.map(({ status }) => status), site.resume().statusCode ?? 0]
  }
  const [served, refused] = [
    [200, 200, 200, 200, 200, 200, 200],
    [401, 401, 401, 401, 403, 200, 503],
  ]
  await cluster.agree()
  expect(await statuses()).toEqual(served)

  // The peer is off during its removal, so its log never has it.
  await removed.stop()
  await cluster.leader([first, second])
  await first.must('peers', 'rm', removed.name, '--force')
  await removed.start()
  await until('the peer has heard of its removal', async () => (await removed.cluster()).relation === 'removed')
  expect(await statuses()).toEqual(refused)
  expect(await (await fetch(`${api}/id`, { headers })).text()).toContain('was removed from its cluster')

  // Now nobody can tell it again.
  await Promise.all(cluster.peers.map((peer) => peer.stop()))
  await removed.start()
  expect(await statuses()).toEqual(refused)

  await Promise.all([first.start(), second.start()])
  await cluster.leader([first, second])
  await first.must('peers', 'add', addresses[0] ?? '')
  await until('the peer serves its users again', async () => (await statuses()).join() === served.join())
})
