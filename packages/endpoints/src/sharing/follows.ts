/** A follow makes the leader read a source again and again: a name that moves, or a list of pins. */
import { parseContentAddress } from '@pinset/model'
import * as z from 'zod/mini'

import { EMPTY, get, lines, post, remove } from '../declare.ts'
import { integer, text, time } from '../fields.ts'
import { type Json, message } from '../format.ts'
import { about, FLAG } from '../parameter.ts'

/** What a follow reads, and what it keeps. */
export interface Follow {
  /**
   * All pins get the owner `follow:NAME`. A name becomes the versions of this name; the pins of a list keep their
   * names.
   */
  readonly name: string
  /**
   * A name, such as `/ipns/example.org` or `https://HOST/ipns/KEY`. Any other URL is a list: a Pinset, an IPFS Cluster,
   * a Kubo, a pinning service or a file.
   */
  readonly source: string
  /**
   * The pause between two polls.
   *
   * @default 10 minutes
   */
  readonly everyMs: number
  /**
   * For a name: how many versions stay. 0: all.
   *
   * @default 1
   */
  readonly keep: number
  /**
   * For a list: how long a pin stays after it has left the list. 0: for ever.
   *
   * @default 30 days
   */
  readonly keepRemovedMs: number
  /**
   * The source is a name that points to the public list of a Pinset. Then the list becomes versions, and its entries
   * become pins.
   */
  readonly isPublicList: boolean
  /**
   * The quota for content. Of a larger public list, the follow keeps a share. 0: no limit.
   *
   * @default 100 GB
   */
  readonly maxBytes: number
  /**
   * The quota for pins and versions. 0: no limit.
   *
   * @default 100,000
   */
  readonly maxPins: number
  /** For a name: the URLs of more gateways with its records and its content. */
  readonly origins: readonly string[]
}

/** A new follow, or new options for a follow. */
export interface NewFollow extends Pick<Follow, 'name' | 'source'> {
  readonly everyMs?: number | undefined
  readonly keep?: number | undefined
  readonly keepRemovedMs?: number | undefined
  readonly maxBytes?: number | undefined
  readonly maxPins?: number | undefined
  readonly origins?: readonly string[] | undefined
  /** For a list: a bearer token, or `NAME:PASSWORD`. Every member stores it, and no call returns it. */
  readonly token?: string | undefined
  /** Also if the name has another source, or other versions. For the same source: accept that it went back. */
  readonly replace?: boolean | undefined
}

/** A follow, and the result of its polls. `source` has no query, because a query may contain a secret. */
export interface FollowStatus extends Follow {
  /**
   * The end of the last poll that has read the whole source, in Unix milliseconds. Null: none, or all peers have
   * restarted since.
   */
  readonly lastSuccessMs: number | null
  /** What went wrong in the last poll, or `NO_PROBLEM`. */
  readonly problem: string
}

/** Whether the source is an IPNS key or a DNSLink domain. Any other source is a list. */
export function followsName({ source }: Pick<Follow, 'source'>): boolean {
  return parseContentAddress(source)?.namespace === 'ipns'
}

/** The owner of the pins of a follow. It is reserved, so a source and a user cannot add to each other's names. */
export function followOwner({ name }: Pick<Follow, 'name'>): string {
  return `follow:${name}`
}

/** A follow without its token, and the result of its polls. */
export const FOLLOW: Json<FollowStatus> = message('Follow', {
  name: text,
  source: text,
  every_ms: integer,
  keep: integer,
  keep_removed_ms: integer,
  is_public_list: z.boolean(),
  max_bytes: integer,
  max_pins: integer,
  origins: z.array(text),
  last_success: ['lastSuccessMs', time],
  problem: text,
})

const NEW_FOLLOW: Json<NewFollow> = message('NewFollow', {
  name: text,
  source: text,
  token: z.optional(text),
  every_ms: z.optional(integer),
  keep: z.optional(integer),
  keep_removed_ms: z.optional(integer),
  max_bytes: z.optional(integer),
  max_pins: z.optional(integer),
  origins: z.optional(z.array(text)),
  replace: z.optional(z.boolean()),
})

/** The endpoints that make the cluster follow names and lists. */
export const FOLLOW_ROUTES = {
  follows: get('/follows', {
    summary: 'The followed names and lists, each with its last success and its problem',
    scope: 'read',
    catchesUp: true,
    response: lines(FOLLOW),
  }),
  addFollow: post('/follows', {
    summary: 'Follow an IPNS name, a DNSLink domain or a list of pins, or change the options of a follow',
    scope: 'admin',
    deadline: 'none',
    body: NEW_FOLLOW,
    response: EMPTY,
  }),
  rmFollow: remove('/follows/:name', {
    summary: 'End a follow. Its pins stay',
    query: { 'remove-pins': about('Remove its pins too, also after the follow has ended', FLAG) },
    scope: 'admin',
    deadline: 'none',
    response: EMPTY,
  }),
}
