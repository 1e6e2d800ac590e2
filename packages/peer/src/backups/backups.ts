/**
 * Writes the pinset to a file at regular times, so that an operator can return to it after a mistake. `pinset state import` reads the files.
 *
 * An empty pinset is not written: after somebody has removed all pins, the old files are worth more.
 */
import { pause, Worker } from '@pinset/dag'
import { EXPORTED_REQUEST, exportedRequests } from '@pinset/endpoints'
import {
  type BackupStatus,
  type Consensus,
  type Logger,
  messageOf,
  NoSpaceError,
  type PinsetView,
} from '@pinset/interface'
import { createWriteStream } from 'node:fs'
import { mkdir, readdir, rename, rm, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'

import { atEnd } from '../at-end.ts'
import { syncDirectory } from '../repo/data-directory.ts'

/** The pause after the start, after a failure, and while there are no pins. People often import a long list right after the first start. */
const RETRY_MS = 600_000
const MAX_PAUSE_MS = 86_400_000
const CHUNK_CHARACTERS = 65_536
/** The peer needs this space for its log. */
const RESERVED_BYTES = 256 << 20
const MAX_BYTES_PER_PIN = 256
const FILE = /^pins-(\d{4}-\d\d-\d\dT)(\d\d)-(\d\d)-(\d\d)Z\.ndjson\.gz$/u

export interface BackupsInit {
  /** The folder of the backups. Created when it is needed. */
  readonly directory: string
  readonly everyMs: number
  /** Number of files. 0: write none. */
  readonly keep: number
  /** @default 600000 */
  readonly firstAfterMs?: number
}

export interface Backups extends Pick<Worker, 'stop'> {
  /** Undefined if this peer writes no backups. */
  readonly status: BackupStatus | undefined
}

export function startBackups(
  { consensus, logger }: { readonly consensus: Pick<Consensus, 'state' | 'status'>; readonly logger: Logger },
  { directory, everyMs, keep, firstAfterMs = RETRY_MS }: BackupsInit,
): Backups {
  let status: BackupStatus = { lastMs: null, failure: null }

  /** @returns how long to wait for the next attempt. */
  const writeIfDue = async (signal: AbortSignal): Promise<number> => {
    // Either the clock was wrong when it wrote a file of the future, or it is wrong now. So such a file stays, and does not count.
    const past = (await backupsIn(directory)).filter((backup) => backup.timeMs <= Date.now())
    const lastMs = past.at(-1)?.timeMs ?? null
    status = { ...status, lastMs }
    const waitMs = lastMs === null ? 0 : lastMs + everyMs - Date.now()
    if (waitMs > 0) return waitMs
    if (consensus.status().relation !== 'member') return RETRY_MS
    await using view = await consensus.state()
    if (view.count === 0) return Math.min(RETRY_MS, everyMs)
    const timeMs = Date.now()
    await write(directory, view, timeMs, signal)
    status = { lastMs: timeMs, failure: null }
    const written = (await backupsIn(directory)).filter((backup) => backup.timeMs <= timeMs)
    for (const { name } of written.slice(0, -keep)) await rm(join(directory, name))
    return everyMs
  }

  const worker = new Worker({ task: 'write a backup', logger, firstAfterMs }, async (signal) => {
    try {
      return Math.min(await writeIfDue(signal), MAX_PAUSE_MS)
    } catch (error) {
      signal.throwIfAborted()
      const failure = messageOf(error)
      status = { ...status, failure }
      const message = 'The backup of the pinset could not be written. The peer tries again in 10 minutes'
      logger.error(message, { directory, reason: failure })
      return RETRY_MS
    }
  })
  if (keep > 0) void worker.start()
  return {
    get status() {
      return keep > 0 ? status : undefined
    },
    stop: () => worker.stop(),
  }
}

async function write(directory: string, view: PinsetView, timeMs: number, signal: AbortSignal): Promise<void> {
  await mkdir(directory, { recursive: true, mode: 0o700 })
  const { bavail, bsize } = await statfs(directory)
  if (bavail * bsize < RESERVED_BYTES + view.count * MAX_BYTES_PER_PIN)
    throw new NoSpaceError(
      'the disk is nearly full; free some space, or keep fewer backups with the setting backups.keep',
    )
  const temporary = join(directory, 'new')
  await using _ = atEnd(() => rm(temporary, { force: true }))
  const file = createWriteStream(temporary, { mode: 0o600, flush: true })
  await pipeline(linesOf(view, signal), createGzip(), file, { signal })
  const time = new Date(timeMs).toISOString().replace(/\.\d+Z$/u, 'Z')
  await rename(temporary, join(directory, `pins-${time.replaceAll(':', '-')}.ndjson.gz`))
  await syncDirectory(directory)
}

/** The oldest first. */
export async function backupsIn(
  directory: string,
): Promise<readonly { readonly name: string; readonly timeMs: number }[]> {
  const names: string[] = await readdir(directory).catch(() => [])
  return names.toSorted().flatMap((name) => {
    const [, day, hour, minute, second] = FILE.exec(name) ?? []
    return day === undefined ? [] : [{ name, timeMs: Date.parse(`${day}${hour}:${minute}:${second}Z`) }]
  })
}

/** Gives other work of the peer a turn after each chunk. */
async function* linesOf(view: PinsetView, signal: AbortSignal): AsyncGenerator<string> {
  let held = ''
  for await (const record of view.pins({ signal })) {
    for (const request of exportedRequests(record)) held += `${JSON.stringify(EXPORTED_REQUEST.write(request))}\n`
    if (held.length < CHUNK_CHARACTERS) continue
    yield held
    held = ''
    await pause()
  }
  yield held
}
