import { fastifyPlugin } from 'fastify-plugin'
import { Readable } from 'node:stream'

import type { ApiSettings } from '../api-init.ts'

declare module 'fastify' {
  interface FastifyReply {
    /** Starts the time limit of the client. Call this after a write that bypasses the stream of the response. */
    watchReader: () => void
  }
}

/** Closes the connection of a client that reads nothing for `slowReaderMs`. A client that still sends its upload may read later. */
export const slowReaders = fastifyPlugin<ApiSettings>(async (app, { slowReaderMs }) => {
  app.decorateReply('watchReader')
  app.addHook('onSend', ({ route, socket }, reply, payload, done) => {
    const { raw } = reply
    // The end of the response may still be in the buffer of the socket.
    raw.once('prefinish', () => {
      if (socket.writableLength === 0) return
      socket.setTimeout(slowReaderMs)
      // Run before the listener of Node.js, which sets the timeout for the next request.
      raw.prependOnceListener('finish', () => socket.setTimeout(0))
    })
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
    // Backpressure pauses the stream.
    payload.on('pause', (reply.watchReader = start))
    raw.on('drain', stop)
    reply.onClose(stop)
    done()
  })
})
