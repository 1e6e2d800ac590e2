/** The errors of the client, and how to create them from responses. */
import { type Remedy, tryErrorOfCode } from '@pinset/interface'
import { isLoopback } from '@pinset/model'

/** Fields of every error that the API has sent. */
export interface FailureFields {
  /** HTTP status. */
  readonly status: number
  /** `ERR_…` */
  readonly code: string
}

/** An error of the API without a class of its own. */
export class ApiError extends Error implements FailureFields {
  override readonly name = 'ApiError'
  readonly status: number
  readonly code: string
  /** With `ERR_CONFLICT`: the current index of the pin. */
  readonly modifiedIndex: number | null

  constructor(message: string, init: FailureFields & { readonly modifiedIndex?: number | null }) {
    super(message)
    this.status = init.status
    this.code = init.code
    this.modifiedIndex = init.modifiedIndex ?? null
  }
}

/** The response is missing or incomplete. */
export class ApiUnreachableError extends Error {
  override readonly name = 'ApiUnreachableError'
  readonly code = 'ERR_API_UNREACHABLE'
  /** False: the request was a read, or was not sent. So it is safe to repeat it. */
  readonly mayHaveTakenEffect: boolean

  constructor(message: string, mayHaveTakenEffect: boolean, options?: ErrorOptions) {
    super(message, options)
    this.mayHaveTakenEffect = mayHaveTakenEffect
  }
}

/** Codes for servers that send only a status, such as IPFS Cluster. */
const CODE_BY_STATUS: Readonly<Record<number, string>> = {
  400: 'ERR_INVALID_REQUEST',
  404: 'ERR_NOT_FOUND',
  409: 'ERR_REFUSED',
  413: 'ERR_TOO_LARGE',
  504: 'ERR_COMMIT_OUTCOME_UNKNOWN',
}

/**
 * Creates the error of a failed response.
 *
 * @param code - the header `X-Pinset-Error`. Null: the status decides.
 */
export function errorFromResponse(
  status: number,
  code: string | null,
  message: string,
  { modifiedIndex = null, remedy }: { readonly modifiedIndex?: number | null; readonly remedy?: Remedy | undefined },
): Error & FailureFields {
  const known = code ?? CODE_BY_STATUS[status] ?? 'ERR_API'
  const error = tryErrorOfCode(known, message, { remedy })
  if (error === undefined) return new ApiError(message, { status, code: known, modifiedIndex })
  return Object.assign(error, { status, code: known })
}

const NEVER_SENT = new Set([
  'ECONNREFUSED',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'UND_ERR_CONNECT_TIMEOUT',
  'ERR_CONNECT_TIMEOUT',
])

/** The certificate is wrong, or from an authority that is not known here. */
const UNTRUSTED = /CERT|VERIFY/u
/** The server does not speak TLS. */
const NOT_TLS = /^(?:EPROTO|ERR_SSL_(?:WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG))$/u

const MAY_HAVE_TAKEN_EFFECT = 'the request may have taken effect; check the current state before you repeat it'

function adviceFor(code: string, url: string): string | null {
  if (NOT_TLS.test(code)) return 'it does not use encryption; begin the address with http:// instead of https://'
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    return 'its certificate is for another name; use that name in the address'
  }
  if (UNTRUSTED.test(code)) {
    return 'this machine does not trust its certificate; set NODE_EXTRA_CA_CERTS to the file of the certificate'
  }

  if (code !== 'ECONNREFUSED') return null
  return isLoopback(new URL(url).hostname)
    ? 'no peer runs there; start its container, or run `pinset up` there, with an invitation if you have a cluster'
    : 'if that peer or its container is starting, try again. Without the setting api.listen, a peer answers only programs on its own machine; then open a tunnel with `ssh -L 9094:127.0.0.1:9094 HOST` and use http://127.0.0.1:9094'
}

/** Explains an error of `fetch`: which API, why, and whether the request was sent. */
export function explainUnreachable(url: string, error: unknown, isWrite: boolean): Error {
  if (error instanceof Error && (error.name === 'AbortError' || error.name === 'TimeoutError')) return error

  const { code, message } = innermost(error)
  const reason = code === '' ? message : code
  const wasSent = !NEVER_SENT.has(code) && !UNTRUSTED.test(code) && !NOT_TLS.test(code)
  const mayHaveTakenEffect = wasSent && isWrite

  const mayBeTls = (code === 'UND_ERR_SOCKET' || code === 'ECONNRESET') && url.startsWith('http:')
  const repeat = mayBeTls
    ? 'repeat the request; if the peer uses encryption, begin the address with https://'
    : 'check the address and repeat the request'
  const advice = adviceFor(code, url) ?? (mayHaveTakenEffect ? MAY_HAVE_TAKEN_EFFECT : repeat)

  const text = `the API at ${url} did not answer (${reason}): ${advice}`
  return new ApiUnreachableError(text, mayHaveTakenEffect, { cause: error })
}

/** Explains an error while reading a response that has begun. */
export function explainIncomplete(url: string, error: unknown, isWrite: boolean): Error {
  if (error instanceof Error && (error.name === 'AbortError' || error.name === 'TimeoutError')) return error

  const advice = isWrite
    ? MAY_HAVE_TAKEN_EFFECT
    : 'the log of that peer says why; repeat the request, or ask another peer'
  return new ApiUnreachableError(`the API at ${url} did not finish its response: ${advice}`, isWrite, { cause: error })
}

/** Returns the code and the message of the deepest cause, because `fetch` wraps the errors of the system. */
function innermost(error: unknown): { code: string; message: string } {
  let current = error as Partial<Record<'code' | 'message' | 'cause' | 'errors', unknown>>
  let code = ''
  let message = String(error)

  for (let depth = 0; depth < 8 && typeof current === 'object' && current !== null; depth += 1) {
    if (typeof current.code === 'string') code = current.code
    if (typeof current.message === 'string' && current.message !== '') message = current.message
    current = (current.cause ?? (Array.isArray(current.errors) ? current.errors[0] : undefined)) as typeof current
  }
  return { code, message }
}
