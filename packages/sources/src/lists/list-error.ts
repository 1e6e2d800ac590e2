import { InvalidRequestError } from '@pinset/interface'

/** The limit for one pin of a list, in any format. */
export const MAX_CHARACTERS = 262_144

export function listError(problem: string): Error {
  return new InvalidRequestError(`${problem}; check that this is the right file`)
}
