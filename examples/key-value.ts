/**
 * A replicated key-value store. Each process is one node, and takes GET, PUT and DELETE for `/KEY`. `GET /` shows the
 * cluster.
 *
 * ```
 * export SECRET=$(openssl rand -hex 32)
 * PEERS=/ip4/127.0.0.1/tcp/9001,/ip4/127.0.0.1/tcp/9002,/ip4/127.0.0.1/tcp/9003
 * node key-value.ts --name a --http 8001 --listen /ip4/127.0.0.1/tcp/9001 --peers $PEERS &
 * node key-value.ts --name b --http 8002 --listen /ip4/127.0.0.1/tcp/9002 --peers $PEERS &
 * node key-value.ts --name c --http 8003 --listen /ip4/127.0.0.1/tcp/9003 --peers $PEERS &
 * curl -X PUT -d blue localhost:8002/colour && curl localhost:8001/colour
 * ```
 */
import { InvalidRequestError, startReplica, type StateMachine, type Table } from '@pinset/replica'
import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { parseArgs } from 'node:util'

/** Null deletes the key. */
type Command = { readonly key: string; readonly value: string | null }

const values: Table<string> = {
  name: 'values',
  encode: (value) => Buffer.from(value),
  decode: (bytes) => Buffer.from(bytes).toString(),
}

/** The outcome of a command is the former value. */
const machine: StateMachine<Command, string | undefined> = {
  tables: [values],
  encode: (command) => Buffer.from(JSON.stringify(command)),
  decode(bytes) {
    const { key, value } = JSON.parse(Buffer.from(bytes).toString()) as Record<string, unknown>
    if (typeof key !== 'string' || Buffer.byteLength(key) > 1024) throw new Error('a key has at most 1024 bytes')
    if (typeof value !== 'string' && value !== null) throw new Error('a value is a text')
    return { key, value }
  },
  keys: ({ key }) => [[values, key]],
  apply({ key, value }, { rows }) {
    const before = rows.get(values, key)
    rows.set(values, key, value ?? undefined)
    return before
  },
}

const { values: flags } = parseArgs({
  options: {
    name: { type: 'string', default: '' },
    http: { type: 'string', default: '0' },
    listen: { type: 'string', default: '/ip4/127.0.0.1/tcp/0' },
    peers: { type: 'string' },
  },
})
const node = await startReplica({
  name: flags.name,
  directory: `key-value-${flags.name}`,
  listen: [flags.listen],
  secret: process.env['SECRET'] ?? '',
  mode: { kind: 'list', addresses: flags.peers?.split(',') ?? [] },
  machine,
  // The log is very short here, so that a node that was off soon needs a snapshot, too.
  limits: { compactAfterEntries: 100, trailingEntries: 10 },
})
node.events.on('snapshot:install', ({ revision }) => console.log(`got a snapshot of revision ${revision}`))

async function respond(request: IncomingMessage): Promise<readonly [status: number, body: string]> {
  const key = decodeURIComponent(request.url?.slice(1) ?? '')
  if (key === '') return [200, JSON.stringify(node.status())]
  if (request.method === 'PUT' || request.method === 'DELETE') {
    const { outcome } = await node.propose({ key, value: request.method === 'PUT' ? await text(request) : null })
    return [200, outcome ?? '']
  }
  const [value] = (await node.get(values, [key], { consistency: 'linearizable' })).values
  return value === undefined ? [404, 'no such key'] : [200, value]
}

const server = createServer((request, response) => {
  void respond(request)
    .catch(
      (error: unknown) =>
        [error instanceof InvalidRequestError || error instanceof URIError ? 400 : 503, String(error)] as const,
    )
    .then(([status, body]) => response.writeHead(status).end(body))
})
await once(server.listen(Number(flags.http), '127.0.0.1'), 'listening')
console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port} ${node.addresses.join(' ')}`)

await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
server.close()
await node.stop()
