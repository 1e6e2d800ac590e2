/** The endpoints for deny rules. IPFS Cluster does not have them. */
import * as z from 'zod/mini'

import { EMPTY, get, lines, post } from '../declare.ts'
import { text, texts } from '../fields.ts'
import { message } from '../format.ts'

/** The endpoints that block content on all peers. */
export const DENYLIST = {
  denyRules: get('/denylist', {
    summary: 'The deny rules, in the format of IPIP-383',
    scope: 'admin',
    catchesUp: true,
    response: lines(message('DenyRule', { rule: text })),
  }),
  changeDenyRules: post('/denylist', {
    summary: 'Add or remove deny rules. No pin is removed',
    scope: 'admin',
    body: message('DenyChange', { rules: texts, remove: z.optional(z.boolean()) }),
    response: EMPTY,
  }),
}
