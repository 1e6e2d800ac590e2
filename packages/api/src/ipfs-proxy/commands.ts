/**
 * The commands of Kubo's RPC API that the IPFS proxy takes. `NODE_COMMANDS` are passed on to the IPFS node of the peer. All commands that are not
 * here are refused, because they control the node or its machine.
 */
import {
  bytes,
  type RouteDefinition,
  FLAG,
  json,
  KUBO_JSON,
  lines,
  post,
  TEXT,
  UNIXFS_OPTIONS,
  word,
} from '@pinset/endpoints'
import type { Permission } from '@pinset/interface'

export const API_PATH = '/api/v0/'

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
    query: { recursive: FLAG, name: TEXT },
  }),
  pinRm: post({
    ...PATHS,
    path: '/api/v0/pin/rm',
    summary: 'Unpin in the cluster',
    scope: 'pin',
    query: { recursive: FLAG },
  }),
  pinUpdate: post({
    ...PATHS,
    path: '/api/v0/pin/update',
    summary: 'Pin a new version with the options of the old one, and unpin the old one',
    scope: 'pin',
    query: { unpin: FLAG },
  }),
  pinLs: post({
    ...PATHS,
    path: '/api/v0/pin/ls',
    summary: 'List the pinset',
    scope: 'list',
    deadline: 'none',
    stream: 'list',
    query: { type: word(['all', 'recursive', 'direct', 'indirect']), name: TEXT, names: FLAG, stream: FLAG },
    response: lines(KUBO_JSON),
  }),
}

const UPLOAD = { scope: 'add', deadline: 'none', stream: 'upload', body: 'upload', response: lines(KUBO_JSON) } as const

/** Options of `add` that the cluster refuses, with the reason. */
export const REFUSED_ADD_OPTIONS: Readonly<Record<string, string>> = {
  nocopy: 'the peers keep copies of the content, not references to files on your disk',
  'to-files': 'the files of MFS belong to one IPFS node; use `ipfs files cp /ipfs/CID PATH` after adding',
  inline: 'content inside of a CID has no block that the peers could pin',
  mode: 'use --preserve-mode to keep the permissions of the files',
  mtime: 'use --preserve-mtime to keep the dates of the files',
  'mtime-nsecs': 'use --preserve-mtime to keep the dates of the files',
  fscache: 'the peers keep copies of the content, not references to files on your disk',
}

export const UPLOAD_COMMANDS = {
  add: post({
    ...UPLOAD,
    path: '/api/v0/add',
    summary: 'Add files and directories, and pin them in the cluster',
    query: {
      ...UNIXFS_OPTIONS,
      trickle: FLAG,
      progress: FLAG,
      pin: FLAG,
      'pin-name': TEXT,
      'only-hash': FLAG,
    },
  }),
  blockPut: post({
    ...UPLOAD,
    path: '/api/v0/block/put',
    summary: 'Store a block; with `pin=true`, pin it in the cluster',
    query: { pin: FLAG },
  }),
  dagPut: post({
    ...UPLOAD,
    path: '/api/v0/dag/put',
    summary: 'Store an IPLD node; with `pin=true`, pin it in the cluster',
    query: { pin: FLAG },
  }),
  dagImport: post({
    ...UPLOAD,
    path: '/api/v0/dag/import',
    summary: 'Import CAR files, and pin their roots in the cluster unless `pin-roots=false`',
    query: { 'pin-roots': FLAG, 'local-only': FLAG, 'allow-big-block': FLAG, stats: FLAG, silent: FLAG },
  }),
}

export const REPO_COMMANDS = {
  repoStat: post({
    path: '/api/v0/repo/stat',
    summary: 'The storage of all IPFS nodes together',
    scope: 'list',
    response: json(KUBO_JSON),
  }),
  repoGc: post({
    path: '/api/v0/repo/gc',
    summary: 'Delete what no pin needs from all IPFS nodes',
    scope: 'admin',
    deadline: 'none',
    query: { quiet: FLAG, silent: FLAG },
    response: lines(KUBO_JSON),
  }),
}

/** Commands that tell nothing about pins or content. The command line of Kubo needs `version` before other commands. */
const LIST_COMMANDS = ['id', 'name/resolve', 'version']
/** Commands that read the content at the paths in their arguments. */
const READ_COMMANDS = [
  'block/get',
  'block/stat',
  'cat',
  'dag/export',
  'dag/get',
  'dag/resolve',
  'dag/stat',
  'get',
  'ls',
  'refs',
  'resolve',
]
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

export const NODE_COMMANDS: readonly RouteDefinition[] = [
  ...LIST_COMMANDS.map((name) => nodeCommand(name, 'list')),
  ...READ_COMMANDS.map((name) => nodeCommand(name, 'read')),
  ...ADMIN_COMMANDS.map((name) => nodeCommand(name, 'admin')),
]

function nodeCommand(name: string, scope: Permission): RouteDefinition {
  return post({
    path: `${API_PATH}${name}`,
    summary: 'Passed on to the IPFS node of this peer',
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
