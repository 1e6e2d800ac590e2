/**
 * Simulates many volunteers with budgets and churn. The choice of the shares is the real code; there is no network.
 *
 * ```
 * npm run bench -- volunteers --volunteers 10000 --pins 2000 --days 5
 * ```
 *
 * Pins have 1 MB to 1 GB, and budgets 0.1 to 10 GB, evenly on a logarithmic scale. One volunteer in a hundred is a
 * mirror without a budget. The cluster and each mirror feed four mirrors, and each other volunteer reads a random
 * mirror. Each day, a tenth of the volunteers and a hundredth of the pins are replaced.
 */
import { hash } from 'node:crypto'
import { parseArgs } from 'node:util'

import { Share } from '../packages/sharing/src/public-list/share.ts'
import { count, figureText } from './support/comparison.ts'
import { say } from './support/script.ts'

const GB = 1e9
const FANOUT = 4
const { values } = parseArgs({
  options: {
    volunteers: { type: 'string', default: '10000' },
    pins: { type: 'string', default: '2000' },
    days: { type: 'string', default: '5' },
  },
})
const volunteerCount = count('--volunteers', values.volunteers, 100_000)
const mirrorCount = Math.ceil(volunteerCount / 100)

interface Volunteer {
  readonly id: string
  readonly budget: number
  /** 0 is the cluster. The mirrors count from 1. */
  readonly source: number
  readonly kept: Set<string>
  share?: Share
}

let serial = 0
const random = (): number => hash('sha256', `${serial++}`, 'buffer').readUint32BE() / 2 ** 32
const between = (least: number, most: number): number => Math.round(least * (most / least) ** random())
const createPin = (): [string, number] => [`pin-${serial}`, between(GB / 1000, GB)]
const sum = (numbers: Iterable<number>): number => [...numbers].reduce((total, each) => total + each, 0)

const list = new Map(Array.from({ length: count('--pins', values.pins, 100_000) }, createPin))
let volunteers = Array.from({ length: volunteerCount }, (_, at) => createVolunteer(at))
let changes = new Map<string, number | null>()
say(`${list.size} pins with ${figureText(sum(list.values()) / GB)} GB; the copies leave out the ${mirrorCount} mirrors`)
for (let day = 0; day <= count('--days', values.days, 100); day += 1) {
  const sent = new Float64Array(mirrorCount + 1)
  for (const volunteer of volunteers) {
    sent[volunteer.source] = (sent[volunteer.source] ?? 0) + (await update(volunteer)) / GB
  }
  const [cluster, mirror, all] = [sent[0] ?? 0, Math.max(...sent.slice(1)), sum(sent)].map(figureText)
  say(
    `day ${day}: ${coverageText(volunteerCount)}; GB sent by the cluster ${cluster}, the busiest mirror ${mirror}, all ${all}`,
  )
  if (day === 0) {
    for (const some of [100, 300, 1000]) say(`  with ${some} of them: ${coverageText(some)}`)
  }
  volunteers = volunteers.map((volunteer, at) => (random() < 0.1 ? createVolunteer(at) : volunteer))
  changes = new Map()
  for (const old of [...list.keys()].filter(() => random() < 0.01)) {
    const pin = createPin()
    changes.set(old, null).set(...pin)
    list.set(...pin).delete(old)
  }
}

function createVolunteer(at: number): Volunteer {
  const common = { id: `volunteer-${serial++}`, kept: new Set<string>() }
  if (at < mirrorCount) return { ...common, budget: Infinity, source: Math.floor(at / FANOUT) }
  return { ...common, budget: between(GB / 10, 10 * GB), source: 1 + Math.floor(random() * mirrorCount) }
}

/** @returns the bytes that the volunteer fetches. */
async function update(volunteer: Volunteer): Promise<number> {
  const { id, budget, kept } = volunteer
  const before = new Set(kept)
  let wanted = await volunteer.share?.update(changes)
  if (wanted === undefined) {
    kept.clear()
    volunteer.share = new Share(id, { bytes: budget, pins: Infinity })
    wanted = await volunteer.share.update(list)
  }
  for (const [cid, bytes] of wanted ?? []) kept[bytes === null ? 'delete' : 'add'](cid)
  if (sum([...kept].map((cid) => list.get(cid) ?? Infinity)) > budget) throw new Error(`${id} is over its budget`)
  return sum([...kept].map((cid) => (before.has(cid) ? 0 : (list.get(cid) ?? 0))))
}

function coverageText(some: number): string {
  const copies = new Map([...list.keys()].map((cid) => [cid, 0]))
  for (const { kept } of volunteers.slice(mirrorCount, mirrorCount + some)) {
    for (const cid of kept) copies.set(cid, (copies.get(cid) ?? 0) + 1)
  }
  const sorted = [...copies.values()].sort((one, other) => one - other)
  const percent = (100 * sorted.filter((each) => each > 0).length) / sorted.length
  return `${percent.toFixed(1)} % of the pins have a copy; least ${sorted[0]}, median ${sorted[sorted.length >> 1]}, most ${sorted.at(-1)}`
}
