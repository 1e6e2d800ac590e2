/**
 * How long `pinset state import` and `state export` need for a million pins in a cluster of three peers, and what that costs the command and each
 * peer. The pins are of content that nobody has.
 *
 *     npm run bench -- import
 *     npm run bench -- import --pins 100000
 *     npm run bench -- import --profiles DIRECTORY     CPU profiles of all processes
 *
 * It needs Linux, and ends after 10 minutes at the latest. The peers, their IPFS nodes and the command share the cores of this machine.
 */
import { join } from 'node:path'
import { parseArgs } from 'node:util'

import { PINSET } from '../test/end-to-end/harness.ts'
import { writeList } from './support/pin-list.ts'
import { cidOfNumber } from './support/pins.ts'
import { runCommand } from './support/usage.ts'
import { say, WatchedCluster } from './support/watched-cluster.ts'

const { values } = parseArgs({
  options: { pins: { type: 'string', default: '1000000' }, profiles: { type: 'string' } },
})
const pins = Number(values.pins)

await WatchedCluster.run({ maxSeconds: 600, profiles: values.profiles }, async (cluster, [first]) => {
  const list = join(cluster.directory, 'pins.ndjson')
  const other = join(cluster.directory, 'other.ndjson')
  await writeList(list, pins)
  await writeList(other, pins, cidOfNumber, Math.ceil(pins / 10))
  const run = async (...args: readonly string[]): Promise<void> => {
    const peer = { program: PINSET, directory: first.directory }
    const used = await runCommand(peer, args, { profiles: values.profiles, signal: cluster.signal })
    say(`\npinset ${args.filter((word) => !word.includes('/')).join(' ')}: ${used.text}\n  ${used.lastNote}\n`)
    const { commitIndex } = await first.client.cluster({ signal: cluster.signal })
    for (const peer of cluster.peers) await cluster.hasApplied(peer, commitIndex)
    await cluster.print()
  }
  await run('state', 'import', list)
  await run('state', 'import', list)
  await run('state', 'export', '--pins-only', join(cluster.directory, 'export.ndjson'))
  await run('state', 'import', '--replace', '--dry-run', other)
  await run('state', 'import', '--replace', '--yes', other)
  await run('status', '--filter', 'pinned')
})
