/**
 * Copies the content of recorded pins through the API of a source. So private content needs only a token, and no IPFS
 * node learns this token.
 *
 * The copy skips each part of a DAG that the peer stores. So it resumes after any interruption, and a new version costs
 * only its changes.
 *
 * The peer passes shards on to other members, and also the pins with a replication factor for which it has no room.
 */
import {
  carHeader,
  carSection,
  checkDagSpace,
  cidOf,
  type DagSpaceComponents,
  IDENTITY,
  sumStoredBytes,
} from '@pinset/dag'
import {
  type HasOptions,
  type IpfsStorage,
  MAX_CIDS_ASKED,
  NoSpaceError,
  type Pin,
  type PinOptions,
  type UploadSizing,
} from '@pinset/interface'
import { cidKey, spaceOf } from '@pinset/model'
import { waitBriefly } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import type { Source } from './open-source.ts'
import { type BlockSource, type CopyProgress, type PinToCopy, readChecked, type Sink, Walk } from './walk.ts'

/** The API ends a silent upload. So an upload that waits for its source sends the empty block this often. */
const KEEP_ALIVE_MS = 5_000
const STORED_ANYWHERE = { blocks: true, members: true }

/** The cluster that gets the content. Each list has at most `MAX_CIDS_ASKED` CIDs. */
export interface Destination {
  /** See `ClusterPins.retry`. */
  retry(cids: readonly CID[], options: { readonly dryRun: boolean; readonly shards?: boolean }): Promise<readonly CID[]>
  /** See `IpfsContent.has`. */
  has(cids: readonly CID[], options?: HasOptions): Promise<readonly boolean[]>
  find(cid: CID): Promise<Pin | undefined>
  /** Stores a CAR file without roots. With a route, its blocks may go to other members. */
  store(car: readonly Uint8Array[] | AsyncIterable<Uint8Array>, route?: Route): Promise<unknown>
  /** The space of the node that stores the files. Undefined: it is not known. */
  storage(): Promise<IpfsStorage | undefined>
}

/** See `ImportOptions`. */
interface Route {
  readonly pin: Partial<PinOptions>
  readonly expectedBytes: number
  readonly sizing?: UploadSizing
}

export interface ContentSource extends Pick<Source, 'title' | 'getBlock'> {
  /** The source is an old disk of this cluster. No other source is asked for the lists of shards. */
  readonly hasShardLists?: boolean
}

/** Why the members lack blocks. */
type Failure = NoSpaceError | string

interface Copy {
  readonly source: BlockSource
  readonly hasShardLists: boolean
  readonly destination: Destination
  readonly progress: CopyProgress
  readonly onProgress: (progress: Readonly<CopyProgress>) => void
}

/**
 * Copies the pins of which no peer has a verified copy. Of an incomplete pin, it copies all that the source has. Does
 * nothing for a source without `getBlock`.
 *
 * @returns the totals, and the reason for each pin that has failed. Such a pin stops no other.
 * @throws {SourceError} when the source stops responding, or refuses the token. Errors of the destination pass
 *   unchanged.
 */
export async function copyContent(
  { title, getBlock, hasShardLists = false }: ContentSource,
  pins: readonly PinToCopy[],
  destination: Destination,
  onProgress: (progress: Readonly<CopyProgress>) => void = () => {},
): Promise<Readonly<CopyProgress>> {
  const progress: CopyProgress = { pins: 0, bytes: 0, failures: new Map() }
  if (getBlock === undefined) return progress

  const copy = { source: { title, getBlock }, hasShardLists, destination, progress, onProgress }
  while (progress.pins < pins.length) {
    const batch = pins.slice(progress.pins, progress.pins + MAX_CIDS_ASKED)
    await copyBatch(copy, batch)
    progress.pins += batch.length
  }
  return progress
}

async function copyBatch(copy: Copy, batch: readonly PinToCopy[]): Promise<void> {
  const { destination, progress } = copy
  const lacking = await findLacking(batch, destination)
  const shardsOf = ({ cid, mode }: PinToCopy): readonly CID[] =>
    mode === 'recursive' ? (lacking.get(cidKey(cid)) ?? []) : []

  const whole = batch.filter((pin) => lacking.has(cidKey(pin.cid)) && shardsOf(pin).length === 0)
  const tooLarge = whole.length === 0 ? [] : await copyFitting(copy, whole)

  const wanted = whole.filter((pin) => !tooLarge.includes(pin))
  const cids = wanted.map(({ cid }) => cid)
  if (cids.length > 0) await destination.retry(cids, { dryRun: false })
  await checkKept(wanted, destination, progress)

  for (const pin of batch) {
    const shards = shardsOf(pin)
    if (shards.length > 0 || tooLarge.includes(pin)) await passOn(copy, pin.cid, shards)
  }
}

