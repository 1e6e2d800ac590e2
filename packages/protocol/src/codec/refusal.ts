/** Errors that tell why a message is refused, and which field is wrong. */
import { CorruptError } from '@pinset/interface'

/** An error without the name of the field. */
class Refusal extends Error {}

/** Types of fields throw this error. The message then adds the name of the field. */
export function refusal(why: string): Error {
  return new Refusal(why)
}

/** Adds the name of the field to a refusal. Returns other errors unchanged. */
export function inField(name: string, error: unknown): unknown {
  if (error instanceof Refusal) return new CorruptError(`${name}: ${error.message}`)
  if (error instanceof CorruptError) {
    const { message, cause } = error
    return new CorruptError(message.startsWith('[') ? name + message : `${name}.${message}`, { cause })
  }
  return error
}
