/** Calls between peers. Each method is declared once, as data. Client and server both use this declaration. */
import type { AbortOptions } from '../options.ts'
import type { MultiaddrText, PeerId } from '../peer.ts'

/** Who may call a method. `open`: every peer with the cluster's secret. `member`: members of the newest membership. */
export type RpcPolicy = 'open' | 'member'

/** Converts a request or a response to the bytes on the wire, and back. */
export interface Codec<Value> {
  /** Returns the bytes that `decode` reads. */
  encode(value: Value): Uint8Array
  /**
   * Returns the checked value.
   *
   * @throws when the bytes are invalid. The request is then refused.
   */
  decode(bytes: Uint8Array): Value
}

/** The declaration of a method: its name, its policy, its codecs and its limits. */
export interface RpcMethod<Request, Response> {
  /** `<part>.<verb>`, such as `consensus.propose`. */
  readonly name: string
  readonly policy: RpcPolicy
  readonly request: Codec<Request>
  readonly response: Codec<Response>
  /** How long the caller waits, unless its signal is aborted earlier. Infinity: as long as the connection lasts. */
  readonly timeoutMs: number
  /**
   * True if the handler starts no long work. A pending call then fails as soon as the member is known to be gone. Other
   * calls wait until the connection closes.
   */
  readonly isQuick?: boolean
}

/** What a handler knows about its caller. */
export interface RpcContext {
  /** The authenticated peer that calls. For a call to oneself, this peer. */
  readonly from: PeerId
  /** Aborted when the caller disconnects or stops waiting. */
  readonly signal: AbortSignal
}

/** Computes the response of a method. An error that it throws goes to the caller. */
export type RpcHandler<Request, Response> = (request: Request, context: RpcContext) => Promise<Response>

/**
 * Calls methods of other peers, and handles their calls.
 *
 * If a handler throws an error of this package, the caller gets an error of the same class, otherwise a `RemoteError`.
 * After a `PeerUnreachableError`, the handler may have run or not.
 */
export interface Rpc {
  /**
   * Calls a method of a peer, which may be this peer. Waits at most `method.timeoutMs`.
   *
   * @throws {PeerUnreachableError} when there is no connection, or it ends before the response. At once for a member
   *   that is known to be gone.
   */
  call<Request, Response>(
    peer: PeerId,
    method: RpcMethod<Request, Response>,
    request: Request,
    options?: AbortOptions,
  ): Promise<Response>
  /**
   * Calls a peer that is not known yet. If the address lacks `/p2p/<peerId>`, any peer with the secret may respond.
   *
   * @param address - or several addresses of one peer, which are dialled in parallel.
   */
  callAddress<Request, Response>(
    address: MultiaddrText | readonly MultiaddrText[],
    method: RpcMethod<Request, Response>,
    request: Request,
    options?: AbortOptions,
  ): Promise<Response>
  /**
   * Registers the handler of a method. Each name may have only one handler.
   *
   * @returns a function that removes the handler.
   */
  handle<Request, Response>(method: RpcMethod<Request, Response>, handler: RpcHandler<Request, Response>): () => void
}