/** The pins without a copy, by `cidKey`, each with its shards without a copy. */
async function findLacking(
  pins: readonly PinToCopy[],
  destination: Destination,
): Promise<ReadonlyMap<string, readonly CID[]>> {
  const asked = new Map(pins.map(({ cid }) => [cidKey(cid), cid]))
  const ask = (): Promise<readonly CID[]> => destination.retry([...asked.values()], { dryRun: true, shards: true })
  const lacking = new Map<string, CID[]>()

  // A pin that is also a shard of another pin is listed twice, and would hide where the shards of that pin end.
  let listed = await ask()
  for (const [key, { length }] of Map.groupBy(listed, cidKey)) {
    if (length > 1 && asked.delete(key)) lacking.set(key, [])
  }
  if (lacking.size > 0) listed = await ask()

  let shards: CID[] = []
  for (const cid of listed) {
    if (asked.has(cidKey(cid))) {
      shards = []
      lacking.set(cidKey(cid), shards)
    } else {
      shards.push(cid)
    }
  }
  return lacking
}

/**
 * First copies the pins that fit together. Each other pin is checked afterwards, because it may share their blocks.
 *
 * @returns the pins that do not fit, and that other members may keep.
 */
async function copyFitting(copy: Copy, pins: readonly PinToCopy[]): Promise<readonly PinToCopy[]> {
  const { source, destination, progress, onProgress } = copy
  const storage = await destination.storage()
  const bytesBefore = progress.bytes

  const together = new Walk(source, destination, progress, pins, storage && spaceOf(storage).roomBytes)
  while (await together.step()) onProgress(progress)

  const tooLarge: PinToCopy[] = []
  for (const pin of together.postponed) {
    const node: DagSpaceComponents = {
      // The peer reports the copied bytes as reclaimable until they have their pins.
      measureUnlessFits: async () => storage && addPinned(storage, progress.bytes - bytesBefore),
      has: (cids) => destination.has(cids),
      read: (cid) => readChecked(source, cid, pin.cid),
    }

    const { refusal } = await checkDagSpace(node, pin.cid)
    if (refusal === undefined) {
      const alone = new Walk(source, destination, progress, [pin])
      while (await alone.step()) onProgress(progress)
    } else if (((await destination.find(pin.cid))?.replicationFactorMin ?? 0) > 0) {
      tooLarge.push(pin)
    } else {
      noteNoRoom(progress, pin.cid, refusal)
    }
  }
  return tooLarge
}

function addPinned(storage: IpfsStorage, bytes: number): IpfsStorage {
  const { usedBytes, freeBytes, reclaimableBytes = 0 } = storage
  const grownBytes = Math.min(bytes, freeBytes)
  return {
    ...storage,
    usedBytes: usedBytes + grownBytes,
    freeBytes: freeBytes - grownBytes,
    reclaimableBytes: Math.max(0, reclaimableBytes - (bytes - grownBytes)),
  }
}

/** A full peer makes room for new blocks by deleting those of an incomplete copy. */
async function checkKept(
  pins: readonly PinToCopy[],
  destination: Destination,
  { failures }: CopyProgress,
): Promise<void> {
  const cids = pins.flatMap(({ cid, mode }) => (mode === 'recursive' && cid.multihash.code !== IDENTITY ? cid : []))
  const areStored = cids.length === 0 ? [] : await destination.has(cids)
  for (const cid of cids.filter((each, at) => !areStored[at] && !failures.has(each.toString()))) {
    failures.set(cid.toString(), `the peer lacks blocks of ${cid.toString()} after the copy; check its free space`)
  }
}

/** Copies one pin to any members. Its holders then gather the blocks, or shard the pin. */
async function passOn(copy: Copy, root: CID, shards: readonly CID[]): Promise<void> {
  const { destination, progress } = copy
  const source = { ...copy.source, getBlock: (cid: CID) => copy.source.getBlock(cid, root) }

  const listed = copy.hasShardLists ? shards : []
  let shardFailure: Failure | undefined
  for (const shard of listed) {
    const result = await sendDag({ ...copy, source }, shard)
    if (!(shardFailure instanceof NoSpaceError)) shardFailure = result ?? shardFailure
  }

  // Apart from the lists, the blocks of the shards are also below the root.
  let failure = listed.length === 0 || typeof shardFailure === 'string' ? await sendDag(copy, root) : shardFailure
  if (shards.length > 0 && (await destination.has(shards, STORED_ANYWHERE)).includes(false)) {
    failure ??=
      shardFailure ??
      `the peers lack the list of a shard of ${root.toString()}; run \`pinset state import-blocks\` with an old disk`
  }

  await destination.retry([root], { dryRun: false })
  if (failure instanceof NoSpaceError) noteNoRoom(progress, root, failure)
  else if (failure !== undefined) progress.failures.set(root.toString(), failure)
}

