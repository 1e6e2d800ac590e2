/** As `library-node.ts`, but with a key-value store as a user would write it. */
import { startReplica, type StateMachine, type Table } from '@pinset/replica'
import { setTimeout as delay } from 'node:timers/promises'

import { serveRuns } from './load-process.ts'
import { cidOfNumber } from './pins.ts'

interface Put {
  readonly key: string
  readonly value: string
}

const values: Table<string> = {
  name: 'values',
  encode: (value) => Buffer.from(value),
  decode: (bytes) => Buffer.from(bytes).toString(),
}

const machine: StateMachine<Put, void> = {
  tables: [values],
  encode: (put) => Buffer.from(JSON.stringify(put)),
  decode: (bytes) => JSON.parse(Buffer.from(bytes).toString()) as Put,
  keys: ({ key }) => [[values, key]],
  apply: ({ key, value }, { rows }) => rows.set(values, key, value),
}

const [directory = '', secret = '', ...addresses] = process.argv.slice(2)
const mode = addresses.length === 0 ? ({ kind: 'found' } as const) : ({ kind: 'join', addresses } as const)
const node = await startReplica({ directory, secret, mode, machine, listen: ['/ip4/127.0.0.1/tcp/0'] })
await node.ready()

serveRuns<Put>(async ({ requests, first }) => {
  while (node.members().filter(({ suffrage }) => suffrage === 'voter').length < 3) await delay(50)

  // As long as the values that etcd gets.
  const value = 'v'.repeat(200)
  return {
    prepared: Array.from({ length: requests }, (_, number) => ({ key: cidOfNumber(first + number).toString(), value })),
    send: (_caller, put, responded) =>
      void node.propose(put).then(
        () => responded(null),
        (error: unknown) => responded(String(error)),
      ),
  }
})
process.send?.(node.addresses[0] ?? '')
