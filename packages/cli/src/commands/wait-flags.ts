/** The options and the output that all commands share which change a pin. */
import type { ListedRequest } from '@pinset/client'
import { PIN } from '@pinset/endpoints'
import type { Pin, WriteOptions } from '@pinset/interface'
import type { Command } from 'commander'

import type { Context } from '../context.ts'
import { duration, integer } from '../options/arguments.ts'
import { pinText } from '../output/format.ts'
import { printStatus } from '../views/status-list.ts'
import { waitForStatus } from '../wait.ts'

export interface WaitFlags {
  readonly status: boolean
  readonly wait?: boolean
  readonly waitLimit?: number
  readonly waitTimeout?: number
  readonly ifModifiedIndex?: number
}

export function withWaitFlags(command: Command): Command {
  return command
    .option('--ns, --no-status', 'print the pin instead of its status')
    .option('-w, --wait', 'wait until the peers have finished, and show their progress')
    .option('--wl, --wait-limit <n>', 'with --wait: stop waiting when this many peers have finished', integer)
    .option('--wt, --wait-timeout <duration>', 'with --wait: stop waiting after this time, such as 1m', duration)
    .option(
      '--if-modified-index <n>',
      'change the pin only if its modified index is still n (0: only if it does not exist yet)',
      integer,
    )
}

export function writeOptions(context: Context, { ifModifiedIndex }: WaitFlags): WriteOptions {
  return { signal: context.signal, ifModifiedIndex }
}

export async function waitAndPrint(
  context: Context,
  flags: WaitFlags,
  { pin, revision, target }: { readonly pin: Pin; readonly revision: number; readonly target: 'pinned' | 'unpinned' },
): Promise<void> {
  const { client, signal } = context
  // A pin is complete when it has reached its lower replication factor.
  const limit = flags.waitLimit ?? (target === 'pinned' ? pin.replicationFactorMin : -1)
  const wait = { target, limit, timeoutMs: flags.waitTimeout, minRevision: revision }
  const end = flags.wait === true ? await waitForStatus(context, pin, wait) : undefined
  if (!flags.status) await context.print(PIN.write(pin), pinText(pin))
  else await printStatus(context, end?.info ?? (await client.status(pin.cid, { signal, minRevision: revision })))
  if (end !== undefined) context.note(end.summary)
}

/** The pin that the cluster would have with only this request. */
export function requestToPin({ bytes: _bytes, ...request }: ListedRequest): Pin {
  return { ...request, timestampMs: request.createdMs }
}
