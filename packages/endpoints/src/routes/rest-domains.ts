/** The endpoints for domains. IPFS Cluster does not have them. */
import type { DomainStatus } from '@pinset/interface'
import * as z from 'zod/mini'

import { get, json, lines, post, remove } from '../declare.ts'
import { cid, integer, text } from '../fields.ts'
import { format } from '../format.ts'
import { VERSION_OPTIONS } from '../options/pin-options.ts'
import { about, FLAG, TEXT } from '../parameter.ts'

/** A domain, and what the asked peer serves there. */
export const DOMAIN = format<DomainStatus>(
  z.object({
    domain: text,
    owner: text,
    name: text,
    served: z.nullable(z.object({ cid, version: integer })),
    problem: text,
  }),
  'Domain',
)

const NAME = { name: about('The name of the versions', TEXT), owner: VERSION_OPTIONS.owner }

/** The endpoints that publish names under domains. */
export const DOMAINS = {
  domains: get({
    path: '/domains',
    summary: 'The published names by domain, each with the version that this peer serves',
    scope: 'list',
    query: NAME,
    response: lines(DOMAIN),
  }),
  publish: post({
    path: '/domains/:domain',
    summary: 'Serve a name under a domain. Its newest version and all later versions become public',
    scope: 'admin',
    query: { ...NAME, replace: about('For `/domains/{domain}`: also if the domain serves another name', FLAG) },
    response: json(DOMAIN),
  }),
  unpublish: remove({
    path: '/domains/:domain',
    summary: 'Stop serving a domain. The versions stay pinned and public',
    scope: 'admin',
    response: json(DOMAIN),
  }),
}
