import { fastifyPlugin } from 'fastify-plugin'
import type { ServerResponse } from 'node:http'
import { Readable } from 'node:stream'

import type { ApiSettings } from '../api-init.ts'

declare module 'fastify' {
  interface FastifyReply {
    /** Starts the time limit of the client. Call this after a write that bypasses the stream of the response. */
    watchReader: () => void
  }
}

/**
 * Closes the connection of a client that reads nothing for `slowReaderMs`. A client that still sends its upload may
 * read later.
 */
export const slowReaders = fastifyPlugin<ApiSettings>(async (app, { slowReaderMs }) => {
  /** The end of the response may still be in the buffer of the socket. */
  function watchEnd(this: ServerResponse): void {
    const { socket } = this
    if (socket === null || socket.writableLength === 0) return
    socket.setTimeout(slowReaderMs)
    // Run before the listener of Node.js, which sets the timeout for the next request.
    this.prependOnceListener('finish', () => socket.setTimeout(0))
  }

  app.decorateReply('watchReader')
  app.addHook('onSend', ({ route, socket }, reply, payload, done) => {
    const { raw } = reply
    raw.on('prefinish', watchEnd)
    if (!(payload instanceof Readable)) return done()

    let timer: NodeJS.Timeout | undefined
    const stop = (): void => clearTimeout(timer)
    const start = (): void => {
      stop()
      if (!raw.writableNeedDrain) return

      const { bytesRead } = socket
      const isUploading = (): boolean => route?.stream === 'upload' && socket.bytesRead > bytesRead
      timer = setTimeout(() => (isUploading() ? start() : raw.destroy()), slowReaderMs)
    }

    reply.watchReader = start
    // Backpressure pauses the stream.
    payload.on('pause', start)
    raw.on('drain', stop)
    reply.onClose(stop)
    done()
  })
})
