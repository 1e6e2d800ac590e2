/**
 * A backup is the snapshot that a new member would get. So it has every table, without a list of them.
 *
 * The file has a signature, and then a gzip stream of frames: a header, and the chunks of the snapshot. Each frame
 * begins with its length. The first builds wrote no header.
 */
import {
  BACKUP_SIGNATURE,
  CorruptError,
  isErrno,
  RefusedError,
  type Row,
  type StateMeta,
  type StateSnapshot,
} from '@pinset/interface'
import { createCodec, pb, skipUnknownFields } from '@pinset/protocol'
import { pipeline } from 'node:stream'
import { createGunzip, createGzip } from 'node:zlib'
import * as z from 'zod'

import { clusterId as clusterIdField } from '../codec/fields.ts'
import { decodeMembershipEntry, encodeMembershipEntry } from '../codec/membership-codec.ts'
import { type BackupBytes, ByteReader } from './byte-reader.ts'
import { encodeSnapshot, SNAPSHOT_LIMITS } from './chunks.ts'
import { SnapshotVerifier } from './verifier.ts'

const SIGNATURE = Buffer.from(BACKUP_SIGNATURE, 'latin1')
const LENGTH_BYTES = 3

/** A chunk looks like a header without a cluster. */
const header = createCodec(
  'backup header',
  skipUnknownFields(pb.BackupHeader),
  z.object({ clusterId: clusterIdField.nullable() }),
)

/**
 * The bytes of a backup file. They contain nothing that lets a machine join.
 *
 * @throws {RefusedError} when the state belongs to no cluster.
 * @throws {CorruptError} when the stored rows are damaged.
 */
export async function* writeBackupFile(
  snapshot: StateSnapshot,
  clusterId: string | null,
  signal?: AbortSignal,
): AsyncGenerator<Uint8Array> {
  if (clusterId === null || snapshot.meta.membershipIndex === 0) {
    throw new RefusedError('this peer has no data of a cluster; make the backup on a member')
  }

  // The signature waits for the first compressed bytes. Until then, a server can still respond with an error.
  let isFirst = true
  for await (const compressed of pipeline(encodeFrames(snapshot, clusterId, signal), createGzip(), () => {})) {
    if (isFirst) yield Buffer.from(SIGNATURE)
    isFirst = false
    yield compressed as Buffer
  }
}

async function* encodeFrames(
  snapshot: StateSnapshot,
  clusterId: string,
  signal?: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const state = { meta: withoutSecrets(snapshot.meta), rows: () => snapshot.rows() }
  yield toFrame(header.encode({ clusterId }))

  // The writer checks the digest too, because a backup of a damaged database must not replace a good backup.
  const verifier = new SnapshotVerifier()
  for await (const chunk of encodeSnapshot(state, '', new Uint8Array())) {
    signal?.throwIfAborted()
    verifier.accept(chunk)
    yield toFrame(chunk)
  }
  verifier.finish()
}

function toFrame(content: Uint8Array): Uint8Array {
  const frame = Buffer.concat([Buffer.alloc(LENGTH_BYTES), content])
  frame.writeUIntBE(content.length, 0, LENGTH_BYTES)
  return frame
}

function withoutSecrets(meta: StateMeta): StateMeta {
  const entry = decodeMembershipEntry(meta.membership)
  const next = { ...entry.next, secrets: [], invitations: [] }
  return { ...meta, membership: encodeMembershipEntry({ ...entry, next, vouchers: [] }) }
}

/** Which state a backup contains. */
export interface BackupSource {
  readonly meta: StateMeta
  /** Null: the file has no header. */
  readonly clusterId: string | null
}

/** A part of a backup. The meta data comes last, and only if the rows match their digest. */
type BackupPart = { readonly kind: 'rows'; readonly rows: readonly Row[] } | ({ readonly kind: 'meta' } & BackupSource)

/**
 * Reads a backup file. Use its rows only if the end comes without an error.
 *
 * @throws {CorruptError} when the file is damaged or incomplete.
 * @throws {UpgradeRequiredError} when the file has a newer format.
 */
export async function* readBackupFile(file: BackupBytes, signal?: AbortSignal): AsyncGenerator<BackupPart> {
  using frames = new ByteReader(decompress(file, signal), signal)
  const verifier = new SnapshotVerifier()

  const accept = (chunk: Uint8Array): readonly BackupPart[] => {
    const rows = verifier.accept(chunk)
    return rows.length > 0 ? [{ kind: 'rows', rows }] : []
  }

  const first = await readFrame(frames)
  const { clusterId } = header.decode(first)
  if (clusterId === null) yield* accept(first)

  while (await frames.hasMore()) yield* accept(await readFrame(frames))
  yield { kind: 'meta', meta: verifier.finish(), clusterId }
}

/** @throws {CorruptError} when these are not the first bytes of a backup file. */
export function checkSignature(start: Uint8Array): void {
  if (!SIGNATURE.equals(start.subarray(0, SIGNATURE.length))) {
    throw new CorruptError('the first bytes are not those of a backup')
  }
}

async function* decompress(file: BackupBytes, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
  using reader = new ByteReader(file, signal)
  checkSignature(await reader.read(SIGNATURE.length))

  try {
    yield* pipeline(reader.pieces(), createGunzip(), () => {})
  } catch (cause) {
    if (!isErrno(cause, 'Z_BUF_ERROR', 'Z_DATA_ERROR')) throw cause
    throw new CorruptError(`the backup cannot be decompressed: ${(cause as Error).message}`, { cause })
  }
}

async function readFrame(frames: ByteReader): Promise<Uint8Array> {
  const length = (await readExactly(frames, LENGTH_BYTES)).readUIntBE(0, LENGTH_BYTES)
  if (length > SNAPSHOT_LIMITS.maxChunkBytes) throw new CorruptError(`a chunk of the backup has ${length} bytes`)

  return await readExactly(frames, length)
}

async function readExactly(reader: ByteReader, count: number): Promise<Buffer> {
  const bytes = await reader.read(count)
  if (bytes.length < count) throw new CorruptError('the backup ends too early')
  return bytes
}
