/**
 * The sources of `pinset state import URL` and `import-blocks`. The command reads them, so the peer needs no token
 * and no way to reach them.
 */
import { ALL_PEERS } from '@pinset/interface'
import { bytesText, countText, numberText } from '@pinset/model'
import {
  type ContentSource,
  copyContent,
  type Destination,
  hideSecrets,
  openSource,
  type PinToCopy,
  type Source,
} from '@pinset/sources'
import { randomUUID } from 'node:crypto'

import { type CommandError, refusal } from '../command-error.ts'
import type { Context } from '../context.ts'
import { someOf } from '../options/names.ts'
import { tokenFrom } from '../options/secrets.ts'

/** Without these options, the default of the cluster could send the blocks to other members. */
const STAYS_HERE = { replicationFactorMin: ALL_PEERS, replicationFactorMax: ALL_PEERS }
const MAKE_ROOM = 'the peers have too little room. Add machines with `pinset invite`, and run the command again'

/** Why some content was not copied. */
export interface CopyFailure {
  readonly error: CommandError
  /** By the text of each CID. */
  readonly reasons: ReadonlyMap<string, string>
  /** The keys of `reasons` that do not fit. */
  readonly withoutRoom: ReadonlySet<string>
}

export interface RemoteSource extends Source {
  /**
   * Copies the content of recorded pins.
   *
   * @returns undefined if all content was copied.
   */
  copy(pins: readonly PinToCopy[]): Promise<CopyFailure | undefined>
}

/**
 * Finds out what kind of service has this URL. From now on, the messages of the command hide its token.
 *
 * @throws {SourceError} when the service does not respond, or refuses the token.
 */
export async function openRemoteSource(context: Context, url: string, tokenFile?: string): Promise<RemoteSource> {
  const { progress, signal } = context
  const token = await tokenFrom(tokenFile, context.io)
  context.hideSecrets = (text) => hideSecrets(text, url, token)

  const onPause = (pauseMs: number): void => progress.show(`the source is busy; waiting ${Math.ceil(pauseMs / 1000)} s`)
  const source = await openSource(url, { token, onPause, signal })
  context.note(`reading the pins of ${source.title}`)
  const advice = 'the peers keep searching for public pins, and --origin names another place'
  return { ...source, copy: (pins) => copyPins(context, source, pins, advice) }
}

/** @param advice - for content that the source lacks. */
export async function copyPins(
  context: Context,
  source: ContentSource,
  pins: readonly PinToCopy[],
  advice: string,
): Promise<CopyFailure | undefined> {
  const { client, progress } = context
  // These CAR files have no roots, and their pins are recorded already.
  const uploadId = randomUUID()
  const destination: Destination = {
    ...client,
    // Not every user may see a shard.
    find: async (cid) => (await client.get(cid).catch(() => undefined))?.pin,
    // The planner takes all requests with one id for parts of the same DAG. So each passed-on pin is its own upload.
    store: async (car, route) =>
      await client.addCar(car, route ? { ...route, uploadId: randomUUID() } : { pin: STAYS_HERE, uploadId }),
    // Not every user may see the disk.
    storage: async () => (await client.id().catch(() => undefined))?.storage ?? undefined,
  }

  const {
    bytes,
    failures,
    withoutRoom = new Set<string>(),
  } = await copyContent(source, pins, destination, (done) =>
    progress.show(`copied ${bytesText(done.bytes)}, and ${numberText(done.pins)} of ${countText(pins.length, 'pin')}`),
  ).catch((error: unknown) => {
    context.note('the content is not complete; to continue, run the same command again')
    throw error
  })

  progress.remove()
  if (bytes > 0) context.note(`copied ${bytesText(bytes)}`)
  for (const line of someOf([...failures].map(([cid, reason]) => `${cid}: ${reason}`))) context.note(line)
  if (failures.size === 0) return undefined

  const error = refusal(`cannot copy ${countText(failures.size, 'pin')}; ${withoutRoom.size > 0 ? MAKE_ROOM : advice}`)
  return { error, reasons: failures, withoutRoom }
}
