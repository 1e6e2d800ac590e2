/** Sends many damaged requests to an API: `npm run campaign -- damaged-requests [COUNT] [SEED]`. */
import { sendMutated } from '../../../packages/api/test/mutated-requests.ts'

const [count = 5000, seed = Date.now() % 1_000_000] = process.argv.slice(2).map(Number)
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
