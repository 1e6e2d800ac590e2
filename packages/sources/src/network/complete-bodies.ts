import type { Dispatcher } from 'undici'

/**
 * An interceptor for `request` of undici, which lifts the backpressure after the last byte of a body. Otherwise undici
 * drops a complete response if the server closes the connection before the reader has caught up.
 *
 * @see findings/undici-drops-complete-response.sh
 */
export const keepCompleteBodies: Dispatcher.DispatcherComposeInterceptor = (dispatch) => (options, handler) => {
  let missingBytes = Infinity

  return dispatch(options, {
    onRequestStart: (controller, context) => handler.onRequestStart?.(controller, context),
    onResponseStart: (controller, status, headers, statusText) => {
      missingBytes = Number(headers['content-length'] ?? Infinity)
      handler.onResponseStart?.(controller, status, headers, statusText)
    },
    onResponseData: (controller, chunk) => {
      missingBytes -= chunk.length
      handler.onResponseData?.(controller, chunk)
      if (missingBytes === 0) controller.resume()
    },
    onResponseEnd: (controller, trailers) => handler.onResponseEnd?.(controller, trailers),
    onResponseError: (controller, error) => handler.onResponseError?.(controller, error),
  })
}
