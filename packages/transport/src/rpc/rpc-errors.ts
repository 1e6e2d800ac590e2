/** Sends errors of RPC handlers to the caller, which gets an error of the same class. */
import { type Diagnosis, diagnosisOf, isErrorCode, messageOf, tryErrorOfCode } from '@pinset/interface'

/** The handler failed with an unexpected error. The call may have taken effect. */
export class RemoteError extends Error {
  override readonly name = 'RemoteError'
  readonly code: string
  constructor(message: string, code: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
  }
}

const UNKNOWN_METHOD = 'ERR_UNKNOWN_METHOD'
const HANDLER_FAILED = 'ERR_HANDLER_FAILED'

/** An error as it is sent. */
interface RpcFailure {
  readonly code: string
  readonly message: string
  readonly diagnosis?: Diagnosis | undefined
}

export function unknownMethod(name: string): RemoteError {
  return new RemoteError(`the peer is still starting, or its release does not know ${name}`, UNKNOWN_METHOD)
}

/** Keeps the code only if the caller knows this class of errors. */
export function errorToFailure(err: unknown): RpcFailure {
  const message = messageOf(err)
  if (err instanceof RemoteError) return { code: err.code, message }
  const code = err instanceof Error && 'code' in err ? err.code : null
  return { code: isErrorCode(code) ? code : HANDLER_FAILED, message, diagnosis: diagnosisOf(err) }
}

export function failureToError({ code, message, diagnosis }: RpcFailure): Error {
  return tryErrorOfCode(code, message, { diagnosis }) ?? new RemoteError(message, code)
}
