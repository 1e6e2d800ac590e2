/** The endpoints of the REST API. Paths, options and responses are those of IPFS Cluster. */
import { MAX_BLOCKS_ASKED, MAX_CIDS_ASKED, MAX_SHARDS, PIN_LIMITS } from '@pinset/interface'
import { cidText } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import * as z from 'zod/mini'

import { bytes, get, json, lines, post, remove } from '../declare.ts'
import { EXPORTED_REQUEST } from '../exported-request.ts'
import { cidList } from '../fields.ts'
import { format } from '../format.ts'
import { ADDED, DIRECTORY_ENTRY, GARBAGE, PIN, PIN_STATUS, VERIFICATION } from '../formats.ts'
import { ADD_OPTIONS } from '../options/add-options.ts'
import { PIN_OPTIONS, VERSION_OPTIONS, VISIBILITY } from '../options/pin-options.ts'
import { READ_OPTIONS } from '../options/read-options.ts'
import { CONTENT_VISIBILITY, PIN_LIST_PROGRESS } from '../own-formats.ts'
import {
  about,
  CID_TEXT,
  DURATION,
  FLAG,
  named,
  number,
  parsedText,
  PEER_ID,
  REVISION,
  TEXT,
  TIME,
  UUID,
  values,
  word,
} from '../parameter.ts'
import { DOMAIN_ROUTES } from '../sharing/domains.ts'
import { FOLLOW_ROUTES } from '../sharing/follows.ts'
import { HOLD_ROUTES } from '../sharing/hold.ts'
import { PUBLICATION_ROUTES } from '../sharing/ipns.ts'
import { STATUS_FILTER } from '../status-filter.ts'
import { cidFromText, toCid } from '../values.ts'
import { PEERS, CLUSTER, HEALTH, PAGE } from './rest-cluster.ts'
import { DENYLIST } from './rest-denylist.ts'
import { REQUESTS, USAGE } from './rest-requests.ts'
import { USERS } from './rest-users.ts'

const WRITE_OPTIONS = {
  'if-modified-index': about(
    'Change the pin only if it still has this `X-Pinset-Modified-Index`. 0: only if it does not exist',
    REVISION,
  ),
}

/** Faster than `values`, which reads each CID twice. */
const BLOCK_CIDS = parsedText(
  { examples: ['bafkqaaa,bafkqaaa'] },
  (text): readonly CID[] => {
    const texts = text.split(',')
    if (texts.length > MAX_BLOCKS_ASKED) throw new RangeError(`it takes at most ${MAX_BLOCKS_ASKED} values`)
    return texts.map(cidFromText)
  },
  (cids) => cids.map(toCid).map(cidText).join(','),
)

const CIDS = format(z.object({ cids: cidList(MAX_CIDS_ASKED) }))
const LOCAL = { local: about('Ask only this peer', FLAG) }

const PIN_QUERY = { ...PIN_OPTIONS, ...VERSION_OPTIONS, ...WRITE_OPTIONS }
const UNPIN_QUERY = {
  ...WRITE_OPTIONS,
  owner: VERSION_OPTIONS.owner,
  'request-id': about('Remove only this request', TEXT),
  successor: about('A pinned newer version. The pin stays until enough peers have verified all of it', CID_TEXT),
}
const PIN_WRITE = {
  scope: 'add',
  idempotencyKey: { exceptWith: ['if-newest', 'pin-update'] },
  query: PIN_QUERY,
  response: json(PIN),
} as const
const UNPIN_WRITE = {
  scope: 'pin',
  idempotencyKey: { exceptWith: ['successor'] },
  query: UNPIN_QUERY,
  response: json(PIN),
} as const

/** The option `filter` of `GET /allocations`. */
export const PIN_TYPES = about(
  'For `GET /allocations`: types of pins. Pinset has only `pin`',
  values(word(['all', 'pin', 'meta-pin', 'clusterdag-pin', 'shard-pin'])),
)
const PIN_LIMIT = about('The largest number of pins', number(1, 1_000_000))

/** Options that select pins. */
export const PIN_FILTERS = {
  name: about('Only pins with exactly this name. Quick in any pinset', TEXT),
  search: about('Only pins whose name contains this text, or whose CID begins with it', TEXT),
  'cid-prefix': about('Only pins whose CID begins with this text. Quick for users who see all pins', TEXT),
  allocation: about('Only pins that this peer has to keep', PEER_ID),
  'meta-*': named('metadata', about('Only pins with this metadata', TEXT)),
  after: about('Only pins after this CID', CID_TEXT),
}

