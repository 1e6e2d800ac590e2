/** A pin tracker with a real disk, a real pinset and an IPFS node in memory. Each test gets new ones. */
import { type Logger, type Pin, type PinStatus, silentLogger } from '@pinset/interface'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, vi } from 'vitest'

import type { PinInfoResponse } from '../../members/src/calls/methods.ts'
import { IpfsWatch } from '../../members/src/ipfs/ipfs-watch.ts'
import { FakeIpfs } from '../../members/test/support/fake-ipfs.ts'
import { FakeRpc } from '../../members/test/support/fake-rpc.ts'
import { pinOf } from '../../members/test/support/samples.ts'
import { type SoloConsensus, startConsensus } from '../../members/test/support/solo-consensus.ts'
import type { PinTrackerInit } from '../src/context.ts'
import type { Row } from '../src/machine/copy-row.ts'
import { PinTracker } from '../src/pin-tracker.ts'
import { CopyStore } from '../src/store/copy-store.ts'
import { CopyTable } from '../src/store/copy-table.ts'
import { SqliteThread, type Statement } from '../src/store/sqlite-thread.ts'
import { reportSizes } from './size-reports.ts'

export let directory: string
export let consensus: SoloConsensus
export let ipfs: FakeIpfs
export let rpc: FakeRpc
export let tracker: PinTracker
let watch: IpfsWatch
let createReporter = reportSizes

/** Call this at the top of a test file. Files share this module, so it cannot add the hooks when it is loaded. */
export function useTracker(reporter = reportSizes): void {
  beforeEach(async () => {
    createReporter = reporter
    directory = await mkdtemp(join(tmpdir(), 'pinset-tracker-'))
    consensus = await startConsensus()
    ipfs = new FakeIpfs()
    rpc = new FakeRpc()
    createTracker()
  })

  afterEach(async () => {
    await stopTracker()
    await rm(directory, { recursive: true })
    expect(consensus.openViews, 'every view is closed').toBe(0)
    expect(consensus.listenerCount, 'every listener is gone').toBe(0)
  })
}

/**
 * Makes the next table that opens fail like on a full disk, when it needs more pages.
 *
 * @returns a function that ends this.
 */
export function limitPages(pages: number): () => void {
  const spy = vi.spyOn(SqliteThread.prototype, 'run').mockImplementationOnce(async function (
    this: SqliteThread,
    ...statements: readonly Statement[]
  ) {
    await this.run([`PRAGMA max_page_count = ${pages}`])
    return await this.run(...statements)
  })
  return () => spy.mockRestore()
}

/** No step takes a row, until the caller disposes of the result. */
export function stallQueues(): Disposable {
  return vi.spyOn(CopyStore.prototype, 'waitMs').mockReturnValue(Infinity)
}

/** Collects the rows that the tracker writes to its table, until the caller disposes of the result. */
export function watchWrites(): Disposable & { readonly rows: () => readonly (Row | undefined)[] } {
  const write = vi.spyOn(CopyTable.prototype, 'write')
  const rows = (): readonly (Row | undefined)[] =>
    write.mock.calls.flatMap(([written]) => [...(written?.values() ?? [])])
  return { rows, [Symbol.dispose]: () => write.mockRestore() }
}

function createTracker(init: Partial<PinTrackerInit> = {}, logger: Logger = silentLogger): void {
  watch = new IpfsWatch({ ipfs, logger: silentLogger }, { intervalMs: 5 })
  tracker = new PinTracker(
    { consensus, ipfs, watch, rpc, logger, reporter: createReporter(consensus, ipfs) },
    { directory, concurrency: 2, retryDelayMs: 1, isAllocatedHere: () => true, ...init },
  )
}

export async function startTracker(init?: Partial<PinTrackerInit>, logger?: Logger): Promise<void> {
  createTracker(init, logger)
  await watch.start()
  await tracker.start()
}

export async function stopTracker(): Promise<void> {
  await tracker.stop()
  await watch.stop()
}

export async function responseFor({ cid }: Pick<Pin, 'cid'>): Promise<PinInfoResponse> {
  const { records } = await consensus.find([cid])
  const [response] = await tracker.statuses([{ cid, record: records[0] }])
  if (response === undefined) throw new Error('no answer')
  return response
}

export async function becomes(pin: Pick<Pin, 'cid'>, status: PinStatus): Promise<void> {
  await eventually(async () => expect(await responseFor(pin)).toMatchObject({ status }))
}

export async function pinSome(count: number, name: string): Promise<readonly Pin[]> {
  const pins = Array.from({ length: count }, (_, n) => pinOf(`${name} ${n}`))
  await consensus.putAll(pins)
  return pins
}

/** Waits until the check succeeds. The limit only decides how long a failing test takes. */
export async function eventually(check: () => void | Promise<void>): Promise<void> {
  await vi.waitFor(check, { timeout: 10_000, interval: 2 })
}
