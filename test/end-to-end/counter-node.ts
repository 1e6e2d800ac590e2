/** A program with its own state machine. `POST /` adds to a counter, `GET /` reads it, and `/status` shows the node. */
import { startReplica, type StateMachine, type Table } from '@pinset/replica'
import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'

/** `step` is what `apply` adds: a number, or `random`. */
const [directory = '', step, ...addresses] = process.argv.slice(2)

const counters: Table<number> = {
  name: 'counters',
  encode: (count) => Buffer.from(String(count)),
  decode: (bytes) => Number(Buffer.from(bytes).toString()),
}

const machine: StateMachine<string, void> = {
  unchecked: true, // Only the comparison of the states may find the random numbers.
  tables: [counters],
  encode: (key) => Buffer.from(key),
  decode: (bytes) => Buffer.from(bytes).toString(),
  apply(key, { rows }) {
    rows.set(counters, key, (rows.get(counters, key) ?? 0) + (step === 'random' ? Math.random() : Number(step)))
  },
}

const node = await startReplica({
  directory,
  machine,
  listen: ['/ip4/127.0.0.1/tcp/0'],
  secret: '5e'.repeat(32),
  mode: addresses.length === 0 ? { kind: 'found' } : { kind: 'join', addresses },
})
await node.ready()

async function respond({ method, url }: IncomingMessage): Promise<unknown> {
  if (url === '/status') return node.status()
  if (method === 'POST') return await node.propose('count')
  return (await node.get(counters, ['count'], { consistency: 'linearizable' })).values[0]
}

const server = createServer((request, response) => {
  void respond(request)
    .catch(String)
    .then((body) => response.end(JSON.stringify(body)))
})
await once(server.listen(0, '127.0.0.1'), 'listening')
process.send?.({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, addresses: node.addresses })

await once(process, 'SIGTERM')
await node.stop()
process.exit()
