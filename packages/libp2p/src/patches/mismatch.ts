/** Reports a patch that does not fit the installed version of its library. The README has the rules. */

const warned = new Set<string>()

/** The installed version of a library lacks a private part that a patch needs. */
export class PatchMismatchError extends Error {
  override readonly name = 'PatchMismatchError'
  readonly code = 'ERR_PATCH_MISMATCH'

  constructor(library: string, consequence: string) {
    super(
      `@pinset/libp2p does not fit this version of ${library}, so ${consequence}. Update the program, ` +
        'or choose the version from the README of @pinset/libp2p with "overrides" in your package.json.',
    )
  }
}

/** Emits a process warning, once for each message. */
export function warnOnce(error: PatchMismatchError): void {
  if (warned.has(error.message)) return

  warned.add(error.message)
  process.emitWarning(error)
}
