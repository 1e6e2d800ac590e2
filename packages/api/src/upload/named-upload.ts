/** An upload with a name is one version. */
import { type AddedEntry, ADMIN_OWNER, InvalidRequestError, UNNAMED } from '@pinset/interface'
import { findRequests, take } from '@pinset/model'

import type { Call } from '../endpoint.ts'

export interface UploadName {
  readonly owner?: string | undefined
  readonly name?: string | undefined
}

/** A file or directory of an upload. */
export interface Uploaded extends AddedEntry {
  /** The entry is not inside of another one, so it needs a pin. */
  readonly isRoot: boolean
  /** For `PinRequest.bytes`. Undefined: the IPFS node has to measure the DAG. */
  readonly pinBytes: number | undefined
}

/**
 * Holds the root back until the upload has ended, so a refused upload pins nothing.
 *
 * @throws {InvalidRequestError} when there is a second root.
 */
export async function* withOneRoot(entries: AsyncIterable<Uploaded>): AsyncGenerator<Uploaded> {
  let root: Uploaded | undefined
  for await (const entry of entries) {
    if (!entry.isRoot) {
      yield entry
    } else if (root === undefined) {
      root = entry
    } else {
      throw new InvalidRequestError(
        `nothing was pinned, because ${root.path} and ${entry.path} would both be versions of one name; put them into one folder with wrap-with-directory, or send each with its own name`,
      )
    }
  }

  if (root !== undefined) yield root
}

/** For `AddOptions.expectedBytes`. The body may repeat all blocks of the newest version, and these need no space. */
export async function estimateNewBytes(
  { cluster, headers, signal }: Pick<Call, 'cluster' | 'headers' | 'signal'>,
  { owner = ADMIN_OWNER, name = UNNAMED }: UploadName,
): Promise<number | undefined> {
  const bodyBytes = Number(headers['content-length']) || undefined
  if (bodyBytes === undefined || name === UNNAMED) return bodyBytes

  await using view = await cluster.state({ consistency: 'local', signal })
  const entries = await Array.fromAsync(take(view.requests({ by: 'name', owner, name }, { signal }), 1))
  const [newest] = await findRequests(view, entries)
  return Math.max(0, bodyBytes - (newest?.record.pin.bytes ?? 0))
}
