/** A real node and real consensus. `NodeAccess` and the node stop and start, while the pinset changes. */
import { ChangeFeed } from '@pinset/consensus/internal'
import { type IpfsRoot, type Pin, type RootsPart, silentLogger } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { cp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { must } from '../../ipfs-connector/test/samples.ts'
import type { Access } from '../../ipfs-node/src/access.ts'
import { type TestNode, TestNodes } from '../../ipfs-node/test/test-nodes.ts'
import { IpfsWatch } from '../../members/src/ipfs/ipfs-watch.ts'
import { FakeIpfs } from '../../members/test/support/fake-ipfs.ts'
import { cidOf, publicPinOf as pinOf } from '../../members/test/support/samples.ts'
import type { SoloConsensus } from '../../members/test/support/solo-consensus.ts'
import { changeDenyRules } from '../src/deny/deny-table.ts'
import { NodeAccess } from '../src/serving/node-access.ts'
import { startWithDenyRules } from './consensus.ts'

const WAIT = { timeout: 20_000, interval: 2 }
const pinsOf = (name: string, length: number): Pin[] => Array.from({ length }, (_, n) => pinOf(`${name} ${n}`))

interface RootsCall {
  readonly roots: readonly IpfsRoot[]
  readonly part: RootsPart
}

class Machine {
  readonly consensus: SoloConsensus
  roots: NodeAccess | undefined
  /** The changes of access that have ended since the last start. */
  calls: RootsCall[] = []
  /** Runs before each change of access. */
  beforeCall: (call: RootsCall) => unknown = () => {}
  readonly #nodes = new TestNodes()
  #node: TestNode | undefined

  constructor(consensus: SoloConsensus) {
    this.consensus = consensus
    onTestFinished(async () => {
      await this.roots?.stop()
      await this.#nodes.close()
    })
  }

  get node(): TestNode {
    return must(this.#node)
  }

  get access(): Access {
    return must(this.node.running).access
  }

  get sent(): readonly IpfsRoot[] {
    return this.calls.flatMap(({ roots }) => roots)
  }

  isPublic(name: string): boolean {
    return this.access.isPublic(cidOf(name))
  }

  async begin(): Promise<void> {
    this.#node = await this.#nodes.start({ isPrivate: true, ...(this.#node && { directory: this.#node.directory }) })
    this.calls = []

    const real = this.#node.ipfs
    const ipfs = new FakeIpfs()
    ipfs.apply = async ({ access }, options) => {
      if (access !== undefined) await this.beforeCall(access)
      const applied = await real.apply({ access }, options)
      if (access !== undefined) this.calls.push(access)
      return applied
    }

    const { consensus } = this
    const watch = new IpfsWatch({ ipfs: real, logger: silentLogger })
    this.roots = new NodeAccess({ consensus, ipfs, access: real.access, watch, logger: silentLogger })
    await this.roots.start()
    await watch.check()
  }

  async start(): Promise<void> {
    await this.begin()
    await this.flush()
  }

  async flush(): Promise<void> {
    await expect.poll(() => must(this.roots).flush(), WAIT).toBe(true)
  }

  /** Nothing is sent at a stop, so this is also a crash. */
  async stop(): Promise<void> {
    await this.roots?.stop()
    await this.node.running?.close()
  }

  async restart(whileOff?: () => Promise<unknown>): Promise<void> {
    await this.stop()
    await whileOff?.()
    await this.start()
  }
}

async function startMachine(pins: readonly Pin[] = []): Promise<Machine> {
  const machine = new Machine(await startWithDenyRules())
  await machine.consensus.putAll(pins)
  await machine.start()
  return machine
}

describe('the start of a node', () => {
  it('sends only the missed changes, and does not list the pinset', async () => {
    const machine = await startMachine(pinsOf('old', 300))

    await machine.restart(() => machine.consensus.put(pinOf('new')))
    expect(machine.sent).toHaveLength(1)
    await machine.restart()
    expect(machine.sent).toHaveLength(0)

    expect(machine.calls.map(({ part }) => part)).not.toContain('first')
    expect([machine.isPublic('old 7'), machine.isPublic('new')]).toEqual([true, true])
  })

  it('never serves what was hidden while the node was off', async () => {
    const machine = await startMachine(['kept', 'private', 'unreported', 'removed'].map((name) => pinOf(name)))
    const { consensus, node } = machine
    const [folder, file, denied] = [
      CID.parse(await node.add('listing.private.', 'cid-version=1&chunker=size-8')),
      CID.parse(await node.add('private.')),
      CID.parse(await node.add('denied')),
    ]
    await consensus.putAll([folder, denied].map((cid) => ({ ...pinOf(''), cid })))
    await machine.flush()
    const hidden = [...['private', 'unreported', 'removed'].map(cidOf), file, denied]
    const listServed = (): readonly CID[] => hidden.filter((cid) => machine.access.isPublic(cid))
    expect(listServed()).toEqual(hidden)

    const served: CID[] = []
    machine.beforeCall = () => served.push(...listServed())
    await machine.restart(async () => {
      await consensus.put(pinOf('private', { visibility: 'private' }))
      await consensus.logUnpins([cidOf('unreported'), cidOf('removed'), folder])
      await consensus.put(pinOf('unreported', { visibility: undefined }))
      await consensus.put({ ...pinOf('', { mode: 'direct' }), cid: folder })
      await changeDenyRules(consensus, { rules: [`/ipfs/${denied.toString()}`] })
    })

    expect([...served, ...listServed()]).toEqual([])
    expect([machine.isPublic('kept'), machine.access.isPublic(folder)]).toEqual([true, true])
    expect(machine.calls.map(({ part }) => part)).not.toContain('first')
  })

  it('serves no stored pin during a hold', async () => {
    const machine = await startMachine([pinOf('a')])
    const isOnHold = vi.spyOn(machine.consensus, 'isOnHold').mockReturnValue(true)
    await machine.restart()
    expect(machine.isPublic('a')).toBe(false)

    isOnHold.mockRestore()
    await machine.flush()
    expect(machine.isPublic('a')).toBe(true)
  })

  it('makes no removed CID foreign, and remembers removed private pins', async () => {
    const machine = await startMachine([pinOf('open'), { ...pinOf('early', { visibility: 'private' }), bytes: 5 }])
    const { consensus } = machine
    await consensus.logUnpin(cidOf('early'))
    await machine.flush()

    await machine.restart(async () => {
      await consensus.put(pinOf('open', { visibility: 'private' }))
      await consensus.logUnpin(cidOf('open'))
    })

    expect(machine.sent).toHaveLength(2)
    expect(machine.access.mayAskOutsiders(cidOf('open'), undefined)).toBe(false)
    expect(machine.access.provenance(cidOf('early'))).toBe('untraced')
  })

  it('gets the public pins that had gathered before a crash', async () => {
    const machine = await startMachine([pinOf('diary')])
    await machine.consensus.put(pinOf('first'))
    await expect.poll(() => machine.isPublic('first'), WAIT).toBe(true)
    const batchDelayMs = vi.spyOn(must(machine.roots).pace, 'batchDelayMs').mockReturnValue(60_000)

    await machine.consensus.putAll(pinsOf('gathered', 300))
    await machine.consensus.put(pinOf('diary', { visibility: 'private' }))
    await expect.poll(() => machine.isPublic('diary'), WAIT).toBe(false)
    expect(machine.isPublic('gathered 0')).toBe(false)

    batchDelayMs.mockRestore()
    await machine.restart()
    expect(machine.isPublic('gathered 0')).toBe(true)
  })

  it('lists the pinset again after a crash in a listing', async () => {
    const machine = await startMachine([pinOf('a')])
    await machine.stop()
    await machine.consensus.asSnapshot(async () => {})
    const failed = Promise.withResolvers<void>()
    machine.beforeCall = ({ part }) => {
      if (part !== 'next') return
      failed.resolve()
      throw new Error('the node has crashed')
    }
    await machine.begin()
    await failed.promise
    expect(machine.access.beginRoots()).toBeUndefined()

    machine.beforeCall = () => {}
    await machine.restart()
    expect(machine.isPublic('a')).toBe(true)
  })

  it('stores no position before the last page of a listing', async () => {
    const machine = new Machine(await startWithDenyRules())
    await machine.consensus.putAll(pinsOf('film', 2049))
    const positions: unknown[] = []
    machine.beforeCall = ({ part }) => {
      if (part === 'next') positions.push(must(machine.node.running).store.db.get('SELECT 1 FROM rootsPosition'))
    }
    await machine.start()
    expect(positions).toEqual([undefined, undefined])
  })

  it('gets the changes that an older index lacks, and all pins for a new index', async () => {
    const machine = await startMachine([pinOf('kept'), pinOf('diary')])
    const [index, copy] = ['blocks/index.sqlite', 'copy'].map((name) => join(machine.node.directory, name))
    await machine.restart(() => cp(must(index), must(copy)))
    await machine.restart(() => machine.consensus.put(pinOf('diary', { visibility: 'private' })))

    for (const change of [() => cp(must(copy), must(index)), () => rm(must(index))]) {
      await machine.restart(change)
      expect([machine.isPublic('kept'), machine.isPublic('diary')]).toEqual([true, false])
    }
  })

  it('repeats few changes after many pins, sizes or other entries, and few entries cause no call', async () => {
    const machine = await startMachine()
    const { consensus } = machine
    const setQuotas = async (count: number): Promise<void> => {
      for (let n = 0; n < count; n += 1) await consensus.logQuota('alice', {})
    }

    machine.calls = []
    await setQuotas(20)
    await machine.flush()
    expect(machine.calls).toEqual([])

    const pins = pinsOf('film', 300)
    using seek = vi.spyOn(ChangeFeed.prototype, 'seek')
    for (const write of [
      () => consensus.putAll(pins),
      () => consensus.logUpdates(pins.map(({ cid }) => ({ cid, bytes: 1 }))),
      () => setQuotas(300),
    ]) {
      await write()
      await machine.flush()
      await machine.restart()
      expect(machine.sent.length).toBeLessThan(256)
      expect(consensus.revision - must(seek.mock.lastCall?.[0]).revision).toBeLessThan(256)
    }
  })
})