function noteNoRoom(progress: CopyProgress, cid: CID, { message }: Error): void {
  progress.failures.set(cid.toString(), message)
  progress.withoutRoom ??= new Set()
  progress.withoutRoom.add(cid.toString())
}

/**
 * Sends what all members lack as one upload, so that the peer can divide it.
 *
 * @returns why the members still lack blocks.
 */
async function sendDag(copy: Copy, cid: CID): Promise<Failure | undefined> {
  const { source, destination, progress, onProgress } = copy
  const read: Uint8Array[] = []
  const sink: Sink = {
    has: (cids) => destination.has(cids, { members: true }),
    store: async (car) => read.push(...car.slice(1)),
  }
  const own: CopyProgress = { ...progress, failures: new Map() }
  const walk = new Walk(source, sink, own, [{ cid, mode: 'recursive' }])

  await walk.step()
  const firstBlock = read.splice(0)
  if (firstBlock.length === 0) return own.failures.get(cid.toString())

  // An error of the source must not look like an error of the peer.
  let step = Promise.resolve(true)
  async function* writeCar(): AsyncGenerator<Uint8Array> {
    yield carHeader([])
    for (step = walk.step(); yield* keepAlive(step.catch(() => false)); step = walk.step()) {
      yield* read.splice(0)
      onProgress({ ...progress, bytes: own.bytes })
    }
    // The holders begin when they find the first block. The other blocks must be in place by then.
    yield* await step.then(
      () => firstBlock,
      () => [],
    )
  }

  try {
    await destination.store(writeCar(), await chooseRoute(copy, cid, walk.declaredBytes))
  } catch (error) {
    if (error instanceof NoSpaceError) return error
    throw error
  }

  await step
  progress.bytes = own.bytes
  return own.failures.get(cid.toString()) ?? (await findLoss(copy, cid))
}

/** Yields CAR sections until the work has ended. */
async function* keepAlive<Result>(work: Promise<Result>): AsyncGenerator<Uint8Array, Result> {
  while (!(await waitBriefly(work, KEEP_ALIVE_MS))) {
    const bytes = new Uint8Array()
    yield Buffer.concat(carSection({ cid: cidOf(bytes, 'raw', 'sha2-256', 1), bytes }))
  }
  return await work
}

async function chooseRoute({ source, destination }: Copy, root: CID, declaredBytes: number): Promise<Route> {
  const { placement, bytes, replicationFactorMin = 1, userAllocations = [] } = (await destination.find(root)) ?? {}
  // A pin with a size has its space already, and may lack only a part.
  const copies = bytes === undefined ? Math.max(1, replicationFactorMin) : 1
  const pin = { replicationFactorMin: copies, replicationFactorMax: copies, userAllocations }
  const isNamed = userAllocations.length > 0
  // A known size counts in the queue of the named peer already. A reservation would count it twice.
  if (isNamed && bytes !== undefined) return { pin, expectedBytes: 0, sizing: 'counted' }
  if (placement?.kind !== 'peers') return { pin, expectedBytes: 0 }

  const members: Pick<DagSpaceComponents, 'has' | 'read'> = {
    has: (cids) => destination.has(cids, { members: true }),
    read: (cid) => readChecked(source, cid, root),
  }
  const stored = await sumStoredBytes(members, root)
  // An unknown size is sent as 0. With a size that is too high, the peer would refuse each retry.
  const expectedBytes = stored.isCutOff ? 0 : Math.max(0, (bytes ?? declaredBytes) - stored.bytes)
  if (isNamed) return { pin, expectedBytes }

  // The blocks of an update go to the holders of its pin, if they have room.
  return { pin: { ...pin, pinUpdate: root }, expectedBytes }
}

/** Like `checkKept`, for a DAG on several members. Reads only the blocks above the parts that a member has whole. */
async function findLoss({ source, destination }: Copy, root: CID): Promise<string | undefined> {
  let isLost = false
  const sink: Sink = {
    async has(cids) {
      const stored = cids.filter((cid) => cid.multihash.code !== IDENTITY)
      isLost ||= (await destination.has(stored, STORED_ANYWHERE)).includes(false)
      return isLost ? cids.map(() => true) : await destination.has(cids, { members: true })
    },
    store: async () => {},
  }

  const failures = new Map<string, string>()
  const walk = new Walk(source, sink, { pins: 0, bytes: 0, failures }, [{ cid: root, mode: 'recursive' }])
  while (await walk.step()) {
    if (isLost) return `the peers lack blocks of ${root.toString()} after the copy; check their free space`
  }
  return failures.get(root.toString())
}
