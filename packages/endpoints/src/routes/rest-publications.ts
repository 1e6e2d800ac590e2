/** The endpoints for IPNS names. Keys are only in bodies, because proxies log URLs. */
import type { NewPublication } from '@pinset/interface'
import * as z from 'zod/mini'

import { EMPTY, get, json, lines, post, remove } from '../declare.ts'
import { text } from '../fields.ts'
import { type Json, message } from '../format.ts'
import { PUBLICATION } from '../own-formats.ts'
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
