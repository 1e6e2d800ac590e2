/** `pinset start`. */
import type { Logger } from '@pinset/interface'
import { Command } from 'commander'
import { execFile } from 'node:child_process'
import process from 'node:process'
import { promisify } from 'node:util'

import { CommandError } from '../command-error.ts'
import type { Context } from '../context.ts'
import type { PeerModule } from '../io.ts'
import { example } from '../options/arguments.ts'
import { quoted } from '../output/format.ts'

export function startCommand(context: Context): Command {
  const command = new Command('start')
    .description(
      'Run the peer of the data directory until Ctrl-C or SIGTERM. Set PINSET_LOG to debug, info, warn, error or silent to see more or less of its log.',
    )
    .summary('Run a peer until you press Ctrl-C')
    .action(() => start(context))
  return example(command, 'pinset start', 'PINSET_LOG=debug pinset start --data /srv/bob')
}

async function start(context: Context): Promise<void> {
  const { interrupt } = context.io
  if (context.options.api !== undefined) {
    throw new CommandError(`\`pinset start\` takes no --api; run \`pinset config api.listen HOST:PORT\` first`)
  }
  const { createLogger } = await import('../output/logger.ts') // only this command needs the libraries for logs
  const logger = createLogger(context.io)
  const { startPeer } = await context.io.loadPeer()
  let running: Awaited<ReturnType<PeerModule['startPeer']>>
  try {
    running = await startPeer({ directory: context.directory, env: context.io.env, logger, signal: interrupt })
  } catch (error) {
    if (interrupt.aborted) return
    throw errorWithDataOption(error, context.options.data)
  }
  try {
    const { api, peerId, addresses } = running
    await context.print(
      { pid: process.pid, peerId, api, addresses },
      (value) => value,
      () => `pinset ready: ${api}`,
    )
    if (context.io.stdout.isTTY === true && !context.json)
      context.note('Open this address in a browser on this machine. Press Ctrl-C to stop the peer.')
    await notifyReady(context.io.env, logger)
    await Promise.race([aborted(interrupt), running.failed])
    logger.info('Stopping', { signal: String(interrupt.reason) })
  } finally {
    await running.stop()
  }
}

/** Messages of a peer name commands for the default directory. */
export function withDataOption(message: string, data: string | undefined): string {
  if (data === undefined) return message
  return message.replaceAll(/`pinset (?:config|init|start)\b/gu, (words) => `${words} --data ${quoted(data)}`)
}

export function errorWithDataOption(error: unknown, data: string | undefined): unknown {
  if (!(error instanceof Error)) return error
  const message = withDataOption(error.message, data)
  return message === error.message ? error : new CommandError(message, { cause: error })
}

/** Tells systemd that the peer is ready, so that `systemctl start` waits for this moment. Needs `Type=notify` in the unit file. */
async function notifyReady(env: Readonly<Record<string, string | undefined>>, logger: Logger): Promise<void> {
  if (!env['NOTIFY_SOCKET']) return
  // Node.js has no datagram sockets with a path, so a program of systemd sends the message.
  await promisify(execFile)('systemd-notify', ['--ready']).catch((err: unknown) =>
    logger.warn('Cannot tell systemd that the peer is ready. Set Type=simple in its unit file', { err }),
  )
}

export function aborted(signal: AbortSignal): Promise<'interrupted'> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve('interrupted')
    else signal.addEventListener('abort', () => resolve('interrupted'), { once: true })
  })
}
