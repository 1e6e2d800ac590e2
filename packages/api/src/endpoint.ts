/**
 * What handlers of endpoints get and return. The endpoints are declared in `@pinset/endpoints`. Handlers use the
 * cluster, never the HTTP server.
 */
import type { RouteDefinition, Options, ParametersOf, QueryOf } from '@pinset/endpoints'
import type { Cluster, Scope, Visibility, Written } from '@pinset/interface'
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'

import type { ApiSettings } from './api-init.ts'
import type { Failure } from './failure.ts'

export type ResponseHeaders = Readonly<Record<string, string>>

/** Declarations by name. */
export type RouteTable = Readonly<Record<string, RouteDefinition>>

/** Several lines of a response at a time, which is faster. A plain array would be the value of one line. */
export class Page<Item> {
  readonly items: readonly Item[]

  constructor(items: readonly Item[]) {
    this.items = items
  }
}

/** The items are values. The server writes them in the format that the endpoint declares. */
export type ApiResponse<Item = unknown> =
  | { readonly kind: 'json'; readonly status?: number; readonly headers?: ResponseHeaders; readonly value: Item }
  /** No body. The default status is 204. */
  | { readonly kind: 'empty'; readonly status?: number; readonly headers?: ResponseHeaders }
  /** One JSON document per line. The status is 204 if there are no items. */
  | {
      readonly kind: 'lines'
      readonly headers?: ResponseHeaders
      readonly items: AsyncIterable<Item | Page<Item>>
      /**
       * The status if there are no items.
       *
       * @default 204
       */
      readonly emptyStatus?: 200
      /** Send the headers before the first item, and empty lines while no item is ready. */
      readonly heartbeat?: boolean
    }
  /** Server-sent events. All clients may get the same objects, and each object is written as JSON once. */
  | {
      readonly kind: 'events'
      readonly headers?: ResponseHeaders
      readonly items: AsyncIterable<Item>
      /** The id with which a client continues after this event. Null: none. */
      idOf(this: void, item: Item): number | null
    }
  /** The items as one JSON array. */
  | {
      readonly kind: 'array'
      readonly headers?: ResponseHeaders
      readonly items: AsyncIterable<Item>
      /** Whether the item reports a change that stays after a later error. */
      hasTakenEffect(this: void, item: Item): boolean
    }
  | {
      readonly kind: 'bytes'
      readonly status?: number
      readonly headers?: ResponseHeaders
      readonly chunks: AsyncIterable<Uint8Array>
      /** Called after the last chunk. */
      readonly trailers?: () => ResponseHeaders
    }
  /** A body that is in memory already. */
  | { readonly kind: 'buffer'; readonly status: number; readonly headers: ResponseHeaders; readonly bytes: Uint8Array }
  /** JSON, unless the headers name another type. */
  | { readonly kind: 'text'; readonly status?: number; readonly headers?: ResponseHeaders; readonly text: string }

/** A request, its caller, and what its handler may use. */
export interface Call<Path extends string = string, Query extends Options = Options, Body = unknown> {
  readonly params: ParametersOf<Path>
  readonly query: QueryOf<Query>
  readonly body: Body
  readonly headers: IncomingHttpHeaders
  /** Only for a route that declares `idempotencyKey`. Its handler must pass the key on to its write. */
  readonly idempotencyKey: string | undefined
  readonly raw: IncomingMessage
  /** The name of the user. Undefined for `LOCAL_USER`, and if the request has no credentials and needs none. */
  readonly actor: string | undefined
  /** What the user may do. `SCOPE_WITHOUT_TOKEN` if the request has no credentials and needs none. */
  readonly scope: Scope
  /** The token that the caller has sent, or the token for the caller's password. Empty: none. */
  readonly token: string
  /** The owner of the pin requests that this call makes. Empty: the administrators. */
  readonly owner: string
  /**
   * Set if the caller sees only the pin requests of this owner, which may be the empty text. Undefined: the caller sees
   * all.
   */
  readonly onlyOwner: string | undefined
  /** See `User.visibility`. */
  readonly defaultVisibility: Visibility | undefined
  /** The caller has reached an open endpoint, and is not authenticated. */
  readonly isAnonymous: boolean
  /**
   * Aborted when the client disconnects, the deadline passes or the API stops. Work that goes on after the response
   * must not use it.
   */
  readonly signal: AbortSignal
  /** For a call with `onlyOwner`, it has only the pins of this owner. */
  readonly cluster: Cluster
  readonly settings: ApiSettings
  /** See `ApiDefinition.routes`. */
  readonly routes: RouteTable
}

