/**
 * The public types of a server. They must not import Fastify, because its types cannot be bundled into the package
 * `pinset`.
 */
import type { Cluster, Logger, Startable } from '@pinset/interface'

import type { FinishedRequest } from '../endpoint.ts'

/** What an HTTP API needs from its peer. */
export interface ApiComponents {
  readonly cluster: Cluster
  readonly logger: Logger
  /** Called after each response, and when a client disconnects before its response. */
  readonly onResponse?: ((request: FinishedRequest) => void) | undefined
}

/** An HTTP API on one port. `stop()` always ends, about `stopGraceMs` after the call at the latest. */
export interface Api extends Omit<Startable, 'start'> {
  /**
   * Resolves when the server listens, with a URL such as `http://127.0.0.1:9094`.
   *
   * @throws {ApiListenError} when the address cannot be used.
   * @throws {StoppedError} when `stop()` has been called.
   */
  start(): Promise<{ readonly url: string }>
}
