/**
 * Changes a cluster of 3 to 7 real peers again and again while programs write to it: peers join, leave, are removed,
 * killed, restarted and upgraded, leadership moves, and the secret is replaced. At the end, no acknowledged write may
 * be lost. The same seed gives the same steps.
 *
 * npm run campaign -- processes --steps 200 --seed 7
 */

import { parseOptions } from '../../../scripts/usage.ts'
import { runCampaign } from '../processes/campaign.ts'

const { values } = parseOptions(import.meta.filename, {
  options: {
    steps: { type: 'string', default: '200' },
    seed: { type: 'string', default: String(Date.now() % 100_000) },
  },
})
const [steps, seed] = [values.steps, values.seed].map(Number) as [number, number]
if (!Number.isSafeInteger(steps) || steps < 1 || !Number.isSafeInteger(seed)) {
  process.stderr.write('campaign: --steps and --seed are whole numbers, such as --steps 200 --seed 7\n')
  process.exit(2)
}

const interruption = new AbortController()
process.once('SIGINT', () => interruption.abort()).once('SIGTERM', () => interruption.abort())
await runCampaign({ seed, steps, print: (line) => process.stdout.write(`${line}\n`), signal: interruption.signal })
