/** The port through which the IPFS proxy passes requests to a Kubo. */
import type { AbortOptions } from '../../options.ts'

/** Direct access to the RPC API of a Kubo, for its clients. */
export interface IpfsRpc {
  /**
   * Sends the request as it is. Has no time limit.
   *
   * @throws {IpfsError} when the node does not respond.
   */
  call(request: IpfsCall): Promise<IpfsResponse>
}

/** A request for the RPC API of the IPFS node, as a client has sent it. */
export interface IpfsCall extends AbortOptions {
  /** The command and its options, such as `cat?arg=CID`. */
  readonly command: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: AsyncIterable<Uint8Array>
}

/** The response of the IPFS node, which may be an error. */
export interface IpfsResponse {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  /** The body, with backpressure. The iterator throws if the response is cut off. */
  readonly bytes: AsyncIterable<Uint8Array>
  /** Returns the HTTP trailers. Call this after the last byte of the body. */
  readonly trailers: () => Readonly<Record<string, string>>
}
