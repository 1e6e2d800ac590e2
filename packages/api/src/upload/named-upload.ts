/** The rules for an upload with a name. */
import { type AddedEntry, InvalidRequestError } from '@pinset/interface'

/** A file or directory of an upload. */
export interface Uploaded extends AddedEntry {
  /** The entry is not inside of another one, so it needs a pin. */
  readonly isRoot: boolean
  /** The size of the blocks of a root without any data. See `VersionWriteOptions`. */
  readonly emptyBytes?: number
}

/**
 * Lets only one file or folder become the next version of a name. Its roots come at the end, so a refused upload pins
 * nothing.
 *
 * @param name - empty or undefined: the upload gets no pin with a given name, so everything passes.
 * @param isCar - one CAR file may have several roots, and does not show whether they are empty.
 */
export async function* asOneVersion(
  entries: AsyncIterable<Uploaded>,
  name: string | undefined,
  isCar = false,
): AsyncGenerator<Uploaded> {
  if (!name) return yield* entries
  const roots: Uploaded[] = []
  let isEmpty = !isCar
  for await (const entry of entries) {
    isEmpty &&= entry.contentBytes === 0
    const [first = entry] = roots
    if (!entry.isRoot) {
      yield entry
    } else if (first.path === entry.path) {
      roots.push(entry)
    } else {
      throw new InvalidRequestError(
        `nothing was pinned, because ${first.path} and ${entry.path} would both be versions of ${name}; put them into one folder with wrap-with-directory, or send each with its own name`,
      )
    }
  }
  for (const root of roots) yield isEmpty ? { ...root, emptyBytes: root.dagBytes } : root
}