/** The endpoints that read and change the pinset. */
export const PINS = {
  pin: post('/pins/:cid', { ...PIN_WRITE, summary: 'Pin a CID' }),
  pinIpfsPath: post('/pins/ipfs/*', { ...PIN_WRITE, summary: 'Pin what is at an IPFS path now' }),
  pinIpnsPath: post('/pins/ipns/*', { ...PIN_WRITE, summary: 'Pin what is at an IPNS path now' }),
  pinIpldPath: post('/pins/ipld/*', { ...PIN_WRITE, summary: 'Pin what is at a path of linked data' }),
  setVisibility: post('/pins/:cid/visibility', {
    summary: 'Make a pin public or private, and change nothing else',
    scope: 'pin',
    query: { visibility: about('Whether IPFS nodes outside of the cluster get the content', VISIBILITY) },
    response: json(PIN),
  }),
  visibility: get('/pins/:cid/visibility', {
    summary: 'Whether the content of a pin is public, also through another pin or a folder that contains it',
    scope: 'list',
    query: READ_OPTIONS,
    response: json(CONTENT_VISIBILITY),
  }),
  pinMany: post('/pins', {
    summary: 'Pin a list: lines with CIDs or addresses, JSON, or CSV',
    scope: 'pin',
    stream: 'upload',
    query: {
      ...PIN_OPTIONS,
      owner: VERSION_OPTIONS.owner,
      adopt: about(
        'For administrators: keep the pins where the IPFS nodes have them, and take over their unnamed pins',
        FLAG,
      ),
      'unchanged-since': about('Do not change pins that somebody has changed after this revision', REVISION),
      merge: about('Also add and change versions of names that have settings', FLAG),
      replace: about('Also unpin what is not in the list. Its last line needs a line break', FLAG),
      'dry-run': about('Only report what would change', FLAG),
      'report-pins': named('cids', about('Also report the CID and the mode of each accepted pin', FLAG)),
    },
    body: 'upload',
    uploadType: 'application/octet-stream',
    response: lines(PIN_LIST_PROGRESS),
  }),
  exportRequests: get('/state', {
    summary: 'All pin requests at one revision, as a list for `POST /pins`',
    scope: 'read',
    stream: 'list',
    query: READ_OPTIONS,
    response: lines(EXPORTED_REQUEST),
  }),
  unpin: remove('/pins/:cid', { ...UNPIN_WRITE, summary: 'Unpin a CID' }),
  unpinIpfsPath: remove('/pins/ipfs/*', { ...UNPIN_WRITE, summary: 'Unpin what is at an IPFS path now' }),
  unpinIpnsPath: remove('/pins/ipns/*', { ...UNPIN_WRITE, summary: 'Unpin what is at an IPNS path now' }),
  unpinIpldPath: remove('/pins/ipld/*', { ...UNPIN_WRITE, summary: 'Unpin what is at a path of linked data' }),
  pins: get('/allocations', {
    summary: 'The pinset, in the order of its CIDs',
    scope: 'list',
    stream: 'list',
    query: { ...READ_OPTIONS, ...PIN_FILTERS, filter: PIN_TYPES, limit: PIN_LIMIT },
    response: lines(PIN),
  }),
  countPins: get('/allocations/count', {
    summary: 'How many pins there are',
    scope: 'list',
    stream: 'list',
    query: { ...READ_OPTIONS, ...PIN_FILTERS },
    response: json(format(z.object({ count: z.int() }))),
  }),
  getPin: get('/allocations/:cid', {
    summary: 'One pin of the pinset',
    scope: 'list',
    query: READ_OPTIONS,
    response: json(PIN),
  }),
}

