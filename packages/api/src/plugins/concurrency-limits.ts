import { OverloadedError, type User } from '@pinset/interface'
import { fastifyPlugin } from 'fastify-plugin'

import type { ApiSettings } from '../api-init.ts'

/**
 * Limits the requests that run at the same time, and each kind of stream. More requests get the status 503.
 *
 * One user gets at most half of the streams of a kind. Endpoints that need no login, such as `/health`, also respond while the peer is busy.
 */
export const concurrencyLimits = fastifyPlugin<ApiSettings>(async (app, settings) => {
  let requests = 0
  app.addHook('preHandler', ({ route }, reply, done) => {
    if (requests >= settings.maxConcurrentRequests && route?.scope !== 'open')
      throw new OverloadedError(`this peer is busy with ${requests} requests; repeat the request later`)
    if (route?.stream !== 'event-stream') {
      requests += 1
      reply.onClose(() => (requests -= 1))
    }
    done()
  })

  /** `users` has the user of each running stream. Null: not known. */
  const semaphore = (max: number): { max: number; users: (User | null)[] } => ({ max, users: [] })
  const streams = {
    list: semaphore(settings.maxConcurrentLists),
    file: semaphore(settings.maxConcurrentFiles),
    upload: semaphore(settings.maxConcurrentUploads),
    'event-stream': semaphore(settings.maxConcurrentFollowers),
  }
  app.addHook('preHandler', ({ route, user }, reply, done) => {
    const kind = route?.stream
    if (kind === undefined) return done()
    const { max, users } = streams[kind]
    const own = user === null ? 0 : users.filter((each) => each?.name === user.name).length
    if (users.length >= max || own >= max / 2) {
      const serves = kind === 'upload' ? 'receiving' : 'sending'
      const whose = users.length >= max ? `${users.length} ${kind}s` : `${own} ${kind}s of ${user?.name}`
      throw new OverloadedError(`this peer is already ${serves} ${whose}; repeat the request later`)
    }
    users.push(user)
    reply.onClose(() => users.splice(users.indexOf(user), 1))
    done()
  })
})
