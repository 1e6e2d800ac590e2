/** A replicated pinset alone: three Raft nodes over libp2p, each with its LevelDB, without IPFS and without HTTP. */
import { OPERATION_VERSION, PinsetConsensus } from '@pinset/consensus'
import { DEFAULT_PIN_OPTIONS, silentLogger as logger } from '@pinset/interface'
import { parseCid } from '@pinset/model'
import { type Clock, foundCluster } from '@pinset/replica'
import { createStorage, LevelEnvironment, openStorage } from '@pinset/storage'
import { createTransport, generatePrivateKey, generateSecret, peerIdOf } from '@pinset/transport'
import { randomUUID } from 'node:crypto'
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const root = await mkdtemp(join(tmpdir(), 'pinset-example-'))
// Only nodes that know this secret can connect.
const secret = generateSecret()
const electionTimeoutMs = 1000
const clock: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  setTimer(delayMs, callback) {
    const timer = setTimeout(callback, delayMs)
    return () => clearTimeout(timer)
  },
}

/** The founder creates the cluster. The other nodes start empty, and wait until a member adds them. */
async function startNode(name: string, { isFounder = false } = {}) {
  // To restart a node, a real program keeps the key and calls `createStorage` only once.
  const privateKey = await generatePrivateKey()
  const peerId = peerIdOf(privateKey)
  const storageId = randomUUID()
  const member = { peerId, storageId, name, addresses: [], supportedVersion: OPERATION_VERSION }
  const cluster = isFounder ? { ...foundCluster({ member, secret, timeMs: Date.now() }), epoch: 1 } : null
  await mkdir(join(root, name))
  const environment = new LevelEnvironment(join(root, name))
  await createStorage(environment, { storageId, cluster })
  const storage = await openStorage(environment)

  const listen = ['/ip4/127.0.0.1/tcp/0']
  const transport = await createTransport({ logger }, { privateKey, secrets: [secret], listen, electionTimeoutMs })
  const consensus = new PinsetConsensus(
    // An empty allocation means that every peer keeps the pin.
    { storage, raftTransport: transport, rpc: transport, dialer: transport, clock, logger, allocate: () => [] },
    { peerId, name, electionTimeoutMs, random: Math.random },
  )
  await transport.start(consensus.admission)
  await consensus.start()

  const stop = async (): Promise<void> => {
    await consensus.stop()
    await transport.stop()
    await storage.close()
  }
  return { peerId, address: transport.listenAddresses()[0] ?? '', consensus, stop }
}

const alice = await startNode('alice', { isFounder: true })
const bob = await startNode('bob')
const carol = await startNode('carol')
const printMembers = (): void => {
  const { members } = alice.consensus.peers().membership
  console.log('members:', ...members.map(({ name }) => name).toSorted())
}

try {
  // A new member is a learner. It becomes a voter when it has caught up.
  await alice.consensus.ready()
  for (const node of [bob, carol]) {
    await alice.consensus.addPeer(node.address)
    await node.consensus.ready()
  }
  printMembers()

  // Every node takes writes. A follower forwards them to the leader.
  const cid = parseCid('bafkqac3imvwgy3zao5xxe3de')
  const pinned = await bob.consensus.logPin({ ...DEFAULT_PIN_OPTIONS, cid, name: 'hello' })
  const before = await carol.consensus.find([cid], { minRevision: pinned.revision })
  console.log(`bob: ${pinned.outcome.kind}; carol reads: ${before.records[0]?.pin.name}`)

  const unpinned = await carol.consensus.logUnpin(cid)
  const after = await alice.consensus.find([cid], { consistency: 'linearizable' })
  console.log(`carol: ${unpinned.outcome.kind}; alice reads: ${after.records[0]?.pin.name ?? 'nothing'}`)

  await alice.consensus.rmPeer(carol.peerId)
  printMembers()
} finally {
  for (const node of [carol, bob, alice]) await node.stop()
  await rm(root, { recursive: true })
}
