/**
 * Adds, moves and removes folders on five real peers that keep two copies, while disks rot, are wiped or fill up, and
 * peers and IPFS nodes are killed. No file may be lost, and no peer may report a bad copy after a scrub. The same seed
 * gives the same files and faults. With an even seed, the disks are small and unequal, and a folder needs shards.
 * With every third seed, one peer uses a Kubo, whose owner also pins, unpins and collects. Needs Linux.
 *
 * npm run campaign -- content --seed 1 --seeds 20
 * npm run campaign -- content --seed 7 --rounds 1 --no-scrub  must fail
 */

import { parseOptions } from '../../../scripts/usage.ts'
import { runContentCampaign } from '../processes/content-campaign.ts'

const { values } = parseOptions(import.meta.filename, {
  allowNegative: true,
  options: {
    seed: { type: 'string', default: String(Date.now() % 100_000) },
    seeds: { type: 'string', default: '1' },
    rounds: { type: 'string', default: '4' },
    scrub: { type: 'boolean', default: true },
  },
})
const [first, seeds, rounds] = [values.seed, values.seeds, values.rounds].map(Number) as [number, number, number]
if (![first, seeds, rounds].every(Number.isSafeInteger) || seeds < 1 || rounds < 1) {
  process.stderr.write('campaign: --seed, --seeds and --rounds are whole numbers, such as --seed 1 --seeds 20\n')
  process.exit(2)
}

const interruption = new AbortController()
const { signal } = interruption
process.once('SIGINT', () => interruption.abort()).once('SIGTERM', () => interruption.abort())
const print = (line: string): void => void process.stdout.write(`${line}\n`)
const failed: number[] = []
for (let seed = first; seed < first + seeds && !signal.aborted; seed += 1) {
  await runContentCampaign({ seed, rounds, scrub: values.scrub, print, signal }).catch((error: unknown) => {
    console.error(error)
    failed.push(seed)
  })
}
if (failed.length > 0) print(`failed seeds: ${failed.join(' ')}`)
process.exitCode = failed.length > 0 || signal.aborted ? 1 : 0
