/**
 * One cluster for all tests of a file. After each test, its pins, users and invitations are removed.
 *
 * Blocks stay, and the IPFS nodes remember which were private. So a test that needs unknown content takes a new text.
 */
import { createClient, type PinsetClient } from '@pinset/client'
import {
  type Cluster,
  type ClusterEvent,
  type ClusterStatus,
  DEFAULT_PIN_OPTIONS,
  IpfsError,
  type NewUser,
  type PeerId,
  type PinInfo,
  type PinRecord,
  type PinRequest,
  type PinStatus,
  silentLogger,
} from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { Readable } from 'node:stream'
import { afterAll, afterEach, beforeEach, onTestFinished } from 'vitest'

import { type Api, type ApiInit, createApi } from '../../../packages/api/src/index.ts'
import type { Block } from '../../../packages/dag/src/index.ts'
import { CopyStore } from '../../../packages/tracker/src/store/copy-store.ts'
import { postponed } from '../../../packages/tracker/src/workers/jobs.ts'
import { cidOf, type Files, folderToCar } from './content.ts'
import { type RawResponse, send } from './http.ts'
import type { InProcessPeer, Settings } from './in-process-peer.ts'
import { hang, override } from './overrides.ts'
import { clearCluster, readPinset, trackViews } from './pinset.ts'
import { AS_ADMIN, LOCAL_TOKEN, startPeer } from './start.ts'
import { until } from './until.ts'

/** Divides the peer ids into three ranges of about the same size. */
const ID_LIMITS = ['12D3KooWF', '12D3KooWM']
const DAY_MS = 86_400_000
const FINAL_STATUSES = new Set<PinStatus>(['pinned', 'remote', 'pin_error', 'cluster_error'])

export interface ExtraApi extends AsyncDisposable {
  readonly api: Api
  readonly url: string
}

/**
 * Call this at the top of a test file. Programs on this machine need no token, as after `pinset init`.
 *
 * The peers are `p0`, `p1` and `p2`, also in the order of their ids. Only `p0` votes, so it always leads.
 */
export async function shareCluster(size: 1 | 3 = 1, settings: Settings = {}): Promise<SharedCluster> {
  const stack = new AsyncDisposableStack()
  afterAll(() => stack.disposeAsync())
  const optionsAt = (place: number) => ({
    settings: { 'api.requireLogin': false, ...settings },
    tokens: {},
    localToken: LOCAL_TOKEN,
    acceptsId: (id: PeerId) => size === 1 || ID_LIMITS.filter((limit) => id > limit).length === place,
  })

  const first = stack.use(await startPeer(optionsAt(0)))
  const peers: [InProcessPeer, ...InProcessPeer[]] = [first]
  while (peers.length < size) {
    const peer = stack.use(await startPeer({ ...optionsAt(peers.length), joins: first }))
    await first.cluster.changeMember(peer.peerId, { vote: 'off' })
    peers.push(peer)
  }

  const shared = new SharedCluster(peers)
  await shared.turnAllOn()
  beforeEach(() => shared.turnAllOn())
  afterEach(() => shared.clear())
  return shared
}

/** Requests go to the first peer. The functions are bound, so a test can pass them on. */
export class SharedCluster {
  readonly peers: readonly [InProcessPeer, ...InProcessPeer[]]
  /** A cluster of one peer has only the first id. */
  readonly peerIds: readonly [PeerId, PeerId, PeerId]
  readonly cluster: Cluster
  readonly url: string
  /** A client of the administrator. */
  readonly client: PinsetClient
  /** The methods of the cluster, without the overrides of a test. */
  readonly #real: Cluster
  readonly #tokens = new Map<string, string>()
  readonly #openViews: Set<object>
  readonly #turnedOff: InProcessPeer[] = []

  constructor(peers: readonly [InProcessPeer, ...InProcessPeer[]]) {
    this.peers = peers
    this.peerIds = peers.map(({ peerId }) => peerId) as [PeerId, PeerId, PeerId]
    this.cluster = peers[0].cluster
    this.url = peers[0].urls.api
    this.client = createClient({ url: `${this.url}/`, token: LOCAL_TOKEN })

    const { users, invitations } = this.cluster
    const realUsers = { list: users.list.bind(users), remove: users.remove.bind(users) } as Cluster['users']
    this.#real = { ...this.cluster, users: realUsers, invitations: { ...invitations } }
    this.#openViews = trackViews(this.cluster)
  }

  // Requests

  readonly get = (path: string): Promise<RawResponse> => send(`${this.url}${path}`, { headers: AS_ADMIN })

  readonly post = (path: string, headers: Record<string, string> = {}): Promise<RawResponse> =>
    send(`${this.url}${path}`, { method: 'POST', headers: { ...AS_ADMIN, ...headers } })

