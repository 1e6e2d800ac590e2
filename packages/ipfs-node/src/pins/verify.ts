/** Checks the blocks of a pin with `DagCheck`. The index remembers the times of the checks. */
import { type CheckedStore, DagCheck, type DagCheckInit, findSharedDags, storedLinks } from '@pinset/dag'
import type { IpfsVerification, VerifyOptions } from '@pinset/interface'
import { allocate } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import type { Bitswap } from '../bitswap/bitswap.ts'
import { Session } from '../bitswap/wants.ts'
import type { BlockStore } from '../blockstore/block-store.ts'
import type { Pin } from './pin-table.ts'

const BATCH_BLOCKS = 32

/** Returns how many blocks were read and repaired, and which are lost. The repaired blocks are synced. */
export async function verifyPin(
  { store, bitswap }: { readonly store: BlockStore; readonly bitswap: Pick<Bitswap, 'get'> },
  { cid: root, isRecursive }: Omit<Pin, 'clusterId'>,
  { bases = [], ...init }: VerifyOptions & { readonly signal: AbortSignal },
): Promise<IpfsVerification> {
  using transfer = store.begin(root)
  const session = new Session(root)
  const repair: CheckedStore['repair'] = async (cid, timeoutMs) => {
    const timeout = AbortSignal.timeout(timeoutMs)
    const signal = AbortSignal.any([init.signal, timeout])
    const bytes = await bitswap.get(cid, { transfer, session, signal }).catch((err: unknown) => {
      if (!timeout.aborted) throw err
      return undefined
    })
    await transfer.flush()
    return bytes
  }

  const checked = { ...createReader(store, { isRecursive }), repair }
  const skipped = await findSharedDags(root, bases, (cid) => store.index.links(cid), init)
  const check = new DagCheck(checked, { ...init, skipped, batchBlocks: BATCH_BLOCKS })
  await check.run([root])
  await store.sync()
  return { blocks: check.blocks, repaired: check.repaired, lost: check.lost }
}

/** See `IpfsCopies.recheck`. */
export async function recheckDags(
  store: BlockStore,
  roots: readonly CID[],
  init: Pick<DagCheckInit, 'maxBytesPerSecond' | 'signal' | 'sinceMs'>,
): Promise<void> {
  // Garbage collection must not take a DAG apart during its check.
  using _ = store.begin(...roots)
  const checked = { ...createReader(store, { isRecursive: true }), repair: async () => undefined }
  await new DagCheck(checked, { ...init, repairTimeoutMs: 0, batchBlocks: BATCH_BLOCKS }).run(roots)
}

function createReader(store: BlockStore, { isRecursive }: Pick<Pin, 'isRecursive'>): Omit<CheckedStore, 'repair'> {
  const { db, index } = store
  return {
    reading: store.blocksInCheck,
    async read(cid, parent) {
      const bytes = await store.get(cid, allocate(store.size(cid) ?? 0))
      if (bytes === undefined && parent !== undefined && store.isComplete(parent) && !store.isComplete(cid)) {
        db.discard(new Error(`the index lacks a link of ${parent.toString()}`))
      }
      return bytes
    },
    links: (cid, bytes) => (isRecursive ? storedLinks(cid, bytes) : []),
    // The index has the time of a check only for whole DAGs.
    recall(cid) {
      const row = isRecursive ? index.find(cid) : undefined
      return row?.pending === 0 ? { bytes: row.dagBytes, checkedMs: row.checkedMs } : undefined
    },
    remember: (dags) =>
      db.transaction(() => dags.map(({ cid, checkedMs }) => !isRecursive || index.setChecked(cid, checkedMs))),
  }
}