type Handler<Of> =
  Of extends RouteDefinition<infer Path, infer Query, infer Body, infer Item>
    ? (call: Call<Path, Query, Body>) => Promise<ApiResponse<Item>> | ApiResponse<Item>
    : never

/** One handler for each endpoint of a table. */
export type Handlers<Table extends RouteTable> = {
  readonly [Name in keyof Table]: Handler<Table[Name]>
}

export interface Endpoint {
  readonly route: RouteDefinition
  handle(this: void, call: Call): Promise<ApiResponse> | ApiResponse
}

/** What one port serves. */
export interface ApiDefinition {
  readonly endpoints: readonly Endpoint[]
  /** The declarations of the endpoints, for an API that describes itself. */
  readonly routes?: RouteTable
  /** The setting in `config.json` that has its address, for messages. */
  readonly setting: string
  /** Its lists do not say which pins are private. A header in each response tells this to an import. */
  readonly omitsVisibility?: boolean
  /** @default false: unknown options are refused, in the query and in the body */
  readonly ignoresUnknownOptions?: boolean
  /**
   * The URL that the endpoints see. This function must not throw.
   *
   * @default the URL of the request
   */
  readonly rewriteUrl?: (request: IncomingMessage) => string
  /** The response for an error. */
  failure(failure: Failure): { readonly status: number; readonly json: unknown }
}

/** A request that has ended, for metrics. */
export interface FinishedRequest {
  /** Method and path as they are declared, such as `GET /pins/:cid`. `none`: there is no such endpoint. */
  readonly endpoint: string
  /** 499: the client disconnected before the response. */
  readonly status: number
  /** Null for lists, files and uploads, which may take any time. */
  readonly durationMs: number | null
}

/**
 * A response with one value.
 *
 * @param source - its revision becomes the header `X-Pinset-Revision`.
 */
export function json<Item>(value: Item, source: Partial<Written> = {}, headers?: ResponseHeaders): ApiResponse<Item> {
  return { kind: 'json', headers: Object.assign(revisionHeader(source), headers), value }
}

/** The response to a write that has no other result than its revision. */
export function done(written: Written): ApiResponse<never> {
  return { kind: 'empty', headers: revisionHeader(written) }
}

/** A response with one line for each item. */
export function lines<Item>(items: AsyncIterable<Item | Page<Item>>, source: Partial<Written> = {}): ApiResponse<Item> {
  return { kind: 'lines', headers: revisionHeader(source), items }
}

/** A response with one line that may take any time. A heartbeat keeps the connection open until then. */
export function slowLine<Item>(work: () => Promise<Item>): ApiResponse<Item> {
  const items = async function* (): AsyncGenerator<Item> {
    yield await work()
  }
  return { kind: 'lines', items: items(), heartbeat: true }
}

/** The header `X-Pinset-Revision` for the result of a read or a write. No header if the result has no revision. */
function revisionHeader({ revision }: Partial<Written>): ResponseHeaders {
  return revision === undefined ? {} : { 'x-pinset-revision': String(revision) }
}

/** Connects each declaration with its handler. */
export function endpointsOf<Table extends RouteTable>(table: Table, handlers: Handlers<Table>): readonly Endpoint[] {
  return Object.entries(table).map(([name, route]) => ({
    route,
    handle: handlers[name] as unknown as Endpoint['handle'],
  }))
}

/** The probes that say no with the status 503. */
export const PROBE_PATHS: ReadonlySet<string | undefined> = new Set(['/ready', '/serving', '/may-go'])
