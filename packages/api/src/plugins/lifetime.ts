/**
 * Gives each request its abort signal, and aborts it when the client disconnects, the deadline passes or the API stops.
 *
 * A new signal and a timer would be a large part of the work for a short request. So a short request that has ended well leaves its signal to the
 * next one, and one timer checks all deadlines.
 *
 * Fastify's `handlerTimeout` would respond at once. Here the handler responds, because only it knows whether a write has taken effect.
 */
import { StoppedError } from '@pinset/interface'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { fastifyPlugin } from 'fastify-plugin'
import { getEventListeners } from 'node:events'

import type { ApiSettings } from '../api-init.ts'
import { ContentTimeoutError } from '../failure.ts'

declare module 'fastify' {
  interface FastifyRequest {
    /** Also aborted when the user is removed. Do not use it after the end of the response, because another request may have it then. */
    abortController: AbortController
    /** On the clock of `performance.now()`. */
    deadlineAtMs: number
  }
}

const STOPPING = 'this peer is stopping; repeat the request when it runs again'
/** Time for an aborted request to send its error. */
const LAST_RESPONSE_MS = 500
/** A deadline may be late by this time, or by a tenth. */
const MAX_CHECK_MS = 1000

/**
 * Also makes `app.close()` always end. It aborts event streams at once and other requests after `stopGraceMs`, then it closes all connections.
 * Meanwhile, new requests get the status 503. Endpoints that need no login, such as `/health`, still respond.
 */
export const lifetime = fastifyPlugin<ApiSettings>(async (app, settings) => {
  const { deadlineMs, findContentMs, stopGraceMs } = settings
  const limitsMs = { default: deadlineMs, content: findContentMs, none: Infinity }
  const running = new RunningRequests(settings)
  const timers: NodeJS.Timeout[] = []
  let isStopping = false

  app.decorateRequest('abortController')
  app.decorateRequest('deadlineAtMs', Infinity)
  app.addHook('onRequest', (request, reply, done) => {
    running.add(reply)
    limitBodyTime(request, deadlineMs)
    done()
  })
  app.addHook('preHandler', (request, _reply, done) => {
    const { route } = request
    if (isStopping && (route?.scope !== 'open' || route.path === '/ready')) throw new StoppedError(STOPPING)
    request.deadlineAtMs = performance.now() + limitsMs[route?.deadline ?? 'default']
    done()
  })
  app.addHook('preClose', async () => {
    isStopping = true
    running.stop(({ route }) => route?.stream === 'event-stream')
    timers.push(
      setTimeout(() => running.stop(() => true), stopGraceMs),
      setTimeout(() => app.server.closeAllConnections(), stopGraceMs + LAST_RESPONSE_MS),
    )
  })
  app.addHook('onClose', async () => {
    for (const timer of timers) clearTimeout(timer)
  })
})

class RunningRequests {
  readonly #settings: ApiSettings
  /** Null: the controller is spare. It keeps its entry, because a map that grows and shrinks for each request makes much garbage. */
  readonly #replies = new Map<AbortController, FastifyReply | null>()
  readonly #spare: AbortController[] = []
  #timer: NodeJS.Timeout | null = null

  constructor(settings: ApiSettings) {
    this.#settings = settings
  }

  /** Sets `request.abortController`, and watches the request until its response has ended. */
  add(reply: FastifyReply): void {
    const isShort = reply.request.route?.deadline === 'default'
    const controller = (isShort ? this.#spare.pop() : undefined) ?? new AbortController()
    reply.request.abortController = controller
    this.#replies.set(controller, reply)
    this.#checkLater()
    reply.onClose(() => {
      if (!reply.raw.writableFinished) controller.abort(new DOMException('the client disconnected', 'AbortError'))
      if (isShort && isUnused(controller.signal)) {
        this.#replies.set(controller, null)
        this.#spare.push(controller)
      } else this.#replies.delete(controller)
    })
  }

  stop(isMeant: (request: FastifyRequest) => boolean): void {
    for (const [controller, reply] of this.#replies)
      if (reply !== null && isMeant(reply.request)) controller.abort(new StoppedError(STOPPING))
  }

  #checkLater(): void {
    const { deadlineMs, findContentMs } = this.#settings
    if (this.#timer !== null) return
    this.#timer = setTimeout(() => this.#check(), Math.min(deadlineMs / 10, findContentMs / 10, MAX_CHECK_MS)).unref()
  }

  #check(): void {
    // A signal keeps the signals that `AbortSignal.any` has made from it, so none may live for ever.
    for (const controller of this.#spare.splice(0)) this.#replies.delete(controller)
    const nowMs = performance.now()
    for (const [controller, reply] of this.#replies) {
      if (reply === null || nowMs < reply.request.deadlineAtMs) continue
      reply.request.deadlineAtMs = Infinity
      if (reply.request.route?.deadline !== 'content')
        controller.abort(new DOMException('no response in time', 'TimeoutError'))
      else if (!reply.raw.headersSent) controller.abort(new ContentTimeoutError(this.#settings.findContentMs))
    }
    this.#timer = null
    if (this.#replies.size > 0) this.#checkLater()
  }
}

function isUnused(signal: AbortSignal): boolean {
  return !signal.aborted && getEventListeners(signal, 'abort').length === 0
}

/** Closes the connection if a body that is not an upload does not arrive in time. The response may have ended by then. */
function limitBodyTime({ route, headers, raw }: FastifyRequest, limitMs: number): void {
  const hasBody = headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0
  if (!hasBody || route?.body === 'upload') return
  const timer = setTimeout(() => raw.complete || raw.destroy(), limitMs)
  raw.once('close', () => clearTimeout(timer))
}
