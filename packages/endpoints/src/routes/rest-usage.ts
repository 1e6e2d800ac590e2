/** The endpoint that sums the sizes of pins. IPFS Cluster does not have it. */
import { type Usage, USAGE_GROUPS } from '@pinset/interface'

import { get, lines } from '../declare.ts'
import { integer, peerId, text } from '../fields.ts'
import { format, optional, renamed } from '../format.ts'
import { READ_OPTIONS } from '../options/read-options.ts'
import { about, word } from '../parameter.ts'

/** The size of the pins of one name, owner or peer. */
export const USAGE_LINE = format<Usage>(
  renamed({
    name: optional(text),
    owner: optional(text),
    peer: ['peerId', optional(peerId)],
    pins: integer,
    bytes: integer,
    unknown_sizes: integer,
    max_bytes: optional(integer),
    disk_bytes: optional(integer),
    free_bytes: optional(integer),
  }),
  'Usage',
)

/** The endpoint that sums sizes. */
export const USAGE = {
  usage: get({
    path: '/usage',
    summary: 'The sum of the sizes of pins. Blocks that several CIDs share count for each of them',
    scope: 'list',
    deadline: 'none',
    stream: 'list',
    query: { ...READ_OPTIONS, by: about('One line for each name (default), owner or peer', word(USAGE_GROUPS)) },
    response: lines(USAGE_LINE),
  }),
}
