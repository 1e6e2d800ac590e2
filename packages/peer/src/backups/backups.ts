/**
 * Writes all agreed state to a file at regular times. `pinset cluster restore` reads the files.
 *
 * An empty pinset is not written: after somebody has removed all pins, the old files are worth more.
 */
import type { PinsetConsensus } from '@pinset/consensus/internal'
import { type BackupStatus, type Cluster, type Logger, messageOf } from '@pinset/interface'
import { saveBackup } from '@pinset/replica/internal'
import { Worker } from '@pinset/resources'
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'

/**
 * The pause after the start, after a failure, and while there are no pins. People often import a long list right after
 * the first start.
 */
const RETRY_MS = 600_000
const MAX_PAUSE_MS = 86_400_000
const FILE = /^pinset-(\d{4}-\d\d-\d\dT)(\d\d)-(\d\d)-(\d\d)Z\.backup$/u

interface BackupsComponents {
  readonly consensus: Pick<PinsetConsensus, 'backup' | 'state' | 'status'>
  readonly logger: Logger
}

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
  readonly create: Cluster['backup']
}

/** Writes backups in the background until `stop`. A failure is logged, and shown in `status`. */
export function startBackups(
  { consensus, logger }: BackupsComponents,
  { directory, everyMs, keep, firstAfterMs = RETRY_MS }: BackupsInit,
): Backups {
  let status: BackupStatus = { lastMs: null, failure: null }

  /** @returns how long to wait for the next attempt. */
  const writeIfDue = async (signal: AbortSignal): Promise<number> => {
    // Either the clock was wrong when it wrote a file of the future, or it is wrong now. So such a file stays, and does
    // not count.
    const past = (await backupsIn(directory)).filter((backup) => backup.timeMs <= Date.now())
    const lastMs = past.at(-1)?.timeMs ?? null
    status = { ...status, lastMs }
    const waitMs = lastMs === null ? 0 : lastMs + everyMs - Date.now()
    if (waitMs > 0) return waitMs

    if (consensus.status().relation !== 'member') return RETRY_MS
    await using view = await consensus.state()
    if (view.count === 0) return Math.min(RETRY_MS, everyMs)

    const timeMs = Date.now()
    await saveBackup(join(directory, nameAt(timeMs)), join(directory, 'new'), consensus.backup({ signal }))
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
    create: (options) => consensus.backup(options),
    stop: () => worker.stop(),
  }
}

function nameAt(timeMs: number): string {
  const time = new Date(timeMs).toISOString().replace(/\.\d+Z$/u, 'Z')
  return `pinset-${time.replaceAll(':', '-')}.backup`
}

/** The backup files in a folder, the oldest first. Empty if the folder cannot be read. */
export async function backupsIn(
  directory: string,
): Promise<readonly { readonly name: string; readonly timeMs: number }[]> {
  const names: string[] = await readdir(directory).catch(() => [])
  return names.toSorted().flatMap((name) => {
    const [, day, hour, minute, second] = FILE.exec(name) ?? []
    return day === undefined ? [] : [{ name, timeMs: Date.parse(`${day}${hour}:${minute}:${second}Z`) }]
  })
}
