/**
 * The commands of Kubo's RPC API that the IPFS proxy takes. `KUBO_COMMANDS` are passed on, if the peer uses a Kubo. All commands that are not
 * here are refused, because they control the node or its machine. `effectiveOptions` has the options that are refused, or that only clients use.
 */
import {
  bytes,
  type RouteDefinition,
  FLAG,
  json,
  KUBO_JSON,
  lines,
  number,
  type Options,
  post,
  TEXT,
  UNIXFS_OPTIONS,
  word,
} from '@pinset/endpoints'
import type { Permission } from '@pinset/interface'

import { API_PATH, GLOBAL_OPTIONS } from './options.ts'

/**
 * `arg` may come several times, so the handlers read it from the URL. The first argument may be in the URL and the others in the body, if they come
 * from the standard input of `ipfs`.
 */
const PATHS = { body: 'upload', response: json(KUBO_JSON) } as const

export const PIN_COMMANDS = {
  pinAdd: post({
    ...PATHS,
    path: '/api/v0/pin/add',
    summary: 'Pin in the cluster',
    scope: 'add',
    // The command does not wait for the content, so it has no progress before its result.
    query: { ...GLOBAL_OPTIONS, recursive: FLAG, name: TEXT, progress: FLAG },
  }),
  pinRm: post({
    ...PATHS,
    path: '/api/v0/pin/rm',
    summary: 'Unpin in the cluster',
    scope: 'pin',
    query: { ...GLOBAL_OPTIONS, recursive: FLAG },
  }),
  pinUpdate: post({
    ...PATHS,
    path: '/api/v0/pin/update',
    summary: 'Pin a new version with the options of the old one, and unpin the old one',
    scope: 'pin',
    query: { ...GLOBAL_OPTIONS, unpin: FLAG },
  }),
  pinLs: post({
    ...PATHS,
    path: '/api/v0/pin/ls',
    summary: 'List the pinset',
    scope: 'list',
    deadline: 'none',
    stream: 'list',
    query: {
      ...GLOBAL_OPTIONS,
      type: word(['all', 'recursive', 'direct', 'indirect']),
      name: TEXT,
      names: FLAG,
      stream: FLAG,
    },
    response: lines(KUBO_JSON),
  }),
}

const UPLOAD = { scope: 'add', deadline: 'none', stream: 'upload', body: 'upload', response: lines(KUBO_JSON) } as const

export const UPLOAD_COMMANDS = {
  add: post({
    ...UPLOAD,
    path: '/api/v0/add',
    summary: 'Add files and directories, and pin them in the cluster',
    query: {
      ...GLOBAL_OPTIONS,
      ...UNIXFS_OPTIONS,
      silent: FLAG,
      trickle: FLAG,
      progress: FLAG,
      pin: FLAG,
      'pin-name': TEXT,
      'only-hash': FLAG,
    },
  }),
  dagImport: post({
    ...UPLOAD,
    path: '/api/v0/dag/import',
    summary: 'Import CAR files, and pin their roots in the cluster unless `pin-roots=false`',
    query: { ...GLOBAL_OPTIONS, 'pin-roots': FLAG, 'local-only': FLAG, stats: FLAG },
  }),
}

export const PUT_COMMANDS = {
  blockPut: post({
    ...UPLOAD,
    path: '/api/v0/block/put',
    summary: 'Store a block; with `pin=true`, pin it in the cluster',
    query: { ...GLOBAL_OPTIONS, pin: FLAG, 'cid-codec': TEXT, format: TEXT, mhtype: TEXT, mhlen: number(-1, 128) },
  }),
  dagPut: post({
    ...UPLOAD,
    path: '/api/v0/dag/put',
    summary: 'Store an IPLD node; with `pin=true`, pin it in the cluster',
    query: { ...GLOBAL_OPTIONS, pin: FLAG, 'input-codec': TEXT, 'store-codec': TEXT, hash: TEXT },
  }),
}

