/**
 * Visits every block of a DAG once, several at a time. A block is visited after a block that links to it. After an
 * error, no more blocks are visited.
 */
import type { CID } from 'multiformats/cid'

import { DagFrontier } from './dag-frontier.ts'

/**
 * Resolves when every block was visited.
 *
 * @param visit - resolves with the CIDs to visit next.
 */
export async function visitDag(
  root: CID,
  concurrency: number,
  visit: (cid: CID) => Promise<readonly CID[]>,
): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const frontier = new DagFrontier(root)
  let running = 0
  let hasFailed = false

  const work = async (): Promise<void> => {
    for (const cid of frontier) {
      const links = await visit(cid)
      if (hasFailed) return
      frontier.add(links.toReversed())
      start()
    }
  }

  const start = (): void => {
    for (let missing = Math.min(frontier.size, concurrency - running); missing > 0; missing -= 1) {
      running += 1
      void work()
        .catch((err: unknown) => {
          hasFailed = true
          reject(err)
        })
        .finally(() => {
          running -= 1
          if (running === 0) resolve()
        })
    }
  }

  start()
  await promise
}
