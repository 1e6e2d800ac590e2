/** A valid request for any declared endpoint, made from its declaration. */
import { type RouteDefinition, bodySchema, type JsonSchema, parameterSchema, signedPath } from '@pinset/endpoints'
import { DEFAULT_PIN_OPTIONS, IpfsError, type PeerId } from '@pinset/interface'
import { requestIdOf, take } from '@pinset/model'
import { Readable } from 'node:stream'

import {
  AS_ADMIN,
  cidOf,
  cidText,
  type InProcessPeer,
  multipart,
  OTHER_PEER_IDS,
  type RawRequest,
} from '../../../test/support/peers/index.ts'

/** The content of the only file. */
const CONTENT = 'A'

/** The newer of two versions. */
const SAMPLE = {
  ...DEFAULT_PIN_OPTIONS,
  owner: '',
  name: 'site',
  createdMs: Date.UTC(2025, 0),
  visibility: 'private',
} as const
const REMOVED = { ...SAMPLE, cid: await cidOf('C'), name: 'removed' }

export interface SampleRequest extends RawRequest {
  readonly path: string
}

/** What the samples need to know about their peer. */
export interface SampleTarget {
  readonly peerId: PeerId
  /** The token that signs links. */
  readonly token: string
  readonly removedId?: string | undefined
}

/**
 * Samples name other machines, and remove the only member. After this call, the peer contacts nobody, and keeps its
 * members.
 */
export function isolate({ cluster, node, peerId }: InProcessPeer): void {
  cluster.addPeer = () => cluster.id()
  cluster.identify = async () => ({ peerId, name: 'p0', clusterId: null })
  cluster.rmPeer = () => Readable.from([])
  cluster.transferLeadership = async () => peerId
  cluster.content.resolve = () => cidOf(CONTENT)
  node.pins.askOrigins = async (pins) => pins.map(() => false)
  // No pin becomes complete, so the peer removes no old version by itself.
  node.pins.addPresent = async (pins) => pins.map(() => undefined)
  node.pins.addMany = async (pins) => pins.map(() => new IpfsError('this peer fetches nothing'))
  // A refused search would make the pin of an upload private, some time after its request.
  node.access.requestSearch = async () => {}
}

/** Prepares an empty cluster so that `sampleRequest` succeeds. */
export async function prepareForSamples({ cluster, peerId }: InProcessPeer): Promise<SampleTarget> {
  const [cid, older] = [await cidOf(CONTENT), await cidOf('B')]
  const [isStored] = await cluster.content.has([cid])
  if (!isStored) {
    const files = [CONTENT, 'B', 'C'].map((content) => ({ path: content, content }))
    await Array.fromAsync(cluster.createImportStream(files, { cidVersion: 1 }))
  }

  const [{ token }] = await Promise.all([
    cluster.users.add({ name: 'alice', scope: 'read', expireAtMs: null }),
    cluster.invitations.create({ name: 'alice', expireAtMs: Date.now() + 600_000, mayBeAway: false }),
    cluster.pin({ ...SAMPLE, cid }),
    cluster.pin({ ...SAMPLE, cid: older, createdMs: SAMPLE.createdMs - 1 }),
    cluster.pin(REMOVED).then(() => cluster.unpin(REMOVED.cid)),
  ])
  const [removed] = await Array.fromAsync(take(cluster.removed({ owner: '', name: REMOVED.name }), 1))
  return { peerId, token, removedId: removed?.id }
}

/** @param isFull - with a value for every option. */
export async function sampleRequest(
  target: SampleTarget,
  endpoint: RouteDefinition,
  isFull = false,
): Promise<SampleRequest> {
  const cid = await cidText(CONTENT)
  const name = NAMES[endpoint.path] ?? 'alice'
  const id = requestIdOf({ ...SAMPLE, cid: await cidOf(CONTENT) })
  const link = { requestId: id, path: '', expireAtMs: Date.now() + 60_000 }
  const [, , signature = ''] = signedPath(target.token, link, cid).split('/')
  const values: Readonly<Record<string, string>> = {
    cid,
    peer: target.peerId,
    name,
    id: endpoint.path.startsWith('/removed/') ? (target.removedId ?? id) : id,
    signature,
    '*': cid,
  }
  const path = endpoint.path.replaceAll(/:([a-z]+)|\*/gu, (_part, name?: string) => values[name ?? '*'] ?? '')
  const query = new URLSearchParams()
  for (const [name, option] of Object.entries(endpoint.query)) {
    if (isFull || NEEDED.has(name) || (['name', 'to'].includes(name) && path.startsWith('/names/'))) {
      query.set(name.replace('*', 'a'), OPTIONS[name] ?? String(valueOf(parameterSchema(option))))
    }
  }
  const body = bodyOf(endpoint, cid)
  const headers = { ...body.headers, ...(endpoint.scope === 'admin' && AS_ADMIN) }
  return { ...body, headers, method: endpoint.method, path: query.size === 0 ? path : `${path}?${query.toString()}` }
}

/** What `:name` means in some paths. Elsewhere it is the name of a user. */
const NAMES: Readonly<Record<string, string>> = { '/monitor/metrics/:name': 'ping' }
/** Options without which an endpoint does nothing. */
const NEEDED = new Set(['min', 'max', 'address', 'visibility'])
/** Options whose declaration does not say enough. */
const OPTIONS: Readonly<Record<string, string>> = {
  chunker: 'size-1024',
  visibility: 'public',
  min: '1',
  max: '1',
  name: SAMPLE.name,
  owner: 'local',
}
/** The same for the fields of a body. */
const FIELDS: Readonly<Record<string, unknown>> = {
  name: 'bob',
  owner: 'bob',
  rules: [`/ipfs/${await cidText('denied')}`],
}

function bodyOf(endpoint: RouteDefinition, cid: string): RawRequest {
  const { body, path } = endpoint
  if (body === null) return {}
  if (body === 'upload') return path === '/add' ? multipart([{ path: 'a', content: CONTENT }]) : { body: cid }
  const schema = bodySchema(body)
  const value = valueOf(schema.$defs?.[schema.$ref?.split('/').at(-1) ?? ''] ?? schema)
  return { headers: { 'content-type': 'application/json' }, body: JSON.stringify(value) }
}

/** A valid value. */
function valueOf(schema: JsonSchema): unknown {
  const {
    type,
    examples,
    enum: words,
    minimum = 0,
    format,
    items,
    properties,
  } = schema as {
    readonly type?: string | string[]
    readonly examples?: readonly unknown[]
    readonly enum?: readonly unknown[]
    readonly minimum?: number
    readonly format?: string
    readonly items?: JsonSchema
    readonly properties?: Readonly<Record<string, JsonSchema>>
  }
  if (Array.isArray(type)) return valueOf({ ...schema, type: type[0] } as JsonSchema)
  if (words !== undefined) return words[0]
  if (examples !== undefined) return examples[0]
  if (type === 'integer') return Math.max(minimum, 0)
  if (type === 'boolean') return false
  if (type === 'array') return items === undefined ? [] : [valueOf(items)]
  if (type === 'object') {
    return Object.fromEntries(
      Object.entries(properties ?? {}).map(([name, each]) => [name, FIELDS[name] ?? valueOf(each)]),
    )
  }
  return format === 'date-time' ? '2040-01-01T00:00:00Z' : `/ip4/127.0.0.1/tcp/1/p2p/${OTHER_PEER_IDS[0]}`
}
