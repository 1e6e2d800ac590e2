/**
 * The commands of Kubo's RPC API that the IPFS proxy takes, with their options. Source:
 * https://docs.ipfs.tech/reference/kubo/rpc/, Kubo 0.43.
 *
 * An option that is not in this table is refused. So are all commands that are not here, because they control the node
 * or its machine.
 */
import {
  bytes,
  DURATION,
  FLAG,
  number,
  type Options,
  type Policy,
  post,
  type RouteDefinition,
  TEXT,
  UNIXFS_OPTIONS,
  word,
} from '@pinset/endpoints'

export const API_PATH = '/api/v0/'

export interface Command extends Policy {
  /** The options that the handler implements. `arg` may come several times, so the handlers read it from the URL. */
  readonly query?: Options
  /** The long name for each short name. */
  readonly aliases?: Readonly<Record<string, string>>
  /**
   * Clients send these options, but they change nothing in Kubo's JSON response. Most of them select files or format
   * the output on the client.
   */
  readonly inert?: readonly string[]
  /**
   * `kubo-rpc-client` 7 also puts its own settings into the URL, as `NAME` or `NAME=VALUE`. Kubo does not know them,
   * and they ask for nothing: for example, `path` is also a part of the argument.
   */
  readonly ofJsClient?: readonly string[]
  /** The reason why the option must be off. */
  readonly refused?: Readonly<Record<string, string>>
  /**
   * Most commands have a body: an upload, or the arguments after the first one, if they come from the standard input of
   * `ipfs`.
   */
  readonly hasNoBody?: true
  readonly takesSeveralPaths?: true
}

/** The options of all commands. `offline` forbids the search for blocks. */
export const GLOBAL = {
  query: { 'cid-base': TEXT, 'upgrade-cidv0-in-output': FLAG, offline: FLAG, timeout: DURATION },
  aliases: { c: 'config', D: 'debug', enc: 'encoding', h: 'help', L: 'offline', local: 'offline' },
  inert: ['api', 'api-auth', 'config', 'config-file', 'debug', 'help', 'repo-dir', 'stream-channels'],
  ofJsClient: ['headers', 'preload', 'signal'],
}

const ANNOUNCED = 'the peers announce public pins by themselves, and never announce private pins'
const PROVIDE = { 'fast-provide-root': ANNOUNCED, 'fast-provide-dag': ANNOUNCED, 'fast-provide-wait': ANNOUNCED }
const FETCH = { ...PROVIDE, offline: 'the peers fetch the blocks of a pin that they do not have' }
const BIG_BLOCK = { 'allow-big-block': 'other peers cannot fetch blocks of more than 2 MiB' }
const FILESTORE = 'the peers keep copies of the content, not references to files on your disk'
const MTIME = 'use --preserve-mtime to keep the dates of the files'

const BYTES = number(0, Number.MAX_SAFE_INTEGER)
const UPLOAD = { scope: 'add', stream: 'upload' } as const
const READ = { scope: 'read', deadline: 'none' } as const
/** A command that may read many blocks counts as a file in the limits. */
const LONG_READ = { scope: 'read', stream: 'file' } as const

/** Commands that read the content at the paths in their arguments. */
export const READ_COMMANDS = {
  'block/get': { ...READ, ofJsClient: ['local-resolve', 'path'] },
  'block/stat': READ,
  cat: {
    ...LONG_READ,
    takesSeveralPaths: true,
    query: { offset: BYTES, length: BYTES },
    aliases: { l: 'length', o: 'offset', p: 'progress' },
    inert: ['progress'],
  },
  'dag/export': { ...LONG_READ, query: { 'local-only': FLAG }, aliases: { p: 'progress' }, inert: ['progress'] },
  'dag/get': { ...READ, query: { 'output-codec': TEXT } },
  'dag/resolve': { ...READ, ofJsClient: ['path'] },
  'dag/stat': { ...LONG_READ, takesSeveralPaths: true, query: { progress: FLAG }, aliases: { p: 'progress' } },
  'files/stat': {
    ...LONG_READ,
    query: { 'with-local': FLAG },
    aliases: { f: 'flush' },
    inert: ['flush', 'format', 'hash', 'size'],
  },
  get: {
    ...LONG_READ,
    query: { archive: FLAG, compress: FLAG, 'compression-level': number(1, 9) },
    aliases: { a: 'archive', C: 'compress', l: 'compression-level', o: 'output', p: 'progress' },
    inert: ['output', 'progress'],
  },
  ls: {
    ...LONG_READ,
    takesSeveralPaths: true,
    query: { 'resolve-type': FLAG, size: FLAG, stream: FLAG },
    aliases: { l: 'long', s: 'stream', v: 'headers' },
    inert: ['headers', 'long'],
  },
  refs: {
    ...LONG_READ,
    takesSeveralPaths: true,
    query: {
      format: TEXT,
      edges: FLAG,
      unique: FLAG,
      recursive: FLAG,
      'max-depth': number(-1, Number.MAX_SAFE_INTEGER),
    },
    aliases: { e: 'edges', r: 'recursive', u: 'unique' },
  },
  // These options apply only to names of IPNS.
  resolve: {
    ...READ,
    aliases: { dhtrc: 'dht-record-count', dhtt: 'dht-timeout', r: 'recursive' },
    inert: ['dht-record-count', 'dht-timeout', 'recursive'],
  },
} satisfies Record<string, Command>