export const REPO_COMMANDS = {
  repoStat: post({
    path: '/api/v0/repo/stat',
    summary: 'The storage of all IPFS nodes together',
    scope: 'list',
    query: { ...GLOBAL_OPTIONS, 'size-only': FLAG },
    response: json(KUBO_JSON),
  }),
  repoGc: post({
    path: '/api/v0/repo/gc',
    summary: 'Delete what no pin needs from all IPFS nodes',
    scope: 'admin',
    deadline: 'none',
    // The errors of the peers are always in the stream.
    query: { ...GLOBAL_OPTIONS, silent: FLAG, 'stream-errors': FLAG },
    response: lines(KUBO_JSON),
  }),
}

/** A Kubo answers these itself. The command line of Kubo needs `version` before other commands. */
export const IDENTITY_COMMANDS = {
  id: post({
    ...PATHS,
    path: '/api/v0/id',
    summary: 'The id and the addresses of the IPFS node of this peer',
    scope: 'list',
    // A Kubo may search for the node that the argument names.
    deadline: 'none',
    query: { ...GLOBAL_OPTIONS, 'peerid-base': TEXT },
  }),
  version: post({
    ...PATHS,
    path: '/api/v0/version',
    summary: 'The version of the IPFS node',
    scope: 'list',
    query: GLOBAL_OPTIONS,
  }),
}

const BYTES = number(0, Number.MAX_SAFE_INTEGER)
/** A command that may read many blocks counts as a file in the limits. */
const FILE = { stream: 'file' } as const

/** Commands that read the content at the paths in their arguments. */
export const READ_COMMANDS = {
  blockGet: readCommand('block/get', {}),
  blockStat: readCommand('block/stat', {}),
  cat: readCommand('cat', { offset: BYTES, length: BYTES }, FILE),
  dagExport: readCommand('dag/export', { 'local-only': FLAG }, FILE),
  dagGet: readCommand('dag/get', { 'output-codec': TEXT }),
  dagResolve: readCommand('dag/resolve', {}),
  dagStat: readCommand('dag/stat', { progress: FLAG }, FILE),
  filesStat: readCommand('files/stat', { 'with-local': FLAG }, FILE),
  get: readCommand('get', { archive: FLAG, compress: FLAG, 'compression-level': number(1, 9) }, FILE),
  ls: readCommand('ls', { 'resolve-type': FLAG, size: FLAG, stream: FLAG }, FILE),
  refs: readCommand(
    'refs',
    { format: TEXT, edges: FLAG, unique: FLAG, recursive: FLAG, 'max-depth': number(-1, Number.MAX_SAFE_INTEGER) },
    FILE,
  ),
  resolve: readCommand('resolve', {}),
}

function readCommand<Query extends Options>(
  name: string,
  options: Query,
  limit?: typeof FILE,
): RouteDefinition<string, typeof GLOBAL_OPTIONS & Query> {
  const query = { ...GLOBAL_OPTIONS, ...options }
  return post({
    ...PATHS,
    ...limit,
    path: `${API_PATH}${name}`,
    summary: 'Read content',
    scope: 'read',
    deadline: 'none',
    query,
  })
}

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

export const KUBO_COMMANDS: readonly RouteDefinition[] = [
  kuboCommand('name/resolve', 'list'),
  ...ADMIN_COMMANDS.map((name) => kuboCommand(name, 'admin')),
]

function kuboCommand(name: string, scope: Permission): RouteDefinition {
  return post({
    path: `${API_PATH}${name}`,
    summary: 'Passed on to the Kubo of this peer',
    scope,
    deadline: 'none',
    body: 'upload',
    response: bytes('*/*'),
  })
}

/** Every other command. */
export const REFUSED: RouteDefinition = post({
  path: `${API_PATH}*`,
  summary: 'Refused',
  scope: 'list',
  response: json(KUBO_JSON),
})
