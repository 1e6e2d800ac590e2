/** What the readers of the formats share. */
import { InvalidRequestError } from '@pinset/interface'

/** The limit for one pin of a list, in any format. */
export const MAX_CHARACTERS = 262_144

/** The keys under which services put the array of pins into a page of JSON. */
export const LIST_KEYS = ['results', 'rows', 'value', 'data', 'files', 'fileList']

/** The error for a list whose rest cannot be read. */
export function listError(problem: string): Error {
  return new InvalidRequestError(`${problem}; check that this is the right file`)
}
