/**
 * The endpoints for IPNS names, follows and deny rules. IPFS Cluster does not have them. Keys are only in bodies,
 * because proxies log URLs.
 */
import type { NewFollow, NewPublication } from '@pinset/interface'
import * as z from 'zod/mini'

import { EMPTY, get, json, lines, post, remove } from '../declare.ts'
import { integer, text, texts } from '../fields.ts'
import { type Json, message } from '../format.ts'
import { FOLLOW, PUBLICATION } from '../own-formats.ts'
import { about, FLAG } from '../parameter.ts'

const NEW_PUBLICATION: Json<NewPublication> = message('NewPublication', {
  name: z.optional(text),
  owner: z.optional(text),
  is_list: z.optional(z.boolean()),
  private_key: z.optional(text),
})
const KEY: Json<{ readonly privateKey: string }> = message('IpnsKey', { private_key: text })

/** The endpoints that publish names with IPNS. */
export const PUBLICATIONS = {
  publications: get('/publications', {
    summary: 'The IPNS names of the cluster, each with its value and its problem',
    scope: 'admin',
    response: lines(PUBLICATION),
  }),
  addPublication: post('/publications', {
    summary: 'Publish a name, or the list of public pins, with IPNS. The name becomes public',
    scope: 'admin',
    body: NEW_PUBLICATION,
    response: json(PUBLICATION),
  }),
  exportKey: post('/publications/:name/key', {
    summary: 'The private key of an IPNS name: the file for `ipfs key import`, in base64',
    scope: 'admin',
    response: json(KEY),
  }),
  rmPublication: remove('/publications/:name', {
    summary: 'Stop publishing an IPNS name, and delete its key. The versions stay pinned and public',
    scope: 'admin',
    query: { 'delete-key': about('Confirms that the key of the IPNS name may be deleted', FLAG) },
    response: EMPTY,
  }),
}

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

/** The endpoints that block content on all peers. */
export const DENYLIST = {
  denyRules: get('/denylist', {
    summary: 'The deny rules, in the format of IPIP-383',
    scope: 'admin',
    response: lines(message('DenyRule', { rule: text })),
  }),
  changeDenyRules: post('/denylist', {
    summary: 'Add or remove deny rules. No pin is removed',
    scope: 'admin',
    body: message('DenyChange', { rules: texts, remove: z.optional(z.boolean()) }),
    response: EMPTY,
  }),
}
