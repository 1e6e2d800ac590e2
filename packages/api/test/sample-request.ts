/** A valid request for any declared endpoint, made from its declaration. */
import { type RouteDefinition, bodySchema, type JsonSchema, parameterSchema, signedPath } from '@pinset/endpoints'
import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import { requestIdOf } from '@pinset/model'

import { cidOf, cidText, multipart, type RawRequest } from '../../../test/peers/index.ts'
import { AS_ADMIN } from './api-fixture.ts'
import { type FakeCluster, PEERS } from './fake-cluster.ts'

/** The content of the only file. */
const CONTENT = 'A'

/** The newer of two versions. */
const SAMPLE = { ...DEFAULT_PIN_OPTIONS, owner: '', name: 'site', createdMs: Date.UTC(2025, 0) }

export interface SampleRequest extends RawRequest {
  readonly path: string
}

/** Prepares the cluster so that `sampleRequest` succeeds. */
export async function prepareForSamples(cluster: FakeCluster): Promise<void> {
  const content = Buffer.from(CONTENT)
  for await (const { cid } of cluster.createImportStream([{ path: 'a', content }])) {
    cluster.paths.set(`/ipns/${cid.toString()}`, cid)
    await cluster.pin({ ...SAMPLE, cid })
    await cluster.pin({ ...SAMPLE, cid: await cidOf('B'), createdMs: SAMPLE.createdMs - 1 })
  }
  await cluster.users.add({ name: 'alice', scope: 'read', expireAtMs: null })
  await cluster.invitations.create({ name: 'alice', expireAtMs: Date.now() + 60_000, mayBeAway: false })
  cluster.calls.length = 0
}

/** @param isFull - with a value for every option. */
export async function sampleRequest(endpoint: RouteDefinition, isFull = false): Promise<SampleRequest> {
  const cid = await cidText(CONTENT)
  const name = NAMES[endpoint.path] ?? 'alice'
  const id = requestIdOf({ ...SAMPLE, cid: await cidOf(CONTENT) })
  const link = { requestId: id, path: '', expireAtMs: Date.now() + 60_000 }
  const [, , signature = ''] = signedPath('token-of-alice', link, cid).split('/')
  const values: Readonly<Record<string, string>> = {
    cid,
    peer: PEERS[1],
    name,
    id,
    signature,
    '*': cid,
  }
  const path = endpoint.path.replaceAll(/:([a-z]+)|\*/gu, (_part, name?: string) => values[name ?? '*'] ?? '')
  const query = new URLSearchParams()
  for (const [name, option] of Object.entries(endpoint.query)) {
    if (isFull || NEEDED.has(name) || (name === 'name' && path.startsWith('/names/'))) {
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
const OPTIONS: Readonly<Record<string, string>> = { chunker: 'size-1024', name: SAMPLE.name, owner: 'local' }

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
    return Object.fromEntries(Object.entries(properties ?? {}).map(([name, each]) => [name, valueOf(each)]))
  }
  return format === 'date-time' ? '2040-01-01T00:00:00Z' : `/ip4/10.0.0.9/tcp/9096/p2p/${PEERS[1]}`
}
