/** For `await using`: calls the function when the block ends. */
export function atEnd(close: () => Promise<void>): AsyncDisposable {
  return { [Symbol.asyncDispose]: close }
}
