/** Sends many damaged requests to an API: `npm run campaign -- damaged-requests [COUNT] [SEED]`. */
import { sendMutated } from '../../../packages/api/test/mutated-requests.ts'
import { parseOptions } from '../../../scripts/usage.ts'

const { positionals } = parseOptions(import.meta.filename, { allowPositionals: true })
const [count = 5000, seed = Date.now() % 1_000_000] = positionals.map(Number)
if (![count, seed].every(Number.isSafeInteger) || count < 1) {
  process.stderr.write('campaign: COUNT and SEED are whole numbers, such as 5000 7\n')
  process.exit(2)
}

const heapMb = (): number => {
  globalThis.gc?.()
  return Math.round(process.memoryUsage().heapUsed / 1e6)
}
const before = heapMb()
const start = performance.now()
const { responses, failures } = await sendMutated({ count, seed })
const seconds = Math.round((performance.now() - start) / 1000)
process.stdout.write(`${count} requests with seed ${seed} in ${seconds} s, heap ${before} → ${heapMb()} MB\n`)
process.stdout.write(`${JSON.stringify(responses)}\n`)
for (const failure of failures) process.stderr.write(`${failure}\n`)
if (failures.length > 0) process.exit(1)
