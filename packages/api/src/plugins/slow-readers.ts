import { fastifyPlugin } from 'fastify-plugin'
import { Readable } from 'node:stream'

import type { ApiSettings } from '../api-init.ts'

declare module 'fastify' {
  interface FastifyReply {
    /** Starts the time limit of the client. Call this after a write that bypasses the stream of the response. */
    watchReader: () => void
  }
}

const CHECK_MS = 1000

/**
 * Closes the connection of a slow reader when its slot is needed: when a limit has no further slot for its caller.
 *
 * The system buffers megabytes, so a client that plays music seems to read nothing for minutes. A client that still
 * sends its upload may read later.
 */
export const slowReaders = fastifyPlugin<ApiSettings>(async (app, { slowReaderMs, maxReaderPauseMs }) => {
  app.decorateReply('watchReader')
  app.addHook('onSend', ({ route, socket, caller }, reply, payload, done) => {
    const { raw, limits } = reply
    let timer: NodeJS.Timeout | undefined
    const stop = (): void => clearTimeout(timer)

    const start = (): void => {
      stop()
      // The end of the response may still be in the buffer of the socket.
      const isBlocked = raw.writableEnded ? socket.writableLength > 0 : raw.writableNeedDrain
      if (!isBlocked || raw.closed) return

      const { bytesRead } = socket
      const endMs = performance.now() + maxReaderPauseMs
      const check = (): void => {
        if (route?.stream === 'upload' && socket.bytesRead > bytesRead) return start()

        const isSlotNeeded = limits.some((limit) => !limit.allows(caller))
        if (isSlotNeeded || performance.now() >= endMs) raw.destroy()
        else timer = setTimeout(check, Math.min(CHECK_MS, slowReaderMs))
      }
      timer = setTimeout(check, slowReaderMs)
    }

    raw.on('prefinish', start)
    reply.onClose(stop)
    if (payload instanceof Readable) {
      reply.watchReader = start
      // Backpressure pauses the stream.
      payload.on('pause', start)
      raw.on('drain', stop)
    }
    done()
  })
})
