/** Counts the SQL statements for each small pin, because they take much of the node's CPU time. */
import type { Block } from '@pinset/dag'
import type { Lease } from '@pinset/interface'
import { pinStored } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { afterEach, describe, expect, it, vi } from 'vitest'

import { leaf, pinOf } from '../../ipfs-connector/test/conformance/blocks.ts'
import { carOf, collect, file, must, streamOf } from '../../ipfs-connector/test/samples.ts'
import type { IpfsNode } from '../src/node.ts'
import { joinNodes, nodeId, openTestNode, putBlocks, toPin } from './open-nodes.ts'
import { TestNodes } from './test-nodes.ts'

const PINS = 500
const COPY = { bytes: expect.any(Number) as unknown, checkedMs: expect.any(Number) as unknown }

const nodes = new TestNodes()
afterEach(() => nodes.close())

/** @returns a function that lists the statements from now on, without those of the clock, which depend on the time. */
function recordStatements({ store: { db } }: IpfsNode): () => string[] {
  const spies = [vi.spyOn(db, 'get'), vi.spyOn(db, 'all'), vi.spyOn(db, 'run')]
  return () => spies.flatMap(({ mock }) => mock.calls.map(([sql]) => sql)).filter((sql) => !sql.includes('clock'))
}

const countForEachPin = (statements: readonly string[]): number => Math.round(statements.length / PINS)
const countCommits = (statements: readonly string[]): number => statements.filter((sql) => sql === 'COMMIT').length

function inline({ cid, bytes }: Block): Block {
  return { cid: CID.createV1(cid.code, identity.digest(bytes)), bytes }
}

describe('the SQL statements', () => {
  it('are few for each block of a fetch, also on its source', async ({ signal }) => {
    const [node, source] = await Promise.all([openTestNode(), openTestNode()])
    await joinNodes([node, source])
    const blocks = Array.from({ length: PINS }, () => leaf(1024))
    await putBlocks(source, blocks)
    const [ofNode, ofSource] = [recordStatements(node), recordStatements(source)]

    const copies = await node.pins.addMany(blocks.map(toPin), { signal, holderNodes: [nodeId(source)] })

    expect(copies).toEqual(blocks.map(() => COPY))
    expect([countForEachPin(ofNode()), countForEachPin(ofSource())]).toEqual([8, 2])
  })

  it('are few for each identity CID, and have one commit', async () => {
    const node = await openTestNode()
    const pins = Array.from({ length: PINS }, () => toPin(inline(leaf(16))))
    const statements = recordStatements(node)

    expect(await node.pins.addPresent(pins)).toEqual(pins.map(() => COPY))
    expect([countForEachPin(statements()), countCommits(statements())]).toEqual([4, 1])
  })

  it('are few for a small upload and its pin', async () => {
    const { ipfs, running } = await nodes.start()
    const block = leaf(1024)
    const statements = recordStatements(must(running))

    const leases: Lease[] = []
    const car = file('', carOf([block], [block]))
    await collect(ipfs.add(streamOf([car]), { format: 'car', onLease: (lease) => leases.push(lease) }))
    expect(await pinStored(ipfs, [pinOf(block)])).toEqual([COPY])
    await must(leases[0]).release()

    // On a slow computer, a timer may add a commit.
    expect(statements().filter((sql) => !/^(BEGIN|SAVEPOINT|COMMIT)/u.test(sql))).toHaveLength(16)
  })
})
