/** A replicated pinset alone: three Raft nodes over libp2p, each with its LevelDB, without IPFS and without HTTP. */
import { startPinset } from '@pinset/consensus'
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const root = await mkdtemp(join(tmpdir(), 'pinset-example-'))
const shared = { listen: ['/ip4/127.0.0.1/tcp/0'], secret: randomBytes(32).toString('hex') }
const start = (name: string, kind: 'found' | 'wait') =>
  startPinset({ ...shared, directory: join(root, name), name, mode: { kind } })

// This shows `addPeer`. On real machines, give all nodes the same list instead, as key-value.ts does.
const [alice, bob, carol] = await Promise.all([start('alice', 'found'), start('bob', 'wait'), start('carol', 'wait')])
const printMembers = (): void => {
  const { members } = alice.status()
  console.log('members:', ...members.map(({ name }) => name).toSorted())
}

try {
  // A new member is a learner. It becomes a voter when it has caught up.
  for (const node of [bob, carol]) {
    await alice.addPeer(node.addresses[0] ?? '')
    await node.ready()
  }
  printMembers()

  // Every node takes writes. A follower forwards them to the leader.
  const cid = 'bafkqac3imvwgy3zao5xxe3de'
  const pinned = await bob.logPin({ cid, name: 'hello' })
  const before = await carol.find([cid], { minRevision: pinned.revision })
  console.log(`bob: ${pinned.outcome.kind}; carol reads: ${before.records[0]?.pin.name}`)

  const unpinned = await carol.logUnpin(cid)
  const after = await alice.find([cid], { consistency: 'linearizable' })
  console.log(`carol: ${unpinned.outcome.kind}; alice reads: ${after.records[0]?.pin.name ?? 'nothing'}`)

  await alice.rmPeer(carol.peerId)
  printMembers()
} finally {
  for (const node of [carol, bob, alice]) await node.stop()
  await rm(root, { recursive: true })
}
