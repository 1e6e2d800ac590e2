/**
 * An empty or much smaller version usually comes from a failed build, or from a disk that is not mounted. It must
 * replace nothing.
 */
import {
  type AbortOptions,
  type NameConditions,
  type OwnedName,
  type Pin,
  type PinRequest,
  RefusedError,
  type VersionWriteOptions,
} from '@pinset/interface'
import { attempt, bytesText, nameKey, versionsIn } from '@pinset/model'
import { decodeNode, isEmptyDag } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

import { findNewest, type ReadName } from './read-name.ts'
import type { VersionComponents } from './request-store.ts'

type Components = Pick<VersionComponents, 'content'>

/** A broken IPFS node delays a pin by CID for at most this time. */
const READ_TIMEOUT_MS = 5000
/** Small content often loses half of its size by an ordinary edit. */
const MIN_LOST_BYTES = 1_000_000

interface NextVersion {
  readonly name: string
  readonly cid: CID
  /** The content of the newest version so far. */
  readonly newest: CID
}

/**
 * @returns true if the version passes only because the newest version is empty too.
 * @throws {RefusedError} when the next version is empty, unless the newest version is known to be empty too.
 * @throws {IpfsError} when an upload cannot be read. Errors of `options.getBlock` pass too.
 */
export async function checkNotEmpty(
  components: Components,
  { name, cid, newest }: NextVersion,
  options: VersionWriteOptions,
): Promise<boolean> {
  if (options.allowEmpty === true || cid.equals(newest)) return false
  if (!(await isNextEmpty(components, cid, options))) return false
  if (await isKnownToBeEmpty(components, newest, options.signal)) return true

  throw new RefusedError(
    `the new version of ${name} is empty, so it was not added; check its source, whose disk may not be mounted. If it should be empty, upload it with \`pinset add --allow-empty\` or the option allow-empty`,
  )
}

/**
 * Checks only the uploads of users. Other writers cannot allow a smaller version, so their names would stay behind.
 *
 * @throws {RefusedError} when the upload has less than half of the bytes of the newest complete version.
 * @throws {IpfsError} when the upload cannot be read.
 */
export async function checkNotShrunken(
  components: Pick<VersionComponents, 'consensus' | 'content'>,
  read: ReadName,
  { allowEmpty, isFeature, isUpload, signal }: VersionWriteOptions,
): Promise<void> {
  const isUploadOfUser = isUpload === true && isFeature !== true
  if (!isUploadOfUser || allowEmpty === true) return

  const { name, given } = read
  const { cid } = given
  const complete = read.newest?.isPartial ? await findNewestComplete(components, read, signal) : undefined
  const last = complete ?? read.newestPin
  if (last === undefined || cid.equals(last.cid)) return

  // The size of a pin counts a repeated block once, so it is only a lower limit of the declared size.
  const before = (await tryRead((limited) => readDagBytes(components, last.cid, limited), signal)) ?? last.bytes
  if (before === undefined || before < MIN_LOST_BYTES) return

  const after = await readDagBytes(components, cid, signal)
  if (after === undefined || after >= before / 2 || before - after < MIN_LOST_BYTES) return

  throw new RefusedError(
    `the new version of ${name} has ${bytesText(after)} instead of ${bytesText(before)}, so it was not added; check its source, where a disk may not be mounted, or a link may have replaced a folder. If the size is right, upload it with \`pinset add --allow-empty\` or the option allow-empty`,
  )
}

async function findNewestComplete(
  { consensus }: Pick<VersionComponents, 'consensus'>,
  name: OwnedName,
  signal?: AbortSignal,
): Promise<Pin | undefined> {
  await using view = await consensus.state({ signal })
  for await (const { request, record } of versionsIn(view, name, { signal })) {
    if (!request.isPartial) return record.pin
  }
  return undefined
}

/** The size that the first block declares. Undefined if it is no file or folder. */
async function readDagBytes({ content }: Components, cid: CID, signal?: AbortSignal): Promise<number | undefined> {
  using reader = await content.openStored(cid, { signal })
  const block = await reader.getBlock(cid)
  return attempt(() => decodeNode(cid, block))?.dagBytes
}

/**
 * A list runs no retention, so its empty versions can harm only what a public name serves.
 *
 * @throws {RefusedError} when an empty pin would become the newest version of a public name.
 */
export async function checkListNotEmpty(
  components: Pick<VersionComponents, 'consensus' | 'content'>,
  pins: readonly PinRequest[],
  { names = [], signal }: NameConditions & AbortOptions = {},
): Promise<void> {
  for (const owned of names.filter(({ settings }) => settings?.visibility === 'public')) {
    await using view = await components.consensus.state({ signal })
    const newest = (await findNewest(view, owned, { signal }))?.request
    if (newest === undefined) continue

    const newer = pins.filter(
      (pin) => nameKey(pin) === nameKey(owned) && (pin.createdMs || Infinity) >= newest.createdMs,
    )
    for (const { name, cid } of newer) await checkNotEmpty(components, { name, cid, newest: newest.cid }, { signal })
  }
}

function isNextEmpty(
  components: Components,
  cid: CID,
  { getBlock, isUpload, signal }: VersionWriteOptions,
): Promise<boolean> {
  if (getBlock !== undefined) return isEmptyDag(getBlock, cid)
  return isUpload === true ? isStoredDagEmpty(components, cid, signal) : isKnownToBeEmpty(components, cid, signal)
}

/** False also if no member can send the content now. */
async function isKnownToBeEmpty(components: Components, cid: CID, signal?: AbortSignal): Promise<boolean> {
  return (await tryRead((limited) => isStoredDagEmpty(components, cid, limited), signal)) ?? false
}

/** Undefined if no member can send the content now. */
async function tryRead<Value>(
  read: (signal: AbortSignal) => Promise<Value>,
  signal?: AbortSignal,
): Promise<Value | undefined> {
  const timeout = AbortSignal.timeout(READ_TIMEOUT_MS)
  try {
    return await read(signal ? AbortSignal.any([signal, timeout]) : timeout)
  } catch {
    signal?.throwIfAborted()
    return undefined
  }
}

async function isStoredDagEmpty({ content }: Components, cid: CID, signal?: AbortSignal): Promise<boolean> {
  using reader = await content.openStored(cid, { signal })
  return await isEmptyDag(reader.getBlock, cid)
}
