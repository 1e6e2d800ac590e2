/**
 * What a cluster costs while nobody uses it. It has one small file.
 *
 * ```
 * npm run bench -- idle
 * npm run bench -- idle --peers 12 --baseline main     beside an older commit or a built checkout, at the same time
 * ```
 *
 * Each peer has its own network namespace. The figures are sums over all peers and their IPFS nodes. Needs Linux and
 * root.
 */
import { readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { MachineCluster } from '../test/end-to-end/machines/machines.ts'
import { ipfsNodeOf, PINSET, type SpawnedPeer } from '../test/support/processes/spawned-cluster.ts'
import { findBaseline } from './support/baseline.ts'
import { count } from './support/comparison.ts'
import { say, withCleanUp } from './support/script.ts'
import { cpuSecondsOfProcess, writtenBytesOf } from './support/usage.ts'

const { values } = parseArgs({
  options: {
    peers: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '150' },
    baseline: { type: 'string' },
  },
})
const size = count('--peers', values.peers, 20)
const seconds = count('--seconds', values.seconds, 3600)
const programs = { 'this checkout': PINSET, ...(values.baseline && { baseline: findBaseline(values.baseline) }) }

await withCleanUp(async (stack) => {
  const clusters = new Map<string, MachineCluster>()
  for (const [name, program] of Object.entries(programs)) {
    const cluster = stack.use(new MachineCluster())
    cluster.program = program
    for (let n = 0; n < size; n += 1) await cluster.add()

    await cluster.peer(1).must('add', '--wait', import.meta.filename)
    clusters.set(name, cluster)
  }

  // The work that follows the start must be over.
  await delay(seconds * 1000)
  await Promise.all([...clusters].map(([name, { peers }]) => measure(name, peers)))
})

async function measure(name: string, peers: readonly SpawnedPeer[]): Promise<void> {
  const pids = peers.flatMap((peer) => [peer.runFile.pid, ipfsNodeOf(peer)])
  const read = () => ({
    cpuSeconds: pids.reduce((sum, pid) => sum + cpuSecondsOfProcess(pid), 0),
    packets: peers.reduce((sum, peer) => sum + countSentPackets(peer), 0),
    writtenBytes: writtenBytesOf(pids),
  })

  const before = read()
  await delay(seconds * 1000)
  const after = read()

  const cores = ((after.cpuSeconds - before.cpuSeconds) / seconds).toFixed(4)
  const packets = ((after.packets - before.packets) / seconds).toFixed(0)
  say(`${name}: ${cores} cores, ${packets} packets/s, ${after.writtenBytes - before.writtenBytes} bytes written`)
}

/** To other machines. See proc_net(5). */
function countSentPackets({ runFile }: SpawnedPeer): number {
  const lines = readFileSync(`/proc/${runFile.pid}/net/dev`, 'utf8').trim().split('\n').slice(2)
  const interfaces = lines.map((line) => line.trim().split(/[:\s]+/u)).filter(([name]) => name !== 'lo')
  return interfaces.reduce((sum, fields) => sum + Number(fields[10]), 0)
}
