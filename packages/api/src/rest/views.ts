/** Reads the pinset as new as the options `min-revision` and `consistency` require. */
import type { PinsetView, ReadOptions } from '@pinset/interface'

import { type ApiResponse, type Call, lines, type Page } from '../endpoint.ts'

type ReadCall = Pick<Call, 'cluster' | 'signal'> & { readonly query: ReadOptions }

export function readOptions({ query: { minRevision, consistency }, signal }: ReadCall): ReadOptions {
  return { minRevision, consistency, signal }
}

/**
 * A response with the lines that `list` reads from one view, and with the revision of this view. The end of the
 * response closes the view.
 */
export async function listView<Item>(
  call: ReadCall,
  list: (view: PinsetView) => AsyncIterable<Item | Page<Item>> | Iterable<Item>,
): Promise<ApiResponse<Item>> {
  const view = await call.cluster.state(readOptions(call))
  const items = async function* (): AsyncGenerator<Item | Page<Item>> {
    await using open = view
    yield* list(open)
  }
  return lines(items(), view)
}
