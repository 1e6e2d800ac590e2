/** A cluster of real peers, as its users and outsiders see it over HTTP. */
import { shardsOf } from '@pinset/model'
import { CID } from 'multiformats/cid'
import assert from 'node:assert/strict'

import {
  type ApiName,
  blocksToCar,
  createAgent,
  createKeyHeader,
  type InProcessCluster,
  type InProcessPeer,
  lines,
  type RawRequest,
  type RawResponse,
  type Settings,
  startCluster,
  until,
} from '../../support/peers/index.ts'
import { BYTES, cidOf, CONTENTS, findContent } from './contents.ts'
import { type Content, keyOf, type Pin } from './model.ts'
import type { Choices, User } from './steps.ts'
import { STRANGER } from './stranger.ts'

/** The model does not know the content of the public list, or that of the stranger. */
const OTHER_OWNERS = new Set(['pinset:internal', `follow:${STRANGER}`])

export const SETTINGS = { 'api.maxRequestsPerSecond': 1_000_000, 'backups.keep': 0 }

interface Request extends RawRequest {
  readonly api?: ApiName
  readonly query?: Readonly<Record<string, string | number | boolean | undefined>>
  readonly json?: object
}

/** A line of `GET /requests`. */
interface RequestLine {
  readonly id: string
  readonly owner: string
  readonly name: string
  readonly cid: string
  readonly version: number
  readonly created: string
  readonly visibility?: string
  readonly foreign?: boolean
  readonly replication_factor_max: number
  readonly partial: boolean
  readonly sharded?: boolean
  readonly expire_at: string
  readonly keep: number
  readonly source: string
  readonly successor: string | null
}

export interface Listed extends RequestLine {
  readonly pin: Pin
}

export class RealCluster implements AsyncDisposable {
  peers: readonly InProcessPeer[]
  /** The peer that gets the requests. */
  peer: InProcessPeer
  /** The last result of `list`. */
  listed: readonly Listed[] = []
  /** Each function repeats a write that has succeeded with an `Idempotency-Key`. */
  keyedWrites: (() => Promise<RawResponse>)[] = []
  readonly #cluster: InProcessCluster
  readonly #agent = createAgent()

  private constructor(cluster: InProcessCluster) {
    this.#cluster = cluster
    this.peers = cluster.peers
    this.peer = cluster.peers[0]
  }

  static async start(peers: number | readonly Settings[]): Promise<RealCluster> {
    return new RealCluster(await startCluster(peers, { settings: SETTINGS }))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#agent.destroy()
    await this.#cluster.stop()
  }

  turnTo(number: number): void {
    this.peer = this.peers[number % this.peers.length] ?? this.peer
  }

