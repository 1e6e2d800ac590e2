/**
 * The CPU time of one peer and its built-in IPFS node for each pin of stored content, for each unpin, and for each pin whose content another peer has.
 *
 *     npm run bench -- tracker
 *     npm run bench -- tracker --pins 2000 --program OTHER/packages/cli/bin/pinset.js
 *
 * Needs Linux.
 */
import { CID } from 'multiformats/cid'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'

import { carHeader, carSection } from '../packages/dag/src/index.ts'
import { cidOf, login, PINSET, TestCluster, type TestPeer, until } from '../test/end-to-end/harness.ts'
import { cpuSecondsOf } from './support/usage.ts'

const { values } = parseArgs({
  options: { pins: { type: 'string', default: '8000' }, program: { type: 'string', default: PINSET } },
})
const count = Number(values.pins)

await using cluster = new TestCluster()
cluster.program = values.program
const first = await cluster.add()
const list = join(cluster.directory, 'pins.ndjson')
const present = await store(first, count)
await measure('a pin of stored content', first, count, () => setPins(present, first))
await measure('an unpin', first, count - 1, () => setPins(present.slice(0, 1), first))
const second = await cluster.add()
await cluster.allVoters(2)
const absent = present.slice(0, count / 4)
await measure('a pin of absent content', second, absent.length, () => setPins(absent, second))

async function measure(what: string, peer: TestPeer, pins: number, work: () => Promise<void>): Promise<void> {
  const before = cpuSecondsOf(peer)
  await work()
  const [ofPeer = 0, ofNode = 0] = cpuSecondsOf(peer).map((now, at) => (1000 * (now - (before[at] ?? 0))) / pins)
  process.stdout.write(
    `${what}: ${(ofPeer + ofNode).toFixed(2)} ms (peer ${ofPeer.toFixed(2)}, node ${ofNode.toFixed(2)})\n`,
  )
}

/** Replaces the pinset, and waits until the peer has followed. */
async function setPins(cids: readonly string[], peer: TestPeer): Promise<void> {
  writeFileSync(list, cids.map((cid) => `{"cid":"${cid}"}\n`).join(''))
  await first.must('state', 'import', '--replace', '--yes', list)
  const hasFollowed = async (): Promise<boolean> => {
    const { pins } = (await (await peer.fetch('/id')).json()) as { readonly pins: Record<string, number> }
    return pins['pinned'] === cids.length && Object.keys(pins).length === 1
  }
  await until('the peer has followed', hasFollowed, { timeoutMs: 150_000, pauseMs: 250 })
}

/** Stores small blocks without a pin. */
async function store(peer: TestPeer, blocks: number): Promise<string[]> {
  const texts = Array.from({ length: blocks }, (_, number) => `block ${number}`)
  const cids = texts.map((each) => CID.parse(cidOf(each)))
  const sections = texts.flatMap((each) => carSection({ cid: CID.parse(cidOf(each)), bytes: Buffer.from(each) }))
  const body = new FormData()
  body.append('file', new Blob([Buffer.concat([carHeader([]), ...sections])]))
  const call = `${peer.runFile.ipfsProxy}/api/v0/dag/import?pin-roots=false`
  const response = await fetch(call, { method: 'POST', body, headers: login(peer) })
  const result = await response.text()
  if (!response.ok) throw new Error(result)
  return cids.map(String)
}