/** The commands that Pinset implements. */
export const COMMANDS = {
  ...READ_COMMANDS,
  'pin/add': {
    scope: 'add',
    // The command does not wait for the content, so it has no progress before its result.
    query: { recursive: FLAG, name: TEXT, progress: FLAG },
    aliases: { n: 'name', r: 'recursive' },
    ofJsClient: ['lock', 'stream'],
    refused: FETCH,
  },
  'pin/rm': { scope: 'pin', query: { recursive: FLAG }, aliases: { r: 'recursive' } },
  'pin/update': { scope: 'pin', query: { unpin: FLAG }, refused: FETCH },
  'pin/ls': {
    scope: 'list',
    stream: 'list',
    catchesUp: true,
    query: { type: word(['all', 'recursive', 'direct', 'indirect']), name: TEXT, names: FLAG, stream: FLAG },
    aliases: { n: 'name', q: 'quiet', s: 'stream', t: 'type' },
    inert: ['quiet'],
    ofJsClient: ['paths'],
  },
  add: {
    ...UPLOAD,
    query: {
      ...UNIXFS_OPTIONS,
      silent: FLAG,
      trickle: FLAG,
      progress: FLAG,
      pin: FLAG,
      'pin-name': TEXT,
      'only-hash': FLAG,
    },
    ofJsClient: ['block-write-concurrency', 'file-import-concurrency'],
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
  'dag/import': {
    ...UPLOAD,
    query: { 'pin-roots': FLAG, 'local-only': FLAG, stats: FLAG },
    inert: ['silent'],
    refused: { ...PROVIDE, ...BIG_BLOCK },
  },
  'block/put': {
    ...UPLOAD,
    query: { pin: FLAG, 'cid-codec': TEXT, format: TEXT, mhtype: TEXT, mhlen: number(-1, 128) },
    aliases: { f: 'format' },
    ofJsClient: ['version=1'],
    refused: BIG_BLOCK,
  },
  'dag/put': {
    ...UPLOAD,
    query: { pin: FLAG, 'input-codec': TEXT, 'store-codec': TEXT, hash: TEXT },
    ofJsClient: ['version=1'],
    refused: BIG_BLOCK,
  },
  'repo/stat': {
    scope: 'list',
    hasNoBody: true,
    query: { 'size-only': FLAG },
    aliases: { H: 'human', s: 'size-only' },
    inert: ['human'],
  },
  'repo/gc': {
    scope: 'admin',
    deadline: 'none',
    hasNoBody: true,
    // The errors of the peers are always in the stream.
    query: { silent: FLAG, 'stream-errors': FLAG },
    aliases: { q: 'quiet' },
    inert: ['quiet'],
  },
  // A Kubo answers the next two commands itself. It may search for the node that the argument of `id` names.
  id: { scope: 'list', deadline: 'none', query: { 'peerid-base': TEXT }, aliases: { f: 'format' }, inert: ['format'] },
  // The command line of Kubo needs `version` before other commands.
  version: { scope: 'list', aliases: { n: 'number' }, inert: ['all', 'commit', 'number', 'repo'] },
} satisfies Record<string, Command>

/** Commands that change or inspect this one node. */
const ADMIN_COMMANDS = [
  'bitswap/*',
  'block/rm',
  'cid/*',
  'commands',
  'files/*',
  'multibase/*',
  'name/inspect',
  'name/publish',
  'pin/verify',
  'ping',
  'pubsub/*',
  'refs/local',
  'repo/ls',
  'repo/version',
  'routing/*',
  'stats/*',
  'swarm/*',
]

/** Passed on to the Kubo of this peer, if it has one. */
export const KUBO_ROUTES: readonly RouteDefinition[] = [
  toRoute('name/resolve', { scope: 'list', deadline: 'none' }),
  ...ADMIN_COMMANDS.map((name) => toRoute(name, { scope: 'admin', deadline: 'none' })),
]

/**
 * Creates the route of a command. The route declares no options, because `withKuboOptions` or Kubo parses them. The
 * handlers return the JSON of Kubo themselves.
 */
export function toRoute(name: string, { query: _options, hasNoBody, ...policy }: Command): RouteDefinition {
  const body = hasNoBody ? {} : { body: 'upload' as const }
  return post(`${API_PATH}${name}`, { ...policy, ...body, summary: name, response: bytes('*/*') })
}
