/** A domain is a host name under which the public gateway of every peer serves the versions of one name. */
import type { Written } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import * as z from 'zod/mini'

import { get, json, lines, post, remove } from '../declare.ts'
import { cid, integer, text } from '../fields.ts'
import { type Json, message } from '../format.ts'
import { NAME_OPTIONS, PIN_OPTIONS } from '../options/pin-options.ts'
import { about, FLAG } from '../parameter.ts'

/** A published name. */
export interface Domain {
  /** A host name in lower-case ASCII, without a port and without a dot at its end, such as `www.example.org`. */
  readonly domain: string
  /** `ADMIN_OWNER`: the administrators. */
  readonly owner: string
  readonly name: string
}

/** The version of a name that a peer serves. */
export interface ServedVersion {
  readonly cid: CID
  /** The number that `pinset versions` shows. */
  readonly version: number
}

/** A domain, and what one peer serves there now. */
export interface DomainStatus extends Domain {
  /** Null: visitors get an error. */
  readonly served: ServedVersion | null
  /** Why the newest version is not served, for people. `NO_PROBLEM`: it is served. */
  readonly problem: string
}

/** A domain after a write. */
export interface DomainResult extends Written {
  readonly domain: DomainStatus
}

/** A domain, and what the asked peer serves there. */
export const DOMAIN: Json<DomainStatus> = message('Domain', {
  domain: text,
  owner: text,
  name: text,
  served: z.nullable(z.object({ cid, version: integer })),
  problem: text,
})

/** The endpoints that publish names under domains. */
export const DOMAIN_ROUTES = {
  domains: get('/domains', {
    summary: 'The published names by domain, each with the version that this peer serves',
    scope: 'list',
    catchesUp: true,
    query: NAME_OPTIONS,
    response: lines(DOMAIN),
  }),
  publish: post('/domains/:domain', {
    summary: 'Serve a name under a domain. Its newest version and all later versions become public',
    scope: 'admin',
    query: {
      ...NAME_OPTIONS,
      replace: about('For `/domains/{domain}`: also if the domain serves another name', FLAG),
      'allow-secrets': PIN_OPTIONS['allow-secrets'],
    },
    response: json(DOMAIN),
  }),
  unpublish: remove('/domains/:domain', {
    summary: 'Stop serving a domain. The versions stay pinned and public',
    scope: 'admin',
    response: json(DOMAIN),
  }),
}
