/**
 * Visits every block of a DAG once, several at a time. A block is visited after a block that links to it. After an
 * error, no more blocks are visited.
 */
import { CidSet } from '@pinset/dag'
import type { CID } from 'multiformats/cid'

/**
 * Resolves when every block was visited.
 *
 * @param visit - resolves with the CIDs to visit next.
 */
export async function walkDag(
  root: CID,
  concurrency: number,
  visit: (cid: CID) => Promise<readonly CID[]>,
): Promise<void> {
  const visited = new CidSet()
  visited.add(root)
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const waiting: CID[] = [root]
  let running = 0
  let hasFailed = false

  const work = async (): Promise<void> => {
    for (let cid = waiting.pop(); cid !== undefined; cid = waiting.pop()) {
      const links = await visit(cid)
      if (hasFailed) return
      // Go depth first, so that few blocks wait.
      for (const link of links.toReversed()) {
        if (visited.add(link)) waiting.push(link)
      }
      start()
    }
  }

  const start = (): void => {
    for (let missing = Math.min(waiting.length, concurrency - running); missing > 0; missing -= 1) {
      running += 1
      void work()
        .catch((err: unknown) => {
          hasFailed = true
          waiting.length = 0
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
