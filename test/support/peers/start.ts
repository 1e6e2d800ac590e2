/** Creates peers and clusters. They use only loopback. */
import { type Logger, type NewUser, type PeerId, silentLogger } from '@pinset/interface'
import { type InitMode, initPeer } from '@pinset/peer'
import type { Feature } from '@pinset/sharing'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'

import { InProcessPeer, type Settings, type UserName } from './in-process-peer.ts'
import { until } from './until.ts'

const USERS: readonly (Omit<NewUser, 'expireAtMs'> & { readonly name: UserName })[] = [
  { name: 'alice', scope: 'pin' },
  { name: 'bob', scope: 'pin' },
  { name: 'ci', scope: 'add', owner: 'alice' },
  { name: 'reader', scope: 'read' },
  { name: 'root', scope: 'admin' },
]

export const LOOPBACK_SETTINGS: Settings = {
  'cluster.listen': ['/ip4/127.0.0.1/tcp/0'],
  'cluster.mdns': false,
  'api.listen': '127.0.0.1:0',
  'api.ipfsProxy': '127.0.0.1:0',
  'api.pinningService': '127.0.0.1:0',
  'api.gateway': '127.0.0.1:0',
  'api.requireLogin': true,
  'ipfs.listen': ['/ip4/127.0.0.1/tcp/0'],
  'ipfs.routing': [],
}

const INVITATION_MS = 3_600_000

/** A value for `PeerOptions.localToken`, and the headers that send it. */
export const LOCAL_TOKEN = `pinset_${'1'.repeat(64)}`
export const AS_ADMIN = { authorization: `Bearer ${LOCAL_TOKEN}` }

/** No running peer has these ids. */
export const OTHER_PEER_IDS = [
  '12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN' as PeerId,
  '12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo' as PeerId,
] as const

export interface PeerOptions {
  /** Default: `p` and the number of members so far. */
  readonly name?: string
  readonly settings?: Settings
  readonly logger?: Logger
  /** Features besides the built-in ones. They cannot have an extension. */
  readonly extraFeatures?: readonly Feature[]
  /** A member of the cluster to join. Without it, the peer creates a new cluster. */
  readonly joins?: InProcessPeer
  /** The new cluster gets the state of this backup. It has the old users, so pass their `tokens` too. */
  readonly backup?: Uint8Array
  /** The tokens of existing users. With this option, no user is added. */
  readonly tokens?: Partial<InProcessPeer['tokens']>
  /** The token of the administrator of this machine, instead of a random one. */
  readonly localToken?: string
  /** The peer is created again until this accepts its id. */
  readonly acceptsId?: (peerId: PeerId) => boolean
}

export interface InProcessCluster extends AsyncDisposable {
  /** Their names are `p0`, `p1` and so on. */
  readonly peers: readonly [InProcessPeer, ...InProcessPeer[]]
  readonly stop: () => Promise<void>
}

/** Starts a peer with all its APIs, and with a user for each scope. */
export async function startPeer(options: PeerOptions = {}): Promise<InProcessPeer> {
  const { logger = silentLogger, joins, tokens = joins?.tokens } = options
  const peer = new InProcessPeer(await mkdtemp(join(tmpdir(), 'pinset-')), logger, options.extraFeatures)

  try {
    await createDirectory(peer, options)
    await peer.start()
    Object.assign(peer.tokens, tokens ?? (await addUsers(peer)))
    return peer
  } catch (error) {
    await peer.stop()
    throw error
  }
}

/**
 * Resolves when each peer reaches all others.
 *
 * @param wanted - the number of peers, or further settings for each peer.
 */
export async function startCluster(
  wanted: number | readonly Settings[],
  shared: Omit<PeerOptions, 'joins'> = {},
): Promise<InProcessCluster> {
  const [size, own] = typeof wanted === 'number' ? [wanted, []] : [wanted.length, wanted]
  const optionsOf = (at: number): PeerOptions => ({ ...shared, settings: { ...shared.settings, ...own[at] } })

  await using stack = new AsyncDisposableStack()
  const peers: [InProcessPeer, ...InProcessPeer[]] = [stack.use(await startPeer(optionsOf(0)))]
  while (peers.length < size) {
    peers.push(stack.use(await startPeer({ ...optionsOf(peers.length), joins: peers[0] })))
  }

  for (const { cluster } of peers) {
    await until(() => {
      const { members } = cluster.clusterStatus()
      return members.length === size && members.every(({ suffrage, wanted }) => suffrage === wanted)
    })
    await until(async () => (await Array.fromAsync(cluster.peers())).every(({ ipfs }) => ipfs !== null))
  }

  const owned = stack.move()
  const stop = (): Promise<void> => owned.disposeAsync()
  return { peers, stop, [Symbol.asyncDispose]: stop }
}

async function createDirectory({ directory, configure }: InProcessPeer, options: PeerOptions): Promise<void> {
  const { settings, joins, localToken, acceptsId = () => true } = options
  const name = options.name ?? `p${joins?.cluster.clusterStatus().members.length ?? 0}`
  const mode = await chooseMode(name, options)

  do {
    await rm(directory, { recursive: true, force: true })
    await configure({ name, ...LOOPBACK_SETTINGS, ...settings })
  } while (!acceptsId((await initPeer({ directory, mode })).peerId))

  if (localToken !== undefined) await writeFile(join(directory, 'local.token'), localToken, { mode: 0o600 })
}

async function chooseMode(name: string, { joins, backup }: PeerOptions): Promise<InitMode> {
  if (joins === undefined) return { kind: 'found', ...(backup && { backup: Readable.from([backup]) }) }

  const invitation = { name, expireAtMs: Date.now() + INVITATION_MS, mayBeAway: false }
  const { token } = await joins.cluster.invitations.create(invitation)
  return { kind: 'join', token }
}

async function addUsers({ cluster }: InProcessPeer): Promise<Partial<InProcessPeer['tokens']>> {
  const tokens: Partial<InProcessPeer['tokens']> = {}
  for (const user of USERS) {
    tokens[user.name] = (await cluster.users.add({ ...user, expireAtMs: null })).token
  }
  return tokens
}
