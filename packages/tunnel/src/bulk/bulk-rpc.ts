/** Calls between members that carry content. */
import type { AbortOptions, PeerId, RpcMethod } from '@pinset/interface'

/** A stream of bytes. The sender may reuse a chunk when the next one is asked for. The receiver owns its chunks. */
type Chunks = AsyncIterable<Uint8Array>

/**
 * What a handler knows about its caller. The signal is aborted when the caller stops waiting, or the connection ends.
 */
interface BulkCall {
  readonly from: PeerId
  readonly signal: AbortSignal
}

/**
 * Like `Rpc`, but with a stream of any length, and with backpressure. The bytes are encrypted and pass a tunnel, so
 * they cause no head-of-line blocking for Raft. A stream that is cut off throws; it never looks complete. A peer cannot
 * call itself.
 *
 * `method.timeoutMs` limits the wait for each chunk of a download, and for the response after the end of an upload.
 */
export interface BulkRpc {
  /**
   * Sends the request and the chunks to a member, and returns its response.
   *
   * @throws the error of the handler or of `chunks`, and the same errors as `Rpc.call`.
   */
  upload<Request, Response>(
    to: PeerId,
    method: RpcMethod<Request, Response>,
    request: Request,
    chunks: Chunks,
    options?: AbortOptions,
  ): Promise<Response>
  /**
   * Sends the request to a member, and yields the chunks of its response.
   *
   * @throws the error of the handler, and the same errors as `Rpc.call`.
   */
  download<Request>(to: PeerId, method: RpcMethod<Request, null>, request: Request, options?: AbortOptions): Chunks
  /**
   * Registers the handler for the uploads of a method.
   *
   * @returns a function that removes the handler.
   */
  handleUpload<Request, Response>(
    method: RpcMethod<Request, Response>,
    handler: (request: Request, chunks: Chunks, call: BulkCall) => Promise<Response>,
  ): () => void
  /**
   * Registers the handler for the downloads of a method.
   *
   * @returns a function that removes the handler.
   */
  handleDownload<Request>(
    method: RpcMethod<Request, null>,
    handler: (request: Request, call: BulkCall) => Chunks,
  ): () => void
}
