/** Converts the error codes that come over the network back to errors. */
import * as errors from './errors.ts'

const CLASSES = new Map(Object.values(errors).flatMap((each) => ('code' in each ? [[each.code, each]] : [])))

/** True if an error of this package has this code. */
export function isErrorCode(code: unknown): code is string {
  return CLASSES.has(code)
}

/** Creates the error for a code. Undefined if no error has this code. */
export function tryErrorOfCode(code: string, message: string, options?: errors.PinsetErrorOptions): Error | undefined {
  const found = CLASSES.get(code) as ReturnType<typeof errors.errorClass> | undefined
  return found && new found(message, options)
}
