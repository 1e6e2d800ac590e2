/**
 * Cuts the power of three real peers while pins and files change, and lets their syncs fail. No acknowledged pin or
 * file may be lost, and no person may be needed. The same seed gives the same faults, but the peers' timing differs
 * from run to run. Needs root, Linux, e2fsprogs and strace.
 *
 * npm run campaign -- power --seed 1 --cuts 50
 * npm run campaign -- power --moment log-sync                            see MOMENTS
 * npm run campaign -- power --program ../old/packages/cli/bin/pinset.js  another build
 */
import { resolve } from 'node:path'

import { parseOptions } from '../../../scripts/usage.ts'
import { runPowerCampaign } from '../processes/power-campaign.ts'
import { canCutPower } from '../processes/power-faults.ts'
import { MOMENTS, planOf } from '../processes/power-plan.ts'

const { values } = parseOptions(import.meta.filename, {
  options: {
    seed: { type: 'string', default: String(Date.now() % 100_000) },
    cuts: { type: 'string', default: '10' },
    moment: { type: 'string' },
    program: { type: 'string' },
  },
})
const [seed, cuts] = [Number(values.seed), Number(values.cuts)]
const moment = MOMENTS.find((each) => each === values.moment)
if (![seed, cuts].every(Number.isSafeInteger) || cuts < 1 || moment !== values.moment) {
  process.stderr.write(`campaign: --seed and --cuts are whole numbers, and --moment is one of ${MOMENTS.join(', ')}\n`)
  process.exit(2)
}
if (!canCutPower()) process.exit(2)

const interruption = new AbortController()
const { signal } = interruption
process.on('SIGINT', () => interruption.abort()).on('SIGTERM', () => interruption.abort())
const print = (line: string): void => void process.stdout.write(`${line}\n`)
try {
  const program = values.program && resolve(values.program)
  print(`seed ${seed}: ${await runPowerCampaign({ rounds: planOf(seed, cuts, moment), program, print, signal })}`)
} catch (error) {
  const flags = Object.entries(values).map(([name, value]) => `--${name} ${value}`)
  if (!signal.aborted) console.error(error)
  print(`${signal.aborted ? 'interrupted' : 'failed'}; to repeat: npm run campaign -- power ${flags.join(' ')}`)
  process.exitCode = 1
}
