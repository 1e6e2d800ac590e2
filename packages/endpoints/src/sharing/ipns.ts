/**
 * A publication makes the cluster sign the IPNS records of one key. They point to the newest complete public version of
 * a name.
 */
import { NO_PROBLEM, type Written } from '@pinset/interface'
import * as z from 'zod/mini'

import { EMPTY, get, json, lines, post, remove } from '../declare.ts'
import { text, time } from '../fields.ts'
import { type Json, message } from '../format.ts'
import { about, FLAG } from '../parameter.ts'

/** The `value` of a publication that has no record yet. */
export const NO_RECORD_VALUE = ''

/** A name that is published with IPNS. */
export interface Publication {
  /** The public key, in the form `k51…`. */
  readonly ipnsName: string
  /** `ADMIN_OWNER`: the administrators. */
  readonly owner: string
  readonly name: string
  /** The name is `LIST_NAME`, and the cluster adds its versions. */
  readonly isList: boolean
  /** The path in the record, `/ipfs/CID`, or `NO_RECORD_VALUE`. */
  readonly value: string
  /** The sequence number of the record. It has 64 bits, so it is in decimal digits. */
  readonly sequence: string
}

/** A publication, and the result of sending its record. */
export interface PublicationStatus extends Publication {
  /** When the leader has last read its record back, in Unix milliseconds. Null: not yet, or routing is off. */
  readonly lastSuccessMs: number | null
  /** Why the last publication has failed, or `NO_PROBLEM`. */
  readonly problem: string
}

/** What to publish. Give either `name` or `isList`. */
export interface NewPublication {
  readonly name?: string | undefined
  readonly owner?: string | undefined
  readonly isList?: boolean | undefined
  /** Skip the check for files such as `.env`. */
  readonly allowSecrets?: boolean | undefined
  /**
   * The file of `ipfs key export`, in base64.
   *
   * @default the present key of the name, or a new key
   */
  readonly privateKey?: string | undefined
}

/** A publication after a write. */
export interface PublicationResult extends Written {
  readonly publication: PublicationStatus
}

/** A sentence with the IPNS name of a publication, and its problem. */
export function publicationText({ name, ipnsName, value, problem }: PublicationStatus): string {
  const waiting = value === NO_RECORD_VALUE ? ', once a public version has its copies' : ''
  return `${name} is published as /ipns/${ipnsName}${problem === NO_PROBLEM ? waiting : `, but ${problem}`}`
}

/** An IPNS name of the cluster, without its private key. */
export const PUBLICATION: Json<PublicationStatus> = message('Publication', {
  ipns_name: text,
  owner: text,
  name: text,
  is_list: z.boolean(),
  value: text,
  sequence: text,
  last_success: ['lastSuccessMs', time],
  problem: text,
})

const NEW_PUBLICATION: Json<NewPublication> = message('NewPublication', {
  name: z.optional(text),
  owner: z.optional(text),
  is_list: z.optional(z.boolean()),
  allow_secrets: z.optional(z.boolean()),
  private_key: z.optional(text),
})
const KEY: Json<{ readonly privateKey: string }> = message('IpnsKey', { private_key: text })

/** The endpoints that publish names with IPNS. Keys are only in bodies, because proxies log URLs. */
export const PUBLICATION_ROUTES = {
  publications: get('/publications', {
    summary: 'The IPNS names of the cluster, each with its value and its problem',
    scope: 'read',
    catchesUp: true,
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
