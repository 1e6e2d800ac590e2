/** `pinset start`. */
import type { Logger } from '@pinset/interface'
import childProcess from 'node:child_process'
import process from 'node:process'
import { aborted, promisify } from 'node:util'

import { CommandError } from '../command-error.ts'
import type { Command, Flags } from '../command.ts'
import { isInContainer } from '../connection/container.ts'
import { waitForStop } from '../connection/stop-peer.ts'
import { signInUrl } from '../connection/target.ts'
import type { Context } from '../context.ts'
import type { Io, PeerModule } from '../io.ts'
import { textFrom } from '../options/secrets.ts'

type Bootstrap = Parameters<PeerModule['startPeer']>[0]['bootstrap']

export const UNATTENDED_OPTIONS = {
  '--peers <addresses>':
    'create the peer if it is missing, and form or join the cluster of these machines: host names or multiaddrs, with commas between them. Use the same list everywhere (env PINSET_PEERS)',
  '--secret <file>':
    'with --peers: a file with the output of `openssl rand -hex 32`, the same on all machines (env PINSET_SECRET_FILE, or the text in PINSET_SECRET)',
} as const

type StartFlags = Flags<typeof UNATTENDED_OPTIONS>

export const START: Command = {
  isLocal: true,
  summary: 'Run a peer until you press Ctrl-C',
  description:
    'Run the peer of the data directory until Ctrl-C or SIGTERM. Set PINSET_LOG to debug, info, warn, error or silent to see more or less of its log.',
  options: UNATTENDED_OPTIONS,
  examples: [
    'pinset start',
    'PINSET_LOG=debug pinset start --data /srv/bob',
    'pinset start --peers nas,office,attic --secret secret',
  ],
  async run(context, flags: StartFlags) {
    if (context.options.api !== undefined) {
      throw new CommandError('this command takes no --api; run `pinset config api.listen HOST:PORT` first')
    }
    await runPeer(context, await bootstrapFrom(flags, context.io))
  },
}

/**
 * Runs the peer in this process. Resolves when it has stopped after a signal or `pinset down`.
 *
 * @throws the error of the peer, when it cannot start or fails later.
 */
export async function runPeer(context: Context, bootstrap: Bootstrap): Promise<void> {
  const { interrupt, env } = context.io
  const { createLogger } = await import('../output/logger.ts') // only this command needs the libraries for logs
  const logger = createLogger(context.io)
  const { startPeer } = await context.io.loadPeer()

  // `pinset down` must also end a start that waits for the other peers.
  const stopping = new AbortController()
  const signal = AbortSignal.any([interrupt, stopping.signal])
  const stopRequested = waitForStop(context.directory, { signal }).then(() => stopping.abort())
  const onWaiting = (): Promise<void> => notifyReady(env, logger)

  let running: Awaited<ReturnType<PeerModule['startPeer']>>
  try {
    running = await startPeer({ directory: context.directory, env, bootstrap, logger, onWaiting, signal })
  } catch (error) {
    if (signal.aborted) return
    stopping.abort()
    throw error
  }

  try {
    const { api, peerId, addresses } = running
    await context.print({ pid: process.pid, peerId, api, addresses }, `pinset ready: ${api}`)
    if (context.isTerminal && isInContainer(env)) {
      context.note('For the web page, get a token in this container: `pinset users add me --scope admin`')
    } else if (context.isTerminal) {
      context.note('Open this address in a browser on this machine. Press Ctrl-C to stop the peer.')
      context.note(`As an administrator: ${signInUrl(context.directory)}`)
    }
    await notifyReady(env, logger)

    await Promise.race([aborted(interrupt, context), stopRequested, running.failed])
    logger.info('Stopping', { signal: String(interrupt.reason ?? 'none') })
  } finally {
    await running.stop()
  }
}

/**
 * Returns the listed machines and their secret, from the flags or the environment. Undefined if both are missing.
 *
 * @throws {CommandError} when only one of them is given, or the secret cannot be read.
 */
export async function bootstrapFrom(flags: StartFlags, io: Io): Promise<Bootstrap> {
  const { PINSET_PEERS, PINSET_SECRET, PINSET_SECRET_FILE } = io.env
  const peers = flags.peers ?? (PINSET_PEERS || undefined)
  const file = flags.secret ?? (PINSET_SECRET_FILE || undefined)
  const secret = file === undefined ? PINSET_SECRET || undefined : await textFrom(file, io, 'secret')
  if (peers === undefined && secret === undefined) return undefined

  // With `pinset up`, a forgotten list would create a second cluster.
  if (peers === undefined) {
    throw new CommandError('a prepared secret needs the list of machines; add --peers, or set PINSET_PEERS')
  }
  if (secret === undefined) {
    throw new CommandError(
      '--peers needs a secret. Run `openssl rand -hex 32 > secret` once, copy the file to all machines, and add --secret secret',
    )
  }
  return { peers: peers.split(/[\s,]+/u).filter((entry) => entry !== ''), secret }
}

/**
 * Tells systemd that the peer is ready, so that `systemctl start` waits for this moment. Needs `Type=notify` in the
 * unit file.
 */
async function notifyReady(env: Readonly<Record<string, string | undefined>>, logger: Logger): Promise<void> {
  if (!env['NOTIFY_SOCKET']) return
  // Node.js has no datagram sockets with a path, so a program of systemd sends the message.
  await promisify(childProcess.execFile)('systemd-notify', ['--ready']).catch((err: unknown) =>
    logger.warn('Cannot tell systemd that the peer is ready. Set Type=simple in its unit file', { err }),
  )
}
