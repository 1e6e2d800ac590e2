/** The work of `pinset diff`. */
import type { FoundPin } from '@pinset/client'
import { countText, numberText } from '@pinset/model'
import { type Difference, diffTrees } from '@pinset/unixfs'

import { CommandError } from '../command-error.ts'
import type { Context } from '../context.ts'
import { PinNames } from '../options/pin-names.ts'
import { versionText, visible } from '../output/format.ts'
import { openContent, type ReadFlags, withSource } from './download.ts'

/**
 * Prints each entry that differs, and then a summary.
 *
 * @throws {CommandError} when there is nothing to compare with, or a block cannot be read.
 */
export async function diff(context: Context, old: string, next: string | undefined, flags: ReadFlags): Promise<void> {
  await withSource(context, flags, async (source) => {
    const names = new PinNames(context, source)
    const first = await names.find(old)
    const [before, after] = next === undefined ? versionsToCompare(first) : [first, await names.find(next)]

    const counts = { added: 0, removed: 0, changed: 0, attributes: 0 }
    const root = after.path || (after.request?.name ?? after.cid.toString())
    for await (const found of diffTrees(await openContent(source, before), await openContent(source, after))) {
      context.signal.throwIfAborted()
      counts[found.kind] += 1
      if (found.kind === 'attributes') continue
      await context.print({ change: found.kind, type: found.type, path: found.path }, lineOf(found, root))
    }
    if (context.json) return

    const { attributes, ...changes } = counts
    const parts = Object.entries(changes).flatMap(([kind, count]) =>
      count === 0 ? [] : `${numberText(count)} ${kind}`,
    )
    const dates = `; ${countText(attributes, 'file has', 'files have')} only another date or other permissions`
    context.note(
      `from ${labelOf(before)} to ${labelOf(after)}: ${parts.join(', ') || 'the same content'}${attributes === 0 ? '' : dates}`,
    )
  })
}

/** `NAME`: its last two versions. `NAME@N`: this version and the newest. */
function versionsToCompare(found: FoundPin): readonly [FoundPin, FoundPin] {
  const [newest, previous] = found.versions
  if (newest === undefined) throw new CommandError('a CID has no versions; name a second CID or pin to compare it with')

  const after = { ...found, cid: newest.cid, request: newest }
  if (found.hasNumber) return [found, after]
  if (previous !== undefined) return [{ ...found, cid: previous.cid, request: previous }, after]
  throw new CommandError(`${newest.name} has only one version; name a second CID or pin to compare it with`)
}

function lineOf({ kind, type, path }: Difference, root: string): string {
  return visible(`${kind.padEnd(7)} ${path || root}${type === 'directory' ? '/' : ''}`)
}

function labelOf({ cid, request }: FoundPin): string {
  if (request === undefined) return cid.toString()
  return request.isPartial ? `${versionText(request)} (partial)` : versionText(request)
}
