/**
 * The CPU time of a short command, beside that of Node.js with an empty program. Each program asks its own peer. They
 * take turns, so noise hits all alike.
 *
 * ```
 * npm run bench -- command
 * npm run bench -- command --baseline main --runs 100 -- pin ls
 * ```
 *
 * Needs Linux.
 */
import { execFileSync } from 'node:child_process'
import { parseArgs } from 'node:util'

import { PINSET, SpawnedCluster } from '../test/support/processes/spawned-cluster.ts'
import { findBaseline } from './support/baseline.ts'
import { printTable } from './support/script.ts'
import { cpuSecondsOfProcess } from './support/usage.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { baseline: { type: 'string', multiple: true, default: [] }, runs: { type: 'string', default: '40' } },
})
const runs = Number(values.runs)
const words = positionals.length > 0 ? positionals : ['id']
const programs = new Map(values.baseline.map((name) => [name, findBaseline(name)])).set('now', PINSET)

await using stack = new AsyncDisposableStack()
const rows = [{ title: 'Node.js alone', args: ['--eval', ''], cpuSeconds: 0 }]
for (const [title, program] of programs) {
  const cluster = stack.use(new SpawnedCluster())
  cluster.program = program
  rows.push({ title, args: [program, ...words, '--data', (await cluster.add()).directory], cpuSeconds: 0 })
}
// Round 0 fills the caches.
for (let round = 0; round <= runs; round++) {
  for (const row of rows) {
    const before = cpuSecondsOfProcess(process.pid, 'children')
    // Variables such as NODE_EXTRA_CA_CERTS slow down each start of Node.js.
    execFileSync(process.execPath, row.args, { env: {} })
    if (round > 0) row.cpuSeconds += cpuSecondsOfProcess(process.pid, 'children') - before
  }
}
printTable([
  [`pinset ${words.join(' ')}`, 'CPU ms'],
  ...rows.map(({ title, cpuSeconds }) => [title, ((1000 * cpuSeconds) / runs).toFixed(0)]),
])
