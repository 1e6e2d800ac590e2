/**
 * Decides who may use an endpoint.
 *
 * Clients send their token as `Authorization: Bearer TOKEN`, or as the password of basic authentication. Programs on this machine need none. If they
 * send a wrong one, it is ignored, because clients of the Pinning Service API always send one.
 *
 * A link has a signature in its path instead. It must always be right.
 */
import { type RouteDefinition, parseSignature } from '@pinset/endpoints'
import { type Cluster, type Scope, type SignedLink, UnauthorizedError, type User } from '@pinset/interface'
import { includesScope } from '@pinset/model'
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'

import { ForbiddenError } from '../failure.ts'
import { contentPathFrom } from '../gateway/content-path.ts'
import { isFromThisMachine } from './guard.ts'
import { RateLimit } from './rate-limit.ts'

interface AccessInit {
  /** Programs on this machine need a token, too. */
  readonly requireLogin: boolean
  /** Names of this machine in lower case, besides `localhost`. */
  readonly hostNames: readonly string[]
  readonly maxRequestsPerSecond: number
}

/** So a client can try ten wrong tokens at once, and then one per second. */
const WRONG_TOKEN_MS = 1000

const SIGNED_PATH = /^\/signed\/([^/]*)(\/.*)$/u

export interface Admitted {
  /** Null: the request has no valid credentials and needs none. */
  readonly user: User | null
  /** For a request that still runs: throws if it would be refused now. It does not count as a new request. */
  readonly check: () => void
}

export class Access {
  readonly #cluster: Cluster
  readonly #init: AccessInit
  readonly #rateLimit: RateLimit

  constructor(cluster: Cluster, init: AccessInit) {
    this.#cluster = cluster
    this.#init = init
    this.#rateLimit = new RateLimit(init.maxRequestsPerSecond)
  }

  /**
   * Takes the signature out of the URL of a signed link, so that it gets into no log.
   *
   * @throws {UnauthorizedError} {ForbiddenError} {TooManyRequestsError}
   */
  admit(request: IncomingMessage, scope: RouteDefinition['scope']): Admitted {
    if (scope === 'open') return { user: null, check() {} }
    const { headers, socket } = request
    if (scope === 'link') return this.#admitLink(takeLink(request), socket)
    const given = credentialsOf(headers)
    const user = this.#userWith(given)
    const needsToken = this.#init.requireLogin || !isFromThisMachine(request, this.#init.hostNames)
    if (user !== null) this.#rateLimit.count(`user ${user.name}`)
    else if (needsToken && given !== null)
      this.#rateLimit.count(`address ${socket.remoteAddress ?? ''}`, WRONG_TOKEN_MS)
    const check = (current: User | null): User | null =>
      current === null && !needsToken ? null : this.#check(given, current, scope)
    return { user: check(user), check: () => void check(this.#userWith(given)) }
  }

  #admitLink(link: SignedLink, { remoteAddress = '' }: IncomingMessage['socket']): Admitted {
    // To check a signature takes a millisecond. So an address that has used up its limit is refused before.
    this.#rateLimit.count(`address ${remoteAddress}`, 0)
    const signer = this.#cluster.users.signerOf(link)
    if (signer === null) this.#rateLimit.count(`address ${remoteAddress}`, WRONG_TOKEN_MS)
    const user = this.#checkLink(link, signer)
    this.#rateLimit.count(`user ${user.name}`)
    return { user, check: () => void this.#checkLink(link, this.#cluster.users.signerOf(link)) }
  }

  #checkLink({ expireAtMs }: SignedLink, signer: User | null): User {
    if (signer === null)
      throw new ForbiddenError(
        'this link is not complete, or the user who made it has no valid token any more; ask for a new link',
      )
    if (expireAtMs <= Date.now())
      throw new ForbiddenError(`this link was valid until ${new Date(expireAtMs).toUTCString()}; ask for a new link`)
    // The visitors of a link must not use up the limits of the user who made it.
    return { ...signer, name: `links of ${signer.name}`, scope: 'read' }
  }

  #check(given: Credentials | null, user: User | null, scope: Scope): User {
    if (user === null) {
      if (given === null) throw new UnauthorizedError(this.#howToLogIn())
      throw new UnauthorizedError(
        'this token is not valid: it is wrong or has expired, or its user was removed. An administrator can create a new one with `pinset users add`',
      )
    }
    if (includesScope(user.scope, scope)) return user
    throw new ForbiddenError(
      `the user ${user.name} has only the scope "${user.scope}", and this needs "${scope}". An administrator can create a user with \`pinset users add NAME --scope ${scope}\``,
    )
  }

  #userWith(given: Credentials | null): User | null {
    if (given === null) return null
    const { name, token } = given
    const user = this.#cluster.users.authenticate(token)
    return name === null || name === user?.name ? user : null
  }

  #howToLogIn(): string {
    const how =
      this.#cluster.users.list().length === 0
        ? 'this cluster has no users yet. On the machine of a peer, create the first one with `pinset users add NAME --scope admin`'
        : 'this needs a token, as "Authorization: Bearer TOKEN" or as a password. An administrator creates one with `pinset users add NAME`, and `pinset` takes it from PINSET_TOKEN'
    return this.#init.requireLogin
      ? how
      : `${how}. Programs on this machine need no token if they use the name 127.0.0.1 and no proxy`
  }
}

/** Reads a signed link, and leaves only the path of the content in the URL. @throws {InvalidRequestError} when there is no CID. */
function takeLink(request: IncomingMessage): SignedLink {
  const [, signature = '', path = ''] = SIGNED_PATH.exec(request.url ?? '') ?? []
  request.url = path
  return { ...(parseSignature(signature) ?? { expireAtMs: Infinity, code: '' }), cid: contentPathFrom(path).cid }
}

interface Credentials {
  /** Null: a bearer token has no name. */
  readonly name: string | null
  readonly token: string
}

/** Null: the request has none. */
export function credentialsOf({ authorization }: IncomingHttpHeaders): Credentials | null {
  if (authorization === undefined) return null
  const [, scheme = '', value = ''] = /^(\w+) +(\S+) *$/u.exec(authorization) ?? []
  if (scheme.toLowerCase() !== 'basic') return { name: null, token: scheme.toLowerCase() === 'bearer' ? value : '' }
  const text = Buffer.from(value, 'base64').toString()
  const colon = text.indexOf(':')
  return { name: text.slice(0, Math.max(0, colon)), token: text.slice(colon + 1) }
}
