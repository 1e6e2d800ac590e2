/** Lets the worker of a feature sleep while the cluster does not use this feature. */
import type { Consensus } from '@pinset/interface'
import { Conditions } from '@pinset/resources'

/**
 * Resolves when `isUsed` is true.
 *
 * @param isUsed - must be quick. Only a change of the replicated state may make it true.
 * @throws {AbortError} when the signal is aborted.
 */
export async function untilUsed(
  { events }: Pick<Consensus, 'events'>,
  isUsed: () => boolean,
  signal: AbortSignal,
): Promise<void> {
  if (isUsed()) return

  const conditions = new Conditions()
  const check = (): void => conditions.check()
  const ends = [events.on('entries:apply', check), events.on('snapshot:install', check)]
  try {
    await conditions.until(isUsed, { signal })
  } finally {
    for (const end of ends) end()
  }
}
