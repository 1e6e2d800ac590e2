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
  if (flags.wait === true) {
    const limit = flags.waitLimit ?? (target === 'pinned' ? limitOf(pin) : null)
    const { info, summary } = await waitForStatus(context, pin, {
      target,
      limit: limit === null || limit <= 0 ? null : limit,
      timeoutMs: flags.waitTimeout,
      minRevision: revision,
    })
    if (flags.status) await printStatus(context, info)
    else await context.print(PIN.write(pin), pinText(pin))
    return context.note(summary)
  }
  if (!flags.status) return await context.print(PIN.write(pin), pinText(pin))
  await printStatus(context, await client.status(pin.cid, { signal, minRevision: revision }))
}

/** The number of peers that must have the pin before it is complete: the lower replication factor. Null: all peers. */
export function limitOf(pin: Pick<Pin, 'replicationFactorMin'>): number | null {
  return pin.replicationFactorMin > 0 ? pin.replicationFactorMin : null
}

/** The pin that the cluster would have with only this request. */
export function requestToPin({ bytes: _bytes, ...request }: ListedRequest): Pin {
  return { ...request, timestampMs: request.createdMs }
}
