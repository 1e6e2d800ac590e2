/**
 * Waits for work that goes on in the background, but at most `limitMs`.
 *
 * @returns true if the work has ended.
 * @throws the error of the work when it fails within the limit.
 */
export async function waitBriefly(work: Promise<unknown>, limitMs: number): Promise<boolean> {
  const late = Promise.withResolvers<boolean>()
  // After a stall of this process, the responses that have arrived are read first.
  const timer = setTimeout(() => setImmediate(late.resolve, false), limitMs)
  try {
    return await Promise.race([work.then(() => true), late.promise])
  } finally {
    clearTimeout(timer)
  }
}
