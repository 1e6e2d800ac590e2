/**
 * How long a pin needs to arrive when its source returns: without other pins, and behind many pins that nobody has.
 *
 * ```
 * npm run bench -- returning-source
 * npm run bench -- returning-source --baseline main      also measures a commit or a built checkout, like `compare`
 * npm run bench -- returning-source --absent 500 --away-seconds 20 --max-seconds 300
 * ```
 *
 * One source is a Kubo that the pin names as its origin; the other is a member. Both are off when the pins are made.
 * The times are from their start until all three peers report `pinned`. `--quick` uses tiny sizes. Needs Kubo.
 */
import { randomBytes, randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { hasKubo, TestKubo } from '../test/support/kubo/test-kubo.ts'
import { cidOf, type SpawnedPeer, until } from '../test/support/processes/spawned-cluster.ts'
import { count } from './support/comparison.ts'
import { inParallel, startCluster } from './support/content-systems.ts'
import { freePorts } from './support/free-ports.ts'
import { pin, storeBlocks, upload } from './support/http-content.ts'
import { findPrograms, printTable, say, withCleanUp } from './support/script.ts'

const { values } = parseArgs({
  options: {
    baseline: { type: 'string' },
    absent: { type: 'string' },
    'away-seconds': { type: 'string' },
    'max-seconds': { type: 'string' },
    quick: { type: 'boolean', default: false },
  },
})
const absent = count('--absent', values.absent ?? (values.quick ? '100' : '2000'), 100_000)
const awaySeconds = count('--away-seconds', values['away-seconds'] ?? (values.quick ? '1' : '60'), 3600)
const maxSeconds = count('--max-seconds', values['max-seconds'] ?? (values.quick ? '10' : '180'), 3600)
if (!hasKubo) throw new Error('Kubo is missing; run test/support/kubo/build.sh once')

const lines = [['seconds after the return of', 'an origin', 'a member']]
for (const [side, program] of findPrograms(values.baseline)) {
  for (const others of [0, absent]) {
    const title = `${side}, behind ${others} pins`
    say(title)
    lines.push([title, ...(await withCleanUp((stack) => measure(stack, program, others)))])
  }
}
printTable(lines)

async function measure(stack: AsyncDisposableStack, program: string, others: number): Promise<readonly string[]> {
  const cluster = await startCluster(stack, program)
  const [leader, member] = [await cluster.leader(), await cluster.follower()]
  // The origin must return at the same address.
  const [port] = await freePorts(1)
  const kubo = stack.use(await TestKubo.start({ config: { 'Addresses.Swarm': [`/ip4/127.0.0.1/tcp/${port}`] } }))
  const origin = await kubo.address()
  const atOrigin = await upload(`${await kubo.url()}/api/v0/add`, new Blob([randomBytes(4096)]))
  const [atMember = ''] = await storeBlocks(member, 1)
  const pinAbsent = (length: number): Promise<void> =>
    inParallel(Array.from({ length }), 64, () => pin(leader, cidOf(randomUUID())))

  await Promise.all([kubo.stop(), member.stop()])
  // No order of the queue helps pins in its middle.
  await pinAbsent(Math.ceil(others / 2))
  await pin(leader, atOrigin, `&origins=${origin}`)
  await pin(leader, atMember)
  await pinAbsent(Math.floor(others / 2))
  await delay(awaySeconds * 1000)
  await Promise.all([kubo.resume(), member.start()])
  return await Promise.all([atOrigin, atMember].map((cid) => timeUntilPinned(leader, cid)))
}

async function timeUntilPinned(peer: SpawnedPeer, cid: string): Promise<string> {
  const beginMs = performance.now()
  const isPinned = async (): Promise<boolean> =>
    Object.values(await peer.statuses(cid)).filter((status) => status === 'pinned').length === 3
  return await until('the pin has arrived', isPinned, { timeoutMs: maxSeconds * 1000, pauseMs: 250 }).then(
    () => ((performance.now() - beginMs) / 1000).toFixed(1),
    () => `more than ${maxSeconds}`,
  )
}
