/**
 * Optimistic concurrency control: repeats a read and a conditional write until no other write comes between them.
 *
 * There is no pause and no limit, because each conflict means that another write has succeeded. An error ends the
 * retries, so pass a signal to the read and the write.
 *
 * @param readAndWrite - must read again in each call. Returns `'conflict'` to be called again.
 */
export async function retryOnConflict<Result>(readAndWrite: () => Promise<Result | 'conflict'>): Promise<Result> {
  for (;;) {
    const result = await readAndWrite()
    if (result !== 'conflict') return result
  }
}