  readonly remove = (path: string): Promise<RawResponse> =>
    send(`${this.url}${path}`, { method: 'DELETE', headers: AS_ADMIN })

  /** Starts another REST API of the first peer, with its own limits. It lacks the routes of the features. */
  readonly startApi = async (init: ApiInit = {}): Promise<ExtraApi> => {
    const api = createApi({ cluster: this.cluster, logger: silentLogger }, { port: 0, stopGraceMs: 50, ...init })
    const { url } = await api.start()
    return { api, url, [Symbol.asyncDispose]: () => api.stop() }
  }

  // Users

  /** @returns the token. */
  readonly addUser = async (name: string, scope: NewUser['scope'], more: Partial<NewUser> = {}): Promise<string> => {
    const { token } = await this.cluster.users.add({ name, scope, expireAtMs: null, ...more })
    this.#tokens.set(name, token)
    return token
  }

  readonly tokenOf = (name: string): string => {
    const token = this.#tokens.get(name)
    if (token === undefined) throw new Error(`this test has not added the user ${name}`)
    return token
  }

  // Pins

  /** See `readPinset`. */
  readonly records = (): Promise<Map<string, PinRecord>> => readPinset(this.#real)

  readonly revision = (): number => this.#real.clusterStatus().appliedIndex

  /** How many views of the pinset are not closed yet. */
  readonly openViews = (): number => this.#openViews.size

  /** Pins the CID of each text. This is much faster than single pins. */
  readonly pinAll = async (texts: readonly string[], optionsAt: (at: number) => Partial<PinRequest> = () => ({})) => {
    const cids = await Promise.all(texts.map(cidOf))
    const requests = cids.map((cid, at) => ({ ...DEFAULT_PIN_OPTIONS, ...optionsAt(at), cid }))
    await Array.fromAsync(this.#real.pinMany(Readable.from(requests)))
  }

  /** Waits until each pin is complete or has failed, the sizes are known, and removed pins have left the peers. */
  readonly untilSettled = (): Promise<void> =>
    until(async () => {
      const infos = await Array.fromAsync(this.#real.statusAll())
      return infos.every(({ peers, bytes }) =>
        peers.every(({ status }) => FINAL_STATUSES.has(status) && (status !== 'pinned' || bytes !== undefined)),
      )
    })

  // Content

  /** Stores blocks on the first peer, without a pin. They are private, like those of an upload. */
  readonly storeBlocks = (blocks: readonly Block[]): Promise<void> => storeOn(this.peers[0], blocks)

  /** As `storeBlocks`, for a file of one block. */
  readonly storeText = async (text: string): Promise<CID> => {
    const cid = await cidOf(text)
    await this.storeBlocks([{ cid, bytes: Buffer.from(text) }])
    return cid
  }

  /**
   * As `storeBlocks`, for a folder.
   *
   * @returns its CID.
   */
  readonly storeFolder = async (files: Files): Promise<string> => {
    const { cid, blocks } = await folderToCar(files)
    await this.storeBlocks(blocks)
    return cid
  }

  /** A peer gets the block with this text when it fetches its CID, as if an outsider had sent it. */
  readonly offer = async (text: string): Promise<CID> => {
    const cid = await cidOf(text)
    for (const peer of this.#running) {
      override(peer.node.pins, 'addMany', (addMany) => async (pins, options) => {
        if (pins.some((pin) => pin.cid.equals(cid))) await storeOn(peer, [{ cid, bytes: Buffer.from(text) }])
        return await addMany(pins, options)
      })
    }
    return cid
  }

  // Faults. Each lasts until the end of the test.

  /** No pin becomes complete, and no origin is asked. So a replaced version waits for its removal. */
  readonly stallPins = (): void => {
    for (const { node } of this.#running) {
      override(node.pins, 'addPresent', () => async (pins) => pins.map(() => undefined))
      override(node.pins, 'askOrigins', () => async (pins) => pins.map(() => false))
      hang(node.pins, 'addMany')
    }
  }

  /**
   * Each IPFS node fails to fetch this CID, with the message "no space left".
   *
   * @returns a function that ends the fault.
   */
  readonly failToFetch = (cid: CID | string): (() => void) => {
    let hasEnded = false
    for (const { node } of this.#running) {
      override(node.pins, 'addMany', (addMany) => async (pins, options) => {
        const isFailing = !hasEnded && pins.some((pin) => pin.cid.equals(CID.parse(cid.toString())))
        return isFailing ? pins.map(() => new IpfsError('no space left')) : await addMany(pins, options)
      })
    }

    return () => {
      hasEnded = true
    }
  }

  /** Adds a pin that has failed on all running peers. Its next attempt succeeds, but no peer begins it unasked. */
  readonly addFailedPin = async (text: string): Promise<CID> => {
    const cid = await this.offer(text)
    const endFault = this.failToFetch(cid)
    postponeRetries(cid)

    await this.pinAll([text])
    await until(async () => {
      const { peers } = await this.#real.status(cid)
      return peers.filter(({ status }) => status === 'pin_error').length === this.#running.length
    })

    endFault()
    return cid
  }

  /** Each call of `status` shows the next of these steps for all peers that respond. The last step stays. */
  readonly showStatuses = (...steps: Partial<PinInfo>[]): void => {
    override(this.cluster, 'status', () => async (cid, options) => {
      const info = await this.#real.status(cid, options)
      const step = steps.length > 1 ? steps.shift() : steps[0]
      const show = (peer: PinInfo): PinInfo =>
        peer.status === 'cluster_error' ? peer : { ...peer, error: '', ...step }
      return { ...info, peers: info.peers.map(show) }
    })
  }

  /**
   * Each call of `peers` shows that `p0` still fetches the next of these numbers of pins, with 1.2 MB of each. The last
   * number stays. All other pins look complete.
   */
  readonly showFetching = (...steps: number[]): void => {
    const { records } = this
    override(this.cluster, 'peers', (peers) => {
      return async function* (options) {
        const step = (steps.length > 1 ? steps.shift() : steps[0]) ?? 0
        const { size } = await records()
        for await (const peer of peers(options)) {
          const pinning = peer.name === 'p0' ? step : 0
          const pins = { byStatus: { pinned: size - pinning, pinning }, arrivingBytes: pinning * 1_200_000 }
          yield { ...peer, pins: peer.pins && pins }
        }
      }
    })
  }

  /** `clusterStatus` shows these values. They replace those of an earlier call. */
  readonly showClusterStatus = (changes: Partial<ClusterStatus>): void => {
    override(this.cluster, 'clusterStatus', () => () => ({ ...this.#real.clusterStatus(), ...changes }))
  }

  /** `watch` shows only these events, and then waits. */
  readonly showEvents = (events: readonly ClusterEvent[]): void => {
    hang(this.cluster, 'watch')
    override(this.cluster, 'watch', (wait) => {
      return async function* (options) {
        yield* events
        yield* wait(options)
      }
    })
  }

  /** Stops `p1` or `p2`, and waits until `p0` has noticed it. */
  readonly turnOff = async (...places: readonly (1 | 2)[]): Promise<void> => {
    for (const peer of places.flatMap((place) => this.peers[place] ?? [])) {
      this.#turnedOff.push(peer)
      await peer.shutDown()
    }
    await until(() => this.#countReachable() === this.#running.length)
  }

  async turnAllOn(): Promise<void> {
    await Promise.all(this.#turnedOff.splice(0).map((peer) => peer.start()))
    await until(() => this.#countReachable() === this.peers.length)
    await until(async () => (await Array.fromAsync(this.#real.peers())).every(({ ipfs }) => ipfs !== null))
  }

  /** Removes all pins, users and invitations. Also fails if a request has left a view of the pinset open. */
  async clear(): Promise<void> {
    this.#tokens.clear()
    await clearCluster(this.#real)
    await until(() => this.#openViews.size === 0).finally(() => this.#openViews.clear())
  }

  get #running(): readonly InProcessPeer[] {
    return this.peers.filter((peer) => !this.#turnedOff.includes(peer))
  }

  #countReachable(): number {
    return this.#real.clusterStatus().members.filter(({ reachable }) => reachable).length
  }
}

/** For `showClusterStatus`: these members as voters on three machines, of which the first ones can be reached. */
export function asVoters(members: ClusterStatus['members'], reachable: number): ClusterStatus['members'] {
  return members.map((member, at) => ({
    ...member,
    vote: 'auto',
    wanted: 'voter',
    suffrage: 'voter',
    reachable: at < reachable,
    addresses: [`/ip4/10.0.0.${at + 1}/tcp/9096/p2p/${member.peerId}`],
  }))
}

/** After a failure of this CID, the peers pause for a day instead of a second. */
function postponeRetries(cid: CID): void {
  const finish = Reflect.get(CopyStore.prototype, 'finish')
  CopyStore.prototype.finish = async function (tasks, events) {
    const event = events[tasks.findIndex((task) => task.cid.equals(cid))]
    const hasFailed = event !== undefined && 'failure' in event && event.failure !== undefined
    await Promise.all([finish.call(this, tasks, events), hasFailed && this.send([{ cid, event: postponed(DAY_MS) }])])
  }

  onTestFinished(() => {
    CopyStore.prototype.finish = finish
  })
}

async function storeOn({ node }: InProcessPeer, blocks: readonly Block[]): Promise<void> {
  using transfer = node.store.begin()
  for (const { cid, bytes } of blocks) await transfer.put(cid, bytes)
  await transfer.flush()
}
