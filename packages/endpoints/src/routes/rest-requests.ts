/** The endpoints for pin requests, names, versions and sizes. IPFS Cluster does not have them. */
import { type ListedName, type ListedRequest, type RemovedRequest, type Usage, USAGE_GROUPS } from '@pinset/interface'
import * as z from 'zod/mini'

import { EMPTY, get, json, lines, post, remove } from '../declare.ts'
import { cid, integer, peerId, peerIds, text, unixTime } from '../fields.ts'
import { type Json, message, optional } from '../format.ts'
import { OPTION_FIELDS } from '../formats.ts'
import { NAME_OPTIONS, PIN_OPTIONS, VERSION_OPTIONS } from '../options/pin-options.ts'
import { READ_OPTIONS } from '../options/read-options.ts'
import { about, CID_TEXT, FLAG, number, TEXT, values, word } from '../parameter.ts'

/** A pin request. Its options have the same names as those of a pin. */
export const LISTED_REQUEST: Json<ListedRequest> = message('Request', {
  id: text,
  owner: text,
  version: integer,
  created: ['createdMs', unixTime],
  ...OPTION_FIELDS,
  keep: integer,
  source: text,
  name_visibility: ['nameVisibility', optional(z.enum(['private', 'public']))],
  partial: ['isPartial', z.boolean()],
  successor: z.nullable(text),
  bytes: z.nullable(integer),
  allocations: peerIds,
  sharded: ['isSharded', optional(z.boolean())],
})

/** One removal of a pin request. */
export const REMOVED_REQUEST: Json<RemovedRequest> = message('RemovedRequest', {
  id: text,
  owner: text,
  name: text,
  version: integer,
  cid,
  created: ['createdMs', unixTime],
  removed: ['removedMs', unixTime],
  partial: ['isPartial', z.boolean()],
  bytes: z.nullable(integer),
})

const LISTED_NAME: Json<ListedName> = message('Name', {
  name: text,
  owner: text,
  versions: integer,
  id: text,
  cid,
  created: ['createdMs', unixTime],
  partial: ['isPartial', z.boolean()],
  bytes: z.nullable(integer),
  allocations: peerIds,
  sharded: ['isSharded', optional(z.boolean())],
  visibility: z.enum(['private', 'public']),
})

const { keep, source, 'if-newest': ifNewest } = VERSION_OPTIONS
const { name: _name, 'pin-update': _update, 'shard-size': _size, ...CHANGEABLE } = PIN_OPTIONS

/** The endpoints that list and change requests. */
export const REQUESTS = {
  requests: get('/requests', {
    summary: 'The pin requests by name and owner, the newest version first. Requests without a name come last',
    scope: 'list',
    stream: 'list',
    query: {
      ...READ_OPTIONS,
      ...NAME_OPTIONS,
      cid: about('Only the requests for this CID', CID_TEXT),
      limit: about('The largest number of requests', number(1, 1_000_000)),
    },
    response: lines(LISTED_REQUEST),
  }),
  changeRequest: post('/requests/:id', {
    summary: 'Change the given options of a request. Its name and date stay',
    scope: 'pin',
    query: { ...CHANGEABLE, keep, source },
    response: json(LISTED_REQUEST),
  }),
  rmRequest: remove('/requests/:id', {
    summary: 'Remove one request. The CID stays pinned while it has others',
    scope: 'pin',
    query: { successor: about('The id of another request. This one stays until the other is verified', TEXT) },
    response: json(LISTED_REQUEST),
  }),
  removed: get('/removed', {
    summary: 'The requests that were removed in the last 7 days. For each owner, the last removal comes first',
    scope: 'list',
    stream: 'list',
    query: { ...READ_OPTIONS, ...NAME_OPTIONS, cid: about('Only the requests for this CID', CID_TEXT) },
    response: lines(REMOVED_REQUEST),
  }),
  undelete: post('/removed/:id', {
    summary:
      'Bring back a removed request of `owner`, if a peer has its content. By default it is private, with its old name',
    scope: 'pin',
    deadline: 'none',
    query: { ...NAME_OPTIONS, visibility: PIN_OPTIONS.visibility, 'allow-secrets': PIN_OPTIONS['allow-secrets'] },
    response: json(LISTED_REQUEST),
  }),
  names: get('/names', {
    summary: 'Each name with its newest version, by name and owner. CIDs without a name come last',
    scope: 'list',
    stream: 'list',
    query: {
      ...READ_OPTIONS,
      search: about('Only names that contain this text, and CIDs without a name that begin with it', TEXT),
      cids: about('The names of each of these CIDs. Other versions do not count', values(CID_TEXT, 1000)),
      'after-name': about('Begin after this line: `OWNER/NAME`, or the CID of a line without a name', TEXT),
      limit: about('The largest number of lines', number(1, 1_000_000)),
    },
    response: lines(LISTED_NAME),
  }),
  prune: post('/names/prune', {
    summary: 'Remove the old versions of a name, as soon as the newest complete version is verified',
    scope: 'pin',
    stream: 'list',
    query: {
      ...NAME_OPTIONS,
      keep: about('For `/names/prune`: how many complete versions stay; 1 by default', number(1, 1_000_000)),
      'dry-run': about('Only report what would change', FLAG),
    },
    response: lines(LISTED_REQUEST),
  }),
  rename: post('/names/rename', {
    summary: 'Give all versions another name. The settings stay, and the name stays published',
    scope: 'pin',
    query: { ...NAME_OPTIONS, to: about('For `/names/rename`: the new name', TEXT) },
    response: EMPTY,
  }),
  rollback: post('/names/rollback', {
    summary: 'Add a new version with the content of an old one',
    scope: 'pin',
    query: {
      ...NAME_OPTIONS,
      version: about(
        'The number of the old version. Default: the last complete version with other content',
        number(1, Number.MAX_SAFE_INTEGER),
      ),
      'if-newest': ifNewest,
    },
    response: json(LISTED_REQUEST),
  }),
}

/** The size of the pins of one name, owner or peer. */
export const USAGE_LINE: Json<Usage> = message('Usage', {
  name: optional(text),
  owner: optional(text),
  peer: ['peerId', optional(peerId)],
  pins: integer,
  bytes: integer,
  unknown_sizes: integer,
  max_bytes: optional(integer),
  disk_bytes: optional(integer),
  reclaimable_bytes: optional(integer),
  free_bytes: optional(integer),
})

/** The endpoint that sums sizes. */
export const USAGE = {
  usage: get('/usage', {
    summary: 'The sum of the sizes of pins. Blocks that several CIDs share count for each of them',
    scope: 'list',
    stream: 'list',
    query: { ...READ_OPTIONS, by: about('One line for each name (default), owner or peer', word(USAGE_GROUPS)) },
    response: lines(USAGE_LINE),
  }),
}
