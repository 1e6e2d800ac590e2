/**
 * The process of the IPFS node: `node main.js SETTINGS [TURN_BYTES]`, with `NodeSettings` as JSON. With `TURN_BYTES`,
 * it uses the upload limit of its parent.
 *
 * When it is ready or cannot start, it prints one line of JSON. It writes its log to stderr, one JSON object per line.
 * It ends on SIGTERM and SIGINT, and when its standard input closes, which happens when its parent ends.
 */
import { type LogFields, type Logger, toError } from '@pinset/interface'
import { tuneIpfsNodeHeap } from '@pinset/resources'
import { stderr, stdin, stdout } from 'node:process'

import { ParentLimit } from './parent-limit.ts'
import { serve } from './serve.ts'
import { parseSettings } from './settings.ts'

/** Time limit for closing the parts. Data on disk is safe in any case. */
const CLOSE_MS = 5_000
const ANSWER_MS = 500

const write = (level: string, msg: string, fields: LogFields = {}): void => {
  const err = fields['err'] instanceof Error ? { err: messageOf(fields['err']) } : {}
  stderr.write(`${JSON.stringify({ level, msg, ...fields, ...err })}\n`)
}
/** Some errors have their reason only in `cause`. */
const messageOf = ({ message, cause }: Error): string =>
  cause instanceof Error && !message.includes(cause.message) ? `${message}: ${cause.message}` : message
const logger: Logger = {
  debug: (msg, fields) => (process.env['PINSET_LOG'] === 'debug' ? write('debug', msg, fields) : undefined),
  info: (msg, fields) => write('info', msg, fields),
  warn: (msg, fields) => write('warn', msg, fields),
  error: (msg, fields) => write('error', msg, fields),
}

/**
 * `process.exit` waits for all file operations, and a read from a broken disk never ends. So the process kills itself.
 */
const end = (): void => {
  process.removeAllListeners('SIGTERM')
  process.kill(process.pid, 'SIGTERM')
}

tuneIpfsNodeHeap()

// The files of the node include its private key.
process.umask(0o077)

/** Ends the process, so that the parent restarts it. Running calls get their responses first. */
const onBroken = (err: unknown): void => {
  logger.error('The IPFS node has to open its store again; it restarts', { err })
  setTimeout(end, ANSWER_MS)
}

try {
  const [settings, turnBytes] = process.argv.slice(2)
  const uploadLimit = turnBytes === undefined ? undefined : new ParentLimit(Number(turnBytes))
  const node = await serve({ logger, uploadLimit, onBroken }, parseSettings(settings))
  let isClosing = false
  const stop = (): void => {
    if (isClosing) return
    isClosing = true
    setTimeout(end, CLOSE_MS)
    void node
      .close()
      .catch((err: unknown) => logger.error('The IPFS node did not close cleanly', { err }))
      .finally(end)
  }
  process.on('SIGTERM', stop).on('SIGINT', stop)
  stdin.on('end', stop).on('close', stop).on('error', stop).resume()
  stdout.on('error', stop)
  stdout.write(`${JSON.stringify({ id: node.libp2p.peerId.toString() })}\n`)
  uploadLimit?.connect(stdin, stdout)
} catch (err) {
  logger.error('The IPFS node cannot start', { err })
  stdout.write(`${JSON.stringify({ error: messageOf(toError(err)) })}\n`)
  process.exit(1)
}
