import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'

import {
  cidOf,
  findNodePin,
  ipfsNodeOf,
  SpawnedCluster,
  type SpawnedPeer,
  until,
} from '../support/processes/spawned-cluster.ts'

it('content moves to the allocated peers of its pin, and leaves a peer only when they have it', async () => {
  await using cluster = await SpawnedCluster.of(3)
  const [one, two, three] = [cluster.peer(1), cluster.peer(2), cluster.peer(3)]
  const ids = [one, two, three].map(({ runFile }) => runFile.peerId)
  const path = join(cluster.directory, 'file')
  writeFileSync(path, 'x'.repeat(3_000_000))

  const leaves = async (cid: string, peer: SpawnedPeer): Promise<void> => {
    const { peerId } = peer.runFile
    await until(`${peer.name} has removed its copy`, async () => (await one.statuses(cid))[peerId] === 'remote')
    const statuses = await one.statuses(cid)
    expect(ids.map((id) => statuses[id])).toEqual(ids.map((id) => (id === peerId ? 'remote' : 'pinned')))
  }
  const added = await one.must('add', '--quieter', '--replication', '2', '--allocations', 'peer-2,peer-3', path)
  const cid = added.trim()
  await leaves(cid, one)
  await two.must('pin', 'set', cid, '--replication', '2', '--allocations', 'peer-1,peer-3')
  await leaves(cid, two)
  await two.must('status', '--wait')
})

it('a peer is removed only when another peer has the content of its pins', async () => {
  await using cluster = await SpawnedCluster.of(2)
  const [leaving, staying] = [await cluster.follower(), await cluster.leader()]
  const path = join(cluster.directory, 'file')
  writeFileSync(path, 'only here')
  const node = ipfsNodeOf(staying)
  process.kill(node, 'SIGSTOP')
  const cid = (await leaving.must('add', '--quieter', '--no-wait', path)).trim()
  const removal = await staying.fetch(`/peers/${leaving.runFile.peerId}?progress=true`, { method: 'DELETE' })
  const progress = removal.body?.pipeThrough(new TextDecoderStream()).getReader()
  const first = await progress?.read()
  process.kill(node, 'SIGCONT')
  expect(first?.value).toContain('"copies":1')
  while ((await progress?.read())?.done === false);
  expect((await staying.cluster()).members).toHaveLength(1)
  expect(await findNodePin(staying, cid)).toBe('recursive')
})

it('a dead peer is removed although nobody has some pins, but not if a file was added only there', async () => {
  await using cluster = await SpawnedCluster.of(3)
  const [dead, one, two] = [cluster.peer(3), cluster.peer(1), cluster.peer(2)]
  await one.must('pin', 'add', cidOf('nowhere'), '--name', 'nowhere', '--no-status')
  const allocatedPeers = ['--replication', '2', '--allocations', 'peer-2,peer-3']
  await dead.must('pin', 'add', cidOf('limited'), '--name', 'limited', '--no-status', ...allocatedPeers)
  const isSearching = async (): Promise<boolean> =>
    (await two.statuses(cidOf('limited')))[two.runFile.peerId] === 'pinning'
  await until('peer-2 searches for the content', isSearching)
  const path = join(cluster.directory, 'diary')
  writeFileSync(path, 'only here')

  const stopped = [one, two].map(ipfsNodeOf)
  for (const node of stopped) process.kill(node, 'SIGSTOP')
  try {
    await dead.must('add', '--quieter', '--no-wait', path)
    await dead.kill()
  } finally {
    for (const node of stopped) process.kill(node, 'SIGCONT')
  }
  await cluster.leader([one, two])

  const refused = await one.cli('peers', 'rm', 'peer-3')
  expect(refused).toMatchObject({ code: 2, stderr: expect.stringContaining('this pin: diary.') as string })
  await one.must('rm', 'diary', '--no-status')
  await one.must('peers', 'rm', 'peer-3')

  // Such pins do not hold back a running peer either.
  await one.must('pin', 'set', 'limited', '--replication', '1', '--allocations', 'peer-2')
  await two.must('leave')
  await until('one peer is left', async () => (await one.cluster()).members.length === 1)
})