/** The endpoints that show the status of pins on each peer, and retry failed pins. */
export const STATUS = {
  statusAll: get('/pins', {
    summary: 'The status of every pin on every peer',
    scope: 'list',
    stream: 'list',
    query: {
      ...READ_OPTIONS,
      ...LOCAL,
      filter: about('For `GET /pins`: only pins with one of these statuses on at least one peer', STATUS_FILTER),
      'all-peers': about('With `filter`: also list the peers that have another status', FLAG),
      cids: about('Only these pins', values(CID_TEXT, 1000)),
      ...PIN_FILTERS,
      limit: PIN_LIMIT,
    },
    response: lines(PIN_STATUS),
  }),
  status: get('/pins/:cid', {
    summary: 'The status of one pin on every peer',
    scope: 'list',
    query: {
      ...READ_OPTIONS,
      ...LOCAL,
      'peer-timeout': named('peerTimeoutMs', about('Wait at most this long for each peer', DURATION)),
      'missing-paths': about('Name up to 20 files in the missing shards, if you may read the content', FLAG),
    },
    response: json(PIN_STATUS),
  }),
  recover: post('/pins/:cid/recover', {
    summary: 'Try a failed pin again',
    scope: 'add',
    catchesUp: true,
    query: LOCAL,
    response: json(PIN_STATUS),
  }),
  retry: post('/pins/retry', {
    summary: `Look for the content of up to ${MAX_CIDS_ASKED} pins now. The response has those without any verified copy`,
    scope: 'add',
    catchesUp: true,
    query: {
      'dry-run': about('Only report what would change', FLAG),
      shards: about('After each sharded pin, list its shards without a copy', FLAG),
    },
    body: CIDS,
    response: json(format(z.object({ cids: cidList(MAX_CIDS_ASKED * (1 + MAX_SHARDS)) }))),
  }),
  recoverAll: post('/pins/recover', {
    summary: 'Try every failed pin again',
    scope: 'add',
    stream: 'list',
    query: LOCAL,
    response: lines(PIN_STATUS),
  }),
}

/** Any text is allowed, because a pinned web page may use the same names for its own options. */
const FILE_QUERY = {
  format: about(
    'An archive of files (`tar`) or blocks (`car`), the first block (`raw`), or a block of the codec `json`, `cbor`, `dag-json` or `dag-cbor`',
    TEXT,
  ),
  'dag-scope': about('For `car`: the blocks at the end of the path: `block`, `entity` or `all`', TEXT),
  'entity-bytes': about('For `car`: only the blocks with these bytes of a file, such as `0:1023` or `1024:*`', TEXT),
  filename: about('The name for a download', TEXT),
  download: about('`true` lets the browser save the file', TEXT),
}
const FILE = { deadline: 'content', stream: 'file', forPages: true, query: FILE_QUERY, response: bytes('*/*') } as const

