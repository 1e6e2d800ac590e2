/** The options and the output that all commands share which change a pin. */
import { PIN } from '@pinset/endpoints'
import { ALL_PEERS, type Pin } from '@pinset/interface'

import type { Flags } from '../command.ts'
import type { Context } from '../context.ts'
import { duration, integer } from '../options/arguments.ts'
import { pinText } from '../output/format.ts'
import { findOldestCheck, noteOldestCheck } from '../views/oldest-check.ts'
import { noteRoutingOff, noteStaysPrivate } from '../views/pin-notes.ts'
import { printStatus } from '../views/status-list.ts'
import { waitForStatus } from '../wait.ts'

export const WAIT_OPTIONS = {
  '--ns, --no-status': 'print the pin instead of its status',
  '-w, --wait': 'wait until the peers have finished, and show their progress',
  '--wl, --wait-limit <n>': {
    about: 'with --wait: stop waiting when this many peers have finished',
    parse: integer,
    needs: 'wait',
  },
  '--wt, --wait-timeout <duration>': {
    about: 'with --wait: stop waiting after this time, such as 1m',
    parse: duration,
    needs: 'wait',
  },
  '--if-modified-index <n>': {
    about: 'change the pin only if its modified index is still n (0: only if it does not exist yet)',
    parse: integer,
  },
} as const

export type WaitFlags = Flags<typeof WAIT_OPTIONS>

/**
 * Prints the status of a changed pin, or with `--no-status` the pin. With `--wait`, first waits for the peers.
 *
 * @throws {CommandError} when the wait gives up; see `waitForStatus`.
 */
export async function waitAndPrint(
  context: Context,
  flags: WaitFlags,
  { pin, revision, target }: { readonly pin: Pin; readonly revision: number; readonly target: 'pinned' | 'unpinned' },
): Promise<void> {
  // A pin is complete when it has reached its lower replication factor.
  const limit = flags.waitLimit ?? (target === 'pinned' ? pin.replicationFactorMin : ALL_PEERS)
  const wait = { target, limit, timeoutMs: flags.waitTimeout, minRevision: revision }
  const end = flags.wait === true ? await waitForStatus(context, pin, wait) : undefined

  if (flags.status) {
    const info = end?.info ?? (await context.client.status(pin.cid, { minRevision: revision }))
    await printStatus(context, info)
    if (target === 'pinned' && end === undefined) noteRoutingOff(context, info)
  } else {
    await context.print(PIN.write(pin), pinText(pin))
  }
  if (end !== undefined && target === 'pinned') {
    noteOldestCheck(context, findOldestCheck(end.info))
    noteStaysPrivate(context, pin, end.info)
  }
  if (end !== undefined) context.note(end.summary)
}
