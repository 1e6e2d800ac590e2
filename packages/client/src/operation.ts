/**
 * A change that reports its progress. It begins when you use it in one of two ways:
 *
 * - `await` runs it to its end, and returns all reports as an array.
 * - `for await` yields each report when it arrives, and keeps none in memory.
 *
 * It runs only once, so use only one of the two ways.
 */
export interface Operation<Report> extends AsyncIterable<Report>, Promise<Report[]> {}

/** Wraps a generator, which does nothing until somebody reads from it. */
export function createOperation<Report>(reports: AsyncGenerator<Report>): Operation<Report> {
  let result: Promise<Report[]> | undefined
  const finish = (): Promise<Report[]> => {
    result ??= Array.fromAsync(reports)
    return result
  }

  return {
    [Symbol.toStringTag]: 'Operation',
    [Symbol.asyncIterator]: () => reports,
    // oxlint-disable-next-line unicorn/no-thenable -- without it, `await` would silently change nothing
    then: (onResult, onError) => finish().then(onResult, onError),
    catch: (onError) => finish().catch(onError),
    finally: (onEnd) => finish().finally(onEnd),
  }
}