/** The endpoints that add, read, verify and delete content. */
export const CONTENT = {
  add: post('/add', {
    summary:
      'Add files and directories (multipart) or one CAR file (`application/vnd.ipld.car`), then pin what was added',
    scope: 'add',
    stream: 'upload',
    query: {
      ...PIN_OPTIONS,
      ...VERSION_OPTIONS,
      'allow-empty': about('Add the version although it is empty, or has lost most of its bytes', FLAG),
      'expected-bytes': about(
        'About how many new bytes the upload has; by default `Content-Length`, minus the size of the newest version. If they cannot fit, the upload is refused, and nothing is deleted for it',
        number(0, Number.MAX_SAFE_INTEGER),
      ),
      counted: about(
        '`true`: `expected-bytes` covers the whole upload, with its stored blocks that have no pin, so it may replace removed content at once. `false`: the client has left out all stored blocks, and the rest arrives only in unused space',
        FLAG,
      ),
      'upload-id': about(
        'A random UUID, the same for all CAR files of one upload. They then go to the same peers',
        UUID,
      ),
      ...ADD_OPTIONS,
    },
    body: 'upload',
    response: lines(ADDED),
  }),
  has: post('/ipfs/has', {
    summary: `Which of up to ${MAX_CIDS_ASKED} DAGs the IPFS node of this peer stores completely`,
    scope: 'add',
    isReadOnly: true,
    deadline: 'none',
    query: {
      blocks: about('Ask only for the first block of each DAG', FLAG),
      members: about(
        'Also ask the other members. Before an upload with a replication factor, one of them is enough',
        FLAG,
      ),
      'checked-within': named(
        'checkedWithinMs',
        about('Like `blocks`, but read and hash each block whose last check is older than this', DURATION),
      ),
      'pinned-copies': named(
        'pinnedCopies',
        about(
          'Count a DAG only if this many members keep it inside of a pin. This estimates the size of an upload, and proves no copy: silent members and Kubos lower the number',
          number(1, PIN_LIMITS.maxReplicationFactor),
        ),
      ),
      peer: about('Ask only this member', PEER_ID),
      pin: about('With `checked-within`: the pin that contains the blocks, and that a Kubo repairs', CID_TEXT),
    },
    body: CIDS,
    response: lines(format(z.object({ has: z.readonly(z.array(z.boolean())) }))),
  }),
  file: get('/ipfs/*', { ...FILE, summary: 'A file, a directory or a web page; also as an archive', scope: 'read' }),
  signedFile: get('/signed/:signature/*', {
    ...FILE,
    summary: 'The same for whoever has the link, without a token',
    scope: 'signed-url',
  }),
  link: post('/requests/:id/link', {
    summary: 'Make a link that opens a file or folder of this request without a token',
    scope: 'read',
    query: {
      path: about('The file or folder in the pin; by default the whole pin', TEXT),
      'valid-until': named('expireAtMs', about('When the link ends; by default in seven days', TIME)),
    },
    response: json(format(z.object({ gateway: z.string(), path: z.string() }))),
  }),
  list: get('/ls/*', {
    summary: 'The entries of a directory; a file is its own only entry',
    scope: 'read',
    deadline: 'content',
    stream: 'list',
    response: lines(DIRECTORY_ENTRY),
  }),
  blocks: get('/blocks', {
    summary:
      'Several blocks, in order. Each has its length before it, in four bytes (big-endian). A missing or damaged block is empty',
    scope: 'read',
    stream: 'file',
    query: {
      cids: about(`At most ${MAX_BLOCKS_ASKED} CIDs, with commas between them`, BLOCK_CIDS),
      pin: about('The pin to check if a block is damaged', CID_TEXT),
      unchecked: about('The client checks the hashes. Then the peer may send a damaged block as it is', FLAG),
      'wait-ms': about('The idle timeout for blocks from other nodes; 10000 by default', number(1, 600_000)),
    },
    response: bytes('application/octet-stream'),
  }),
  collectGarbage: post('/ipfs/gc', {
    summary: 'Delete what no pin needs from the IPFS nodes',
    scope: 'admin',
    deadline: 'none',
    query: LOCAL,
    response: lines(GARBAGE),
  }),
  verifyContent: post('/ipfs/verify', {
    summary: 'Compare the content on all disks with its hashes, and fetch damaged or lost blocks from other peers',
    scope: 'admin',
    catchesUp: true,
    deadline: 'none',
    query: { cids: about('Only these pins', values(CID_TEXT, 100)) },
    response: lines(VERIFICATION),
  }),
}

/** The endpoints in the order of the documentation. */
export const SECTIONS = {
  Pins: PINS,
  'Requests, names and versions': REQUESTS,
  Domains: DOMAIN_ROUTES,
  'IPNS names': PUBLICATION_ROUTES,
  'After a restore': HOLD_ROUTES,
  Follows: FOLLOW_ROUTES,
  'Deny rules': DENYLIST,
  Status: STATUS,
  Sizes: USAGE,
  'Files and folders': CONTENT,
  Peers: PEERS,
  Cluster: CLUSTER,
  Health: HEALTH,
  Users: USERS,
  'Web page': PAGE,
}

/** The endpoints that `@pinset/api` handles itself. */
export const CORE_REST = {
  ...PINS,
  ...REQUESTS,
  ...DENYLIST,
  ...STATUS,
  ...USAGE,
  ...CONTENT,
  ...PEERS,
  ...CLUSTER,
  ...HEALTH,
  ...USERS,
  ...PAGE,
}

/** All endpoints that the client knows, by name. */
export const REST = { ...CORE_REST, ...DOMAIN_ROUTES, ...PUBLICATION_ROUTES, ...FOLLOW_ROUTES, ...HOLD_ROUTES }

checkRouteNames(Object.values(SECTIONS))

/**
 * Checks that these tables of routes can be joined.
 *
 * @throws {Error} when two tables have a route of the same name, because one would replace the other.
 */
export function checkRouteNames(tables: readonly object[]): void {
  const names = tables.flatMap((table) => Object.keys(table))
  const repeated = names.find((name, at) => names.indexOf(name) !== at)
  if (repeated !== undefined) throw new Error(`two routes have the name ${repeated}; rename one of them`)
}
