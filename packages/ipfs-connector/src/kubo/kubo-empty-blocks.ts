/**
 * Gives a Kubo the empty blocks that it lacks. It would wait for them like for other blocks.
 *
 * They are stored on demand, because each hash function has its own, and garbage collection deletes unpinned blocks.
 */
import { type Block, findEmptyBlock, hashNameOf } from '@pinset/dag'
import type { AddEntry } from '@pinset/interface'
import { attempt, encodeUpload, parseCid } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'
import { Readable } from 'node:stream'

import { MISSING_CID } from './kubo-error-texts.ts'
import { KuboError, type RpcClient } from './rpc-client.ts'

/** Each repetition may read a whole DAG again. */
const MAX_REPETITIONS = 16

/** @returns the stored bytes. Undefined if the CID is not that of an empty block. */
export async function supplyEmptyBlock(
  rpc: RpcClient,
  cid: CID,
  signal: AbortSignal | undefined,
): Promise<Uint8Array | undefined> {
  const bytes = findEmptyBlock(cid)
  if (bytes !== undefined) await putBlock(rpc, { cid, bytes }, signal)
  return bytes
}

/** Unlike an import, this does not wait for a garbage collection, which may itself wait for a running pin. */
export async function putBlock(rpc: RpcClient, { cid, bytes }: Block, signal: AbortSignal | undefined): Promise<void> {
  const { code, size } = cid.multihash
  // A running pin notices the block only under the same CID.
  const format = cid.version === 0 ? { format: 'v0' } : { 'cid-codec': String(cid.code) }
  const query = { ...format, mhtype: hashNameOf(code) ?? '', mhlen: String(size) }
  const file: AddEntry = { path: 'block', content: Readable.from([bytes]) }
  const boundary = randomUUID()
  const body = {
    contentType: `multipart/form-data; boundary=${boundary}`,
    bytes: encodeUpload(Readable.from([file]), boundary),
  }
  await rpc.value('block/put', { query, body, signal })
}

/** Supplies the empty blocks that Kubo asks other nodes for. */
export async function supplyWantedBlocks(rpc: RpcClient, signal: AbortSignal | undefined): Promise<void> {
  const { Keys } = await rpc.value<{ readonly Keys?: readonly { '/': string }[] | null }>('bitswap/wantlist', {
    signal,
  })
  for (const key of Keys ?? []) {
    await supplyEmptyBlock(rpc, parseCid(key['/']), signal)
  }
}

/** Repeats a call that has failed only because an empty block was missing. */
export async function repeatWithEmptyBlocks(
  rpc: RpcClient,
  call: () => Promise<unknown>,
  signal: AbortSignal | undefined,
): Promise<void> {
  for (let repetitions = 0; ; repetitions += 1) {
    try {
      await call()
      return
    } catch (err) {
      const cid = attempt(() => parseCid(findMissingBlock(err) ?? ''))
      if (cid === undefined || repetitions === MAX_REPETITIONS) throw err
      if ((await supplyEmptyBlock(rpc, cid, signal)) === undefined) throw err
    }
  }
}

/** The CID that an offline call has not found. */
export function findMissingBlock(err: unknown): string | undefined {
  return err instanceof KuboError ? MISSING_CID.exec(err.message)?.[1] : undefined
}
