/**
 * Yields the progress of the files before and between the outputs of `add`, in the form that the command line of Kubo
 * shows.
 */
export async function* withProgress(
  add: (onProgress: (path: string, bytes: number) => void) => AsyncGenerator,
): AsyncGenerator {
  const unreported = new Map<string, number>()
  let news = Promise.withResolvers<'progress'>()
  const outputs = add((path, bytes) => {
    unreported.set(path, bytes)
    news.resolve('progress')
  })

  let output = outputs.next()
  try {
    for (;;) {
      const ready = await Promise.race([output, news.promise])
      news = Promise.withResolvers()

      const progress = [...unreported].map(([Name, Bytes]) => ({ Name, Bytes }))
      unreported.clear()
      yield* progress

      if (ready === 'progress') continue
      if (ready.done === true) return
      yield ready.value
      output = outputs.next()
    }
  } finally {
    output.catch(() => {}) // the error is known, or the client has left
    await outputs.return(undefined)
  }
}
