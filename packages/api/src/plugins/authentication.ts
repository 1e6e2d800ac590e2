/**
 * Decides who may use an endpoint.
 *
 * Clients send their token as `Authorization: Bearer TOKEN`, or as the password of basic authentication. A user may
 * also have a real password.
 *
 * Without `requireLogin`, programs on this machine have `SCOPE_WITHOUT_TOKEN`. If they send a wrong token, it is
 * ignored, because clients of the Pinning Service API always send one.
 *
 * A signed URL has a signature in its path instead. It must always be right.
 *
 * A removed peer does not learn which users were removed later. So it accepts only its local token.
 */
import {
  type Cluster,
  CommitOutcomeUnknownError,
  DivergedError,
  LOCAL_USER,
  messageOf,
  type Permission,
  type Scope,
  UnauthorizedError,
  type User,
} from '@pinset/interface'
import { includesScope, isLoopback, ownerToName } from '@pinset/model'
import type { FastifyRequest } from 'fastify'
import { fastifyPlugin } from 'fastify-plugin'
import type { IncomingHttpHeaders } from 'node:http'

import type { ApiSettings } from '../api-init.ts'
import { effectOf, ForbiddenError } from '../failure.ts'
import { checkSignature, takeSignature } from '../gateway/signed-urls.ts'
import { clientAddress, signedUrlCaller, strangerCaller, userCaller } from '../limits/callers.ts'
import { isFromThisMachine } from './fetch-metadata.ts'

declare module 'fastify' {
  interface FastifyRequest {
    /** Null: the request has no valid credentials and needs none. */
    user: User | null
    /** See `Call.token`. */
    token: string
    /** See `Call.isAnonymous`. */
    isAnonymous: boolean
  }
}

/**
 * The scope of a local request without a token. It is not `admin`, because every account on the machine can send such a
 * request. The request reaches the pins of all owners, while a user with the scope `pin` reaches only their own pins.
 */
export const SCOPE_WITHOUT_TOKEN: Scope = 'pin'

interface PluginOptions {
  readonly cluster: Cluster
  readonly settings: ApiSettings
}

interface Options extends Pick<ApiSettings, 'hostNames' | 'requireLogin'> {
  readonly cluster: Cluster
}

/** Throws if a running request would be refused now. The check does not count as a new request. */
type Recheck = () => unknown

/**
 * Sets `request.user` and `request.caller`, or refuses the request with the status 401, 403 or 429.
 *
 * A request that may take any time is checked again every `heartbeatMs`, so it ends when its user is removed.
 */
export const authentication = fastifyPlugin<PluginOptions>(async (app, { cluster, settings }) => {
  const options: Options = {
    cluster,
    requireLogin: settings.requireLogin || !isLoopback(settings.host),
    hostNames: settings.hostNames.map((name) => name.toLowerCase()),
  }

  app.decorateRequest('user', null)
  app.decorateRequest('token', '')
  app.decorateRequest('isAnonymous', false)

  app.addHook('onRequest', (request, reply, done) => {
    const { scope = 'read', deadline = 'default' } = request.route ?? {}
    const admitted = (recheck?: Recheck): void => {
      if (recheck !== undefined && deadline !== 'default') {
        const timer = setInterval(() => abortIfRefused(request, recheck), settings.heartbeatMs)
        reply.onClose(() => clearInterval(timer))
      }
      done()
    }

    if (scope === 'open') {
      const user = findOptionalUser(request, options)
      request.isAnonymous = isShutOut(user, options) || (user === null && mustLogIn(request, options))
      request.caller = request.isAnonymous ? strangerCaller(request.raw) : userCaller(user)
      done()
    } else if (scope === 'signed-url') {
      admitSignedUrl(request, options).then(admitted, done)
    } else {
      const credentials = credentialsOf(request.headers)
      if (credentials === null) admitted(admitWithoutToken(request, scope, options))
      else admitToken(request, credentials, scope, options).then(admitted, done)
    }
  })
})

/** Finds the user for an open endpoint. A probe must succeed even while this peer cannot check tokens. */
function findOptionalUser({ headers }: FastifyRequest, options: Options): User | null {
  try {
    return findUser(credentialsOf(headers), options)
  } catch (error) {
    if (error instanceof DivergedError) return null
    throw error
  }
}

function mustLogIn({ raw }: FastifyRequest, { requireLogin, hostNames }: Options): boolean {
  return requireLogin || !isFromThisMachine(raw, hostNames)
}

/** Whether this peer was removed from its cluster, and the caller does not have its local token. */
function isShutOut(user: User | null, { cluster }: Options): boolean {
  return cluster.users.isLocalOnly && user?.name !== LOCAL_USER
}

function checkNotShutOut(user: User | null, options: Options): void {
  if (isShutOut(user, options)) throw new UnauthorizedError(REMOVED)
}

function admitWithoutToken(request: FastifyRequest, scope: Permission, options: Options): Recheck {
  request.caller = userCaller(null)
  checkNotShutOut(null, options)
  if (mustLogIn(request, options)) throw new UnauthorizedError(howToLogIn(options))
  checkScope(null, scope)
  return () => checkNotShutOut(null, options)
}

