/**
 * Stops `pinset start` from another process, with a request file in the data directory. The peer deletes the file, and
 * stops.
 *
 * A signal would not do: on Windows it kills at once, and after a crash another program may have the process id in
 * `run.json`.
 */
import { describeErrno } from '@pinset/config'
import { attempt } from '@pinset/model'
import { addAbortListener } from 'node:events'
import { existsSync, realpathSync, watch } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

import { CommandError } from '../command-error.ts'
import { findRunningPeer, isAlive } from './target.ts'

const PEER_POLL_MS = 5_000
const COMMAND_POLL_MS = 50
const ACCEPT_MS = 15_000

/**
 * Stops the peer of this directory cleanly. Resolves when its process has ended.
 *
 * @returns false if no peer was running.
 * @throws {CommandError} without the right to write to the directory, or if the peer does not accept the request.
 */
export async function stopPeer(directory: string, { signal }: { readonly signal: AbortSignal }): Promise<boolean> {
  const pid = findRunningPeer(directory)?.pid
  if (pid === undefined) return false

  const request = join(directory, `stop-${pid}`)
  const failure = (reason: string): CommandError =>
    new CommandError(`process ${pid} was not stopped: ${reason}. If it is the peer of ${directory}, end it yourself`)

  // Root may run this command, and must not follow a link that the owner of the directory has placed.
  await rm(request, { force: true })
    .then(() => writeFile(request, '', { flag: 'wx' }))
    .catch((error: unknown) => Promise.reject(failure(describeErrno(error))))

  try {
    const endMs = performance.now() + ACCEPT_MS
    while (isAlive(pid)) {
      if (performance.now() > endMs && existsSync(request)) throw failure('it does not respond')
      await sleep(COMMAND_POLL_MS, undefined, { signal })
    }
    return true
  } finally {
    await rm(request, { force: true })
  }
}

/** Resolves when `stopPeer` asks this process to stop, or when the signal is aborted. */
export async function waitForStop(directory: string, { signal }: { readonly signal: AbortSignal }): Promise<void> {
  const request = join(directory, `stop-${process.pid}`)
  const stopping = Promise.withResolvers<void>()
  const accept = (): void => void rm(request).then(stopping.resolve, () => {}) // There may be no request.

  // Some file systems report no changes, and the system may have no watches left.
  const timer = setInterval(accept, PEER_POLL_MS).unref()
  using _ = addAbortListener(signal, () => stopping.resolve())
  const watcher = attempt(() =>
    watch(realpathSync.native(directory), { persistent: false }, accept).on('error', () => {}),
  )

  accept()
  await stopping.promise
  clearInterval(timer)
  watcher?.close()
}
