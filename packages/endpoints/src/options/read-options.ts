/** The options that say how new the result of a read must be. */
import { about, REVISION, word } from '../parameter.ts'

export const READ_OPTIONS = {
  'min-revision': about(
    'Wait until this peer knows this revision, from the header `X-Pinset-Revision` of an earlier response',
    REVISION,
  ),
  consistency: about(
    '`linearizable`: see every write that completed before, or fail. `local`: ask no other peer. By default, the peer tries the first for two seconds',
    word(['local', 'linearizable']),
  ),
}