async function admitToken(
  request: FastifyRequest,
  sent: Credentials,
  scope: Permission,
  options: Options,
): Promise<Recheck> {
  // Other accounts on this machine must not guess passwords without a limit.
  const namesUser = sent.name !== null && options.cluster.users.find(sent.name) !== undefined
  const needsToken = namesUser || mustLogIn(request, options)
  const given = await withToken(request, sent, needsToken, options)

  // Some clients must send a made-up secret. But the token of a removed user must not reach the pins of all owners.
  const needsUser = needsToken || given.token.startsWith('pinset_')
  const check = (user: User | null): void => {
    checkNotShutOut(user, options)
    if (user === null && needsUser) throw new UnauthorizedError(WRONG_TOKEN)
    checkScope(user, scope)
  }

  request.user = findUser(given, options)
  request.token = given.token
  request.caller = userCaller(request.user)

  if (request.user !== null) await request.server.limitCaller(request)
  else if (needsToken) await request.server.limitWrongTokens(request)
  check(request.user)
  return () => check(findUser(given, options))
}

/** The same credentials, with a right password replaced by its token. */
async function withToken(
  request: FastifyRequest,
  given: Credentials,
  needsToken: boolean,
  options: Options,
): Promise<Credentials> {
  if (given.name === null || findUser(given, options) !== null) return given

  // People choose passwords that can be guessed. So an address that has guessed too often gets no more checks.
  if (needsToken) await request.server.limitWrongTokens(request, { increment: false })
  const token = await options.cluster.users.tokenOfPassword(given.name, given.token, clientAddress(request.raw))
  return token === null ? given : { ...given, token }
}

/** Only applies the limits. `serveSignedUrl` decides what the signed URL opens, and for how long. */
async function admitSignedUrl(request: FastifyRequest, { cluster }: Options): Promise<undefined> {
  const signature = takeSignature(request.raw)
  // The signed URL counts as wrong until the check is done.
  await request.server.limitWrongTokens(request)
  request.caller = signedUrlCaller(request.raw, checkSignature(cluster, signature, request.raw).signer)
  await request.server.limitWrongTokens(request, { refund: true })
  await request.server.limitCaller(request)
}

function abortIfRefused({ route, abortController }: FastifyRequest, recheck: Recheck): void {
  try {
    recheck()
  } catch (cause) {
    const message = `the request has ended, and a part of it may have taken effect: ${messageOf(cause)}`
    abortController.abort(effectOf(route) === 'write' ? new CommitOutcomeUnknownError(message, { cause }) : cause)
  }
}

function checkScope(user: User | null, needed: Permission): void {
  if (includesScope(user?.scope ?? SCOPE_WITHOUT_TOKEN, needed)) return
  if (user === null) throw new UnauthorizedError(NEEDS_ADMINISTRATOR)

  // The scope `read` would show the content of all owners.
  const scope = needed === 'read' ? 'pin' : needed
  // Without the owner, the new user would not see the same pins.
  const owner = user.scope === 'add' && scope === 'pin' ? ` --owner ${ownerToName(user.owner)}` : ''
  throw new ForbiddenError(
    `the user ${user.name} has only the scope "${user.scope}", and this needs "${scope}". An administrator can create a user with \`pinset users add NAME --scope ${scope}${owner}\``,
  )
}

function findUser(given: Credentials | null, { cluster }: Options): User | null {
  if (given === null) return null

  const user = cluster.users.authenticate(given.token)
  return given.name === null || given.name === user?.name ? user : null
}

const REMOVED =
  'this peer was removed from its cluster, so it accepts only the token in its data directory. Use another peer, or run `pinset` on its machine without --api'
const NEEDS_ADMINISTRATOR =
  'this needs the token of an administrator, also on the machine of the peer. Run `pinset` with --data DIR or PINSET_PATH=DIR, and without --api or PINSET_API. Other programs send the token in DIR/local.token as "Authorization: Bearer TOKEN", or as the password of the user `local`'
const WRONG_TOKEN =
  'this token or password is not valid: it is wrong or has expired, or its user was removed. An administrator can create a new one with `pinset users add`'

function howToLogIn({ cluster, requireLogin }: Options): string {
  const how =
    cluster.users.count === 0
      ? 'this cluster has no users yet. On the machine of a peer, create the first one with `pinset users add NAME --scope admin`'
      : 'this needs a token, as "Authorization: Bearer TOKEN" or as a password. An administrator creates one with `pinset users add NAME`, and `pinset` takes it from PINSET_TOKEN'
  return requireLogin
    ? how
    : `${how}. Programs on this machine can pin without a token if they use the name 127.0.0.1 and no proxy`
}

interface Credentials {
  /** Null: a bearer token has no name. */
  readonly name: string | null
  readonly token: string
}

/** Reads the header `Authorization`. Returns null without the header; a malformed header gives a wrong token. */
function credentialsOf({ authorization }: IncomingHttpHeaders): Credentials | null {
  if (authorization === undefined) return null

  const [, scheme = '', value = ''] = /^(\w+) +(\S+) *$/u.exec(authorization) ?? []
  if (scheme.toLowerCase() === 'bearer') return { name: null, token: value }
  if (scheme.toLowerCase() !== 'basic') return { name: null, token: '' }

  const text = Buffer.from(value, 'base64').toString()
  const colon = text.indexOf(':')
  return { name: text.slice(0, Math.max(0, colon)), token: text.slice(colon + 1) }
}
