/**
 * Measures how long a cluster of three peers accepts no writes after its leader was killed: from the `kill -9` to the first acknowledged pin.
 *
 * npm run bench -- failover --kills 5
 */
import { createClient } from '@pinset/client'
import { CID } from 'multiformats/cid'
import { parseArgs } from 'node:util'

import { cidOf, TestCluster, until } from '../test/end-to-end/harness.ts'
import { at } from './support/callers.ts'

const { values } = parseArgs({ options: { kills: { type: 'string', default: '20' } } })
const kills = Number(values.kills)

await using cluster = await TestCluster.of(3)
const outagesMs: number[] = []
for (let kill = 1; kill <= kills; kill += 1) {
  const leader = await cluster.leader()
  const follower = await cluster.follower()
  const client = createClient({ url: follower.runFile.api })
  await client.pin(CID.parse(cidOf(`before kill ${kill}`)))
  await leader.kill()
  const begin = performance.now()
  await until('a pin is acknowledged', async () => {
    await client.pin(CID.parse(cidOf(`after kill ${kill}`)))
    return true
  })
  outagesMs.push(performance.now() - begin)
  await leader.start()
  await cluster.agree()
}
outagesMs.sort((a, b) => a - b)
process.stdout.write(
  `kill -9 of the leader, ${kills} times: no writes for ${at(outagesMs, 0.5).toFixed(0)} ms (median), ` +
    `${outagesMs.at(-1)?.toFixed(0) ?? '-'} ms at most\n`,
)
