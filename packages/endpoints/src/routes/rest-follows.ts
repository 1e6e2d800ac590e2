/** The endpoints for follows. IPFS Cluster does not have them. */
import type { NewFollow } from '@pinset/interface'
import * as z from 'zod/mini'

import { EMPTY, get, lines, post, remove } from '../declare.ts'
import { integer, text } from '../fields.ts'
import { type Json, message } from '../format.ts'
import { FOLLOW } from '../own-formats.ts'
import { about, FLAG } from '../parameter.ts'

const NEW_FOLLOW: Json<NewFollow> = message('NewFollow', {
  name: text,
  source: text,
  token: z.optional(text),
  every_ms: z.optional(integer),
  keep: z.optional(integer),
  keep_removed_ms: z.optional(integer),
  max_bytes: z.optional(integer),
  origins: z.optional(z.array(text)),
  replace: z.optional(z.boolean()),
})

/** The endpoints that make the cluster follow names and lists. */
export const FOLLOWS = {
  follows: get('/follows', {
    summary: 'The followed names and lists, each with its last success and its problem',
    scope: 'admin',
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
    query: { 'remove-pins': about('For a list: remove its pins too, also after the follow has ended', FLAG) },
    scope: 'admin',
    deadline: 'none',
    response: EMPTY,
  }),
}