  /** @param line - a method and a path. */
  ask(user: User, line: string, { query = {}, json, ...request }: Request = {}): Promise<RawResponse> {
    const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== '')
    const search = new URLSearchParams(given.map(([key, value]): [string, string] => [key, String(value)])).toString()
    const body = json && { body: JSON.stringify(json), headers: { 'content-type': 'application/json' } }
    return this.peer.ask(user, search === '' ? line : `${line}?${search}`, { ...request, ...body, agent: this.#agent })
  }

  /** Like `ask`, for a route that takes an `Idempotency-Key`. A third of the steps send none. */
  async write({ user, peer }: Choices, line: string, query: Request['query'] = {}): Promise<RawResponse> {
    if (peer === 0) return await this.ask(user, line, { query })

    const request = { query, headers: createKeyHeader() }
    const send = (): Promise<RawResponse> => this.ask(user, line, request)
    let response = await send()
    // After `TestClock.hurry`, the leader keeps the old time until the other voters have sent theirs again.
    await until(async () => {
      if (!response.text.includes('ahead of the cluster')) return true
      response = await send()
      return false
    })

    if (isSuccess(response)) this.keyedWrites.push(send)
    return response
  }

  /** The lines of a response that must succeed. */
  async read<Line>(user: User, line: string, request?: Request): Promise<Line[]> {
    const response = await this.ask(user, line, request)
    assert(isSuccess(response), `${line} has failed: ${describeResponse(response)}`)
    return lines(response) as Line[]
  }

  addCar(user: User, car: Uint8Array, query: Request['query'] = {}): Promise<RawResponse> {
    return this.ask(user, 'POST /add', { query, body: car, headers: { 'content-type': 'application/vnd.ipld.car' } })
  }

  /** Uploads blocks without a pin. */
  async supply(content: Content): Promise<void> {
    const { cid, blocks } = BYTES[content]
    const response = await this.addCar('root', blocksToCar([cid], blocks), { 'no-pin': true })
    assert(isSuccess(response), `the store refuses content that fits: ${describeResponse(response)}`)
  }

  /** The content that an outsider gets at this address of the public gateway. */
  async visit(path: string, headers: Record<string, string> = {}): Promise<Content | undefined> {
    const response = await this.peer.visit(`${path}?format=raw`, { headers, agent: this.#agent })
    return response.status === 200 ? findContent(String(response.headers['x-ipfs-roots'])) : undefined
  }

  /** The pins that a user sees, except those of the public list and the stranger. */
  async readRequests(user: User): Promise<readonly RequestLine[]> {
    const all = await this.read<RequestLine>(user, 'GET /requests?consistency=linearizable')
    return all.filter(
      ({ owner, cid }) =>
        !(OTHER_OWNERS.has(owner) || isShardOfVolunteer(owner, cid)) || findContent(cid) !== undefined,
    )
  }

  async list(): Promise<readonly Listed[]> {
    this.listed = (await this.readRequests('root')).map((line) => ({ ...line, pin: lineToPin(line) }))
    return this.listed
  }

  lineOf(pin: Pin): Listed {
    return this.listed.find((line) => keyOf(line.pin) === keyOf(pin)) ?? assert.fail('a known pin is not listed')
  }

  /** Those of these contents of which one peer has all blocks. */
  async findStored(contents = CONTENTS, peers = this.peers): Promise<ReadonlySet<Content>> {
    const stored: Content[] = []
    for (const { cluster } of peers) {
      const open = contents.filter((content) => !stored.includes(content))
      if (open.length === 0) break

      const has = await cluster.content.has(open.map((content) => CID.parse(cidOf(content))))
      stored.push(...open.filter((_, at) => has[at]))
    }
    return new Set(stored)
  }

  /** The number of peers that have the rarest block of this content. */
  async countCopies(content: Content): Promise<number> {
    const cids = BYTES[content].blocks.map(({ cid }) => cid)
    const stores = await Promise.all(this.peers.map(({ cluster }) => cluster.content.has(cids, { blocks: true })))
    return Math.min(...cids.map((_, at) => stores.filter((has) => has[at]).length))
  }

  /** A CAR file with the top of this sharded content, which includes the lists of its shards. */
  async exportTop(content: Content): Promise<Uint8Array> {
    const { cluster, urls, tokens } = this.peer
    const [record] = (await cluster.find([CID.parse(cidOf(content))])).records
    const headers = { authorization: `Bearer ${tokens.root}` }
    const response = await fetch(`${urls.api}/ipfs/${String(shardsOf(record?.pin)?.[0])}?format=car`, { headers })
    assert(response.ok, `the top of a pin cannot be read: ${content} gives ${response.status}`)
    return await response.bytes()
  }

  async restart(): Promise<void> {
    this.#agent.destroy()
    await this.peer.restart()
    await this.untilConnected()
  }

  async untilConnected(): Promise<void> {
    for (const { cluster } of this.peers) {
      await until(() => cluster.clusterStatus().quorum.reachable === this.peers.length)
    }
  }

  /** All peers are lost. A new peer starts at the address of the first one. */
  async restore(backup: Uint8Array): Promise<void> {
    this.#agent.destroy()
    const [first, ...others] = this.#cluster.peers
    await Promise.all(others.map((peer) => peer.stop()))
    await first.restore(backup)

    this.peers = [first]
    this.peer = first
    // The backup may be older than these writes and their keys.
    this.keyedWrites = []
  }
}

export function isSuccess({ status, trailers }: RawResponse): boolean {
  return status < 300 && !trailers['x-stream-error']
}

export function describeResponse({ status, text, trailers }: RawResponse): string {
  return `${status} ${trailers['x-stream-error'] || text.trim().slice(0, 400)}`
}

/** A shard is a block of dag-cbor. */
function isShardOfVolunteer(owner: string, cid: string): boolean {
  return owner === 'follow:volunteer' && cid.startsWith('bafyrei')
}

function lineToPin(line: RequestLine): Pin {
  const name = `${line.owner || 'local'}/${line.name}` as const
  const content = findContent(line.cid) ?? assert.fail(`a pin has content that nobody gave: ${line.cid} as ${name}`)
  const isPublic = (line.visibility === 'public' || line.foreign === true) && content !== 'absent'
  const expiresMs = Date.parse(line.expire_at)

  return {
    name,
    content,
    createdMs: Date.parse(line.created),
    visibility: isPublic ? 'public' : 'private',
    copies: line.replication_factor_max,
    isPartial: line.partial,
    isSharded: line.sharded === true,
    expiresMs: expiresMs > 0 ? expiresMs : Infinity,
  }
}
