/**
 * The declaration of an endpoint. The server finds its handlers with it, checks requests with it, and writes responses
 * with it. The client builds its requests from it. The documentation is made from it, too.
 */
import type { Permission } from '@pinset/interface'

import { type CamelCase, type Infer, type Json, toCamelCase } from './format.ts'
import { CID_TEXT, type Parameter, PEER_ID, TEXT } from './parameter.ts'
import { cidFromText } from './values.ts'

/** The values that a path can contain. `*` is the rest of the path. */
export const PATH_PARAMETERS = {
  // The schema would call the same function, and take longer than it.
  cid: { ...CID_TEXT, read: cidFromText },
  peer: PEER_ID,
  domain: TEXT,
  name: TEXT,
  id: TEXT,
  signature: TEXT,
  '*': TEXT,
}

type PathName<Path extends string> = Path extends `${infer Before}/${infer After}`
  ? PathName<Before> | PathName<After>
  : Path extends `:${infer Name extends keyof typeof PATH_PARAMETERS}`
    ? Name
    : Path extends '*'
      ? '*'
      : never

/** The values in a path, such as `{ cid: CID }` for `/pins/:cid`. */
export type ParametersOf<Path extends string> = {
  readonly [Name in PathName<Path>]: Infer<(typeof PATH_PARAMETERS)[Name]>
}

/** The options of an endpoint. The name `meta-*` means all names that begin with `meta-`. */
export type Options = Readonly<Record<string, Parameter<unknown>>>

type Property<Name, Option> = Option extends { readonly property: infer Own extends string }
  ? Own
  : CamelCase<Name, '-'>

/** The values of the options, by their names in the program. Every option may be missing. */
export type QueryOf<Query extends Options> = {
  readonly [Name in keyof Query as Property<Name, Query[Name]>]?: Name extends 'meta-*'
    ? Readonly<Record<string, string>>
    : Infer<Query[Name]>
}

/** The names of the options in the program, by their names in the URL. */
export function listProperties(options: Options): ReadonlyMap<string, string> {
  return new Map(Object.entries(options).map(([name, { property }]) => [name, property ?? toCamelCase(name)]))
}

/** Creates a function that copies only these options from an object that has others too. */
export function createPicker<Query extends Options>(options: Query): (given: object) => QueryOf<Query> {
  const wanted = new Set(listProperties(options).values())
  return (given) => {
    const picked: Record<string, unknown> = {}
    for (const name in given) {
      if (wanted.has(name)) picked[name] = given[name as keyof object]
    }
    return picked as QueryOf<Query>
  }
}

/** The body of a successful response. */
export type ResponseFormat<Item> =
  | { readonly kind: 'json'; readonly format: Json<Item> }
  /** One JSON document per line. The status is 204 if there are none. */
  | { readonly kind: 'lines'; readonly format: Json<Item> }
  /** Server-sent events. The response has no end. */
  | { readonly kind: 'events'; readonly format: Json<Item> }
  /** Bytes of this type. */
  | { readonly kind: 'bytes'; readonly type: string }
  | { readonly kind: 'empty' }

/** The policy of an endpoint. */
export interface Policy {
  /**
   * What a user needs.
   *
   * - `admin` always needs a token, also on the machine of the peer. Use it for all that gives secrets or rights.
   * - `open`: everybody may use the endpoint, without credentials.
   * - `signed-url`: the path itself has a signature.
   */
  readonly scope: Permission | 'open' | 'signed-url'
  /**
   * `none`: no time limit. `content`: no limit, but the IPFS node must find the first bytes in time.
   *
   * @default `none` for a `stream`, otherwise `default`
   */
  readonly deadline?: 'default' | 'none' | 'content'
  /** The request or the response may be as large as the pinset or a file. Only a few of these run at the same time. */
  readonly stream?: 'list' | 'file' | 'upload' | 'event-stream'
  /**
   * The content type of an upload, for OpenAPI.
   *
   * @default 'multipart/form-data'
   */
  readonly uploadType?: 'multipart/form-data' | 'application/octet-stream'
  /** The endpoint serves pinned web pages: any page may embed the response, and unknown query options are allowed. */
  readonly forPages?: true
  /** The endpoint changes nothing, although its method and its scope are those of a change. */
  readonly isReadOnly?: true
  /**
   * With the header `Idempotency-Key`, the write takes effect once. With the options in `exceptWith`, it refuses the
   * header.
   *
   * @default a write refuses the header, and a read ignores it
   */
  readonly idempotencyKey?: { readonly exceptWith: readonly string[] }
  /**
   * The handler reads the agreed state of its own peer, so the peer first catches up with the leader. If it cannot, the
   * response has the header `X-Pinset-Stale`, and a 404 becomes a 503.
   *
   * @default true for an endpoint with the option `consistency`
   */
  readonly catchesUp?: true
}

/** One endpoint: its address, its policy, and the formats of its request and response. */
export interface RouteDefinition<
  Path extends string = string,
  Query extends Options = Options,
  Body = unknown,
  Item = unknown,
> extends Policy {
  readonly method: 'GET' | 'POST' | 'DELETE'
  /** `:name` is a parameter. A final `*` matches the rest of the path. */
  readonly path: Path
  readonly summary: string
  readonly query: Query
  /** See `listProperties`. */
  readonly properties: ReadonlyMap<string, string>
  /** An object with named fields. Null: no body. `upload`: the handler reads a body of any length while it arrives. */
  readonly body: Json<Body> | 'upload' | null
  readonly response: ResponseFormat<Item>
}

type Declare = <const Path extends string, Query extends Options = {}, Body = null, Item = never>(
  path: Path,
  init: Policy & {
    readonly summary: string
    readonly query?: Query
    readonly body?: Json<Body> | 'upload'
    readonly response: ResponseFormat<Item>
  },
) => RouteDefinition<Path, Query, Body, Item>

function declareWith(method: RouteDefinition['method']): Declare {
  return (path, { query = {} as never, ...init }) => {
    const deadline = init.stream === undefined ? 'default' : 'none'
    return { method, path, deadline, body: null, query, properties: listProperties(query), ...init }
  }
}

/** Declares a GET endpoint. The server also serves HEAD for it. */
export const get = declareWith('GET')
/** Declares a POST endpoint. */
export const post = declareWith('POST')
/** Declares a DELETE endpoint. */
export const remove = declareWith('DELETE')

/** A response with one JSON document. */
export const json = <Item>(format: Json<Item>): ResponseFormat<Item> => ({ kind: 'json', format })
/** A response with one JSON document per line (NDJSON). */
export const lines = <Item>(format: Json<Item>): ResponseFormat<Item> => ({ kind: 'lines', format })
/** A response with server-sent events. */
export const events = <Item>(format: Json<Item>): ResponseFormat<Item> => ({ kind: 'events', format })
/** A response with bytes of this media type. */
export const bytes = (type: string): ResponseFormat<never> => ({ kind: 'bytes', type })
/** A response without a body. */
export const EMPTY: ResponseFormat<never> = { kind: 'empty' }
