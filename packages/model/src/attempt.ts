/** The result of the function, or undefined if it throws. For a check whose failure needs no reason. */
export function attempt<Result>(run: () => Result): Result | undefined {
  try {
    return run()
  } catch {
    return undefined
  }
}

/** The text at the beginning of a file. Null: the file is not text in UTF-8. */
export function sampleToText(sample: Uint8Array | ArrayBuffer): string | null {
  // The sample may end within a character.
  const text = attempt(() => new TextDecoder('utf-8', { fatal: true }).decode(sample, { stream: true }))
  return text === undefined || text.includes('\0') ? null : text
}
