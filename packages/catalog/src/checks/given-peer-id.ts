import { InvalidRequestError, messageOf, type PeerId } from '@pinset/interface'
import { parsePeerId } from '@pinset/transport'

/**
 * Reads a peer id that a user has typed.
 *
 * @throws {InvalidRequestError} when the text is no peer id.
 */
export function parseGivenPeerId(text: string): PeerId {
  try {
    return parsePeerId(text)
  } catch (cause) {
    throw new InvalidRequestError(`${messageOf(cause)} and is shown by "pinset id"`, { cause })
  }
}
