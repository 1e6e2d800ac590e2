/**
 * The options of Kubo's commands, as the IPFS proxy reads them. Source: https://docs.ipfs.tech/reference/kubo/rpc/, Kubo 0.43.
 *
 * An option that is not in this table must be implemented by its command. Otherwise the command refuses it.
 */
import { InvalidRequestError } from '@pinset/interface'

interface CommandOptions {
  /** The long name for each short name. */
  readonly aliases?: Readonly<Record<string, string>>
  /** Clients send these options, but they change nothing in Kubo's JSON response. Most of them select files or format the output on the client. */
  readonly inert?: readonly string[]
  /** The reason why the option must be off. */
  readonly refused?: Readonly<Record<string, string>>
}

const GLOBAL = {
  aliases: { c: 'config', D: 'debug', enc: 'encoding', h: 'help', L: 'offline', local: 'offline' },
  inert: ['api', 'api-auth', 'config', 'config-file', 'debug', 'help', 'repo-dir', 'stream-channels'],
} satisfies CommandOptions

/**
 * `kubo-rpc-client` 7 also puts its own settings into the URL, as `NAME` or `NAME=VALUE`. Kubo does not know them, and they ask for nothing:
 * for example, `path` is also a part of the argument.
 */
const OF_JS_CLIENT: Readonly<Record<string, readonly string[]>> = {
  '*': ['headers', 'preload', 'signal'],
  add: ['block-write-concurrency', 'file-import-concurrency'],
  'block/get': ['local-resolve', 'path'],
  'block/put': ['version=1'],
  'dag/put': ['version=1'],
  'dag/resolve': ['path'],
  'pin/add': ['lock', 'stream'],
  'pin/ls': ['paths'],
}

const ANNOUNCED = 'the peers announce public pins by themselves, and never announce private pins'
const PROVIDE = { 'fast-provide-root': ANNOUNCED, 'fast-provide-dag': ANNOUNCED, 'fast-provide-wait': ANNOUNCED }
const FETCH = { ...PROVIDE, offline: 'the peers fetch the blocks of a pin that they do not have' }
const BIG_BLOCK = { 'allow-big-block': 'other peers cannot fetch blocks of more than 2 MiB' }
const FILESTORE = 'the peers keep copies of the content, not references to files on your disk'
const MTIME = 'use --preserve-mtime to keep the dates of the files'
const PROGRESS = { aliases: { p: 'progress' }, inert: ['progress'] }

const COMMANDS: Readonly<Record<string, CommandOptions>> = {
  add: {
    aliases: {
      E: 'empty-dirs',
      H: 'hidden',
      n: 'only-hash',
      p: 'progress',
      q: 'quiet',
      Q: 'quieter',
      r: 'recursive',
      s: 'chunker',
      t: 'trickle',
      w: 'wrap-with-directory',
    },
    inert: [
      'dereference-args',
      'dereference-symlinks',
      'hidden',
      'ignore',
      'ignore-rules-path',
      'inline-limit',
      'quiet',
      'quieter',
      'recursive',
      'stdin-name',
    ],
    refused: {
      ...PROVIDE,
      fscache: FILESTORE,
      inline: 'content inside of a CID has no block that the peers could pin',
      mode: 'use --preserve-mode to keep the permissions of the files',
      mtime: MTIME,
      'mtime-nsecs': MTIME,
      nocopy: FILESTORE,
      'to-files': 'the files of MFS belong to one IPFS node; use --pin-name to give a name',
    },
  },
  'block/put': { aliases: { f: 'format' }, refused: BIG_BLOCK },
  cat: { aliases: { l: 'length', o: 'offset', p: 'progress' }, inert: ['progress'] },
  'dag/export': PROGRESS,
  'dag/import': { inert: ['silent'], refused: { ...PROVIDE, ...BIG_BLOCK } },
  'dag/put': { refused: BIG_BLOCK },
  'dag/stat': { aliases: { p: 'progress' } },
  'files/stat': { aliases: { f: 'flush' }, inert: ['flush', 'format', 'hash', 'size'] },
  get: {
    aliases: { a: 'archive', C: 'compress', l: 'compression-level', o: 'output', p: 'progress' },
    inert: ['output', 'progress'],
  },
  id: { aliases: { f: 'format' }, inert: ['format'] },
  ls: { aliases: { l: 'long', s: 'stream', v: 'headers' }, inert: ['headers', 'long'] },
  'pin/add': { aliases: { n: 'name', r: 'recursive' }, refused: FETCH },
  'pin/ls': { aliases: { n: 'name', q: 'quiet', s: 'stream', t: 'type' }, inert: ['quiet'] },
  'pin/rm': { aliases: { r: 'recursive' } },
  'pin/update': { refused: FETCH },
  refs: { aliases: { e: 'edges', r: 'recursive', u: 'unique' } },
  'repo/gc': { aliases: { q: 'quiet' }, inert: ['quiet'] },
  'repo/stat': { aliases: { H: 'human', s: 'size-only' }, inert: ['human'] },
  // These options apply only to names of IPNS.
  resolve: {
    aliases: { dhtrc: 'dht-record-count', dhtt: 'dht-timeout', r: 'recursive' },
    inert: ['dht-record-count', 'dht-timeout', 'recursive'],
  },
  version: { aliases: { n: 'number' }, inert: ['all', 'commit', 'number', 'repo'] },
}

/**
 * The options of a call that its command has to implement, by their long names.
 *
 * @param command - such as `pin/add`.
 * @throws {InvalidRequestError} for an option that Pinset does not support. The message has the reason.
 */
export function effectiveOptions(command: string, query: URLSearchParams): URLSearchParams {
  const { aliases = {}, inert = [], refused = {} } = COMMANDS[command] ?? {}
  const unused = new Set([
    'arg',
    ...GLOBAL.inert,
    ...inert,
    ...['*', command].flatMap((key) => OF_JS_CLIENT[key] ?? []),
  ])
  const effective = new URLSearchParams()
  for (const [given, value] of query) {
    const name = valueOf(aliases, given) ?? valueOf(GLOBAL.aliases, given) ?? given
    const reason = valueOf(refused, name)
    if (name === 'encoding') {
      if (value !== 'json') throw new InvalidRequestError('option encoding is not supported, except for json')
    } else if (reason !== undefined) {
      if (!/^(?:0|f|false)$/iu.test(value)) throw new InvalidRequestError(`option ${name} is not supported: ${reason}`)
    } else if (!unused.has(name) && !unused.has(`${name}=${value}`)) effective.append(name, value)
  }
  return effective
}

function valueOf(record: Readonly<Record<string, string>>, name: string): string | undefined {
  return Object.hasOwn(record, name) ? record[name] : undefined
}
