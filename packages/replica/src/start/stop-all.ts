/** Stops the parts of a peer. */
import type { Logger } from '@pinset/interface'

/** The functions that stop the started parts, in the order of their start. */
export type Owned = (() => Promise<unknown>)[]

/** Stops each part once, in reverse order. If a part fails to stop, the others are stopped anyway. */
export async function stopAll(owned: Owned, logger: Logger): Promise<void> {
  for (const stop of owned.splice(0).toReversed()) {
    try {
      await stop()
    } catch (error) {
      logger.error('A part did not stop cleanly', { err: error })
    }
  }
}
