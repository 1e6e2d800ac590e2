/** Finds one path in the versions of a name. */
import type { FoundPin, ListedRequest } from '@pinset/client'
import { timeToText } from '@pinset/endpoints'
import { NotFoundError } from '@pinset/interface'
import { bytesText } from '@pinset/model'
import { diffTrees, readNode, walkPath } from '@pinset/unixfs'

import { CommandError } from '../command-error.ts'
import type { Context } from '../context.ts'
import { commandText, dateText, versionText } from '../output/format.ts'
import type { Column } from '../output/table.ts'
import { type ContentSource, runningSource } from './content-source.ts'
import { UnreadableError } from './unpack.ts'

/** A mistyped path must not search a long history. */
const HINT_MS = 3000

type Entry = Parameters<typeof diffTrees>[0]

interface Change {
  readonly version: ListedRequest
  readonly change: 'added' | 'changed' | 'removed' | 'unreadable'
  readonly cid?: string
  readonly bytes?: number
}

const COLUMNS: readonly Column<Change>[] = [
  { title: 'VERSION', least: 7, cell: ({ version }) => `${version.version}` },
  { title: 'ADDED', least: 19, cell: ({ version }) => dateText(version.createdMs) },
  { title: 'CHANGE', least: 10, cell: ({ change, version }) => (version.isPartial ? `${change} (partial)` : change) },
  { title: 'SIZE', least: 8, cell: ({ bytes }) => (bytes === undefined ? '' : bytesText(bytes)) },
]

/**
 * Prints the versions that have added, changed or removed a path, for `pinset versions NAME/PATH`.
 *
 * @throws {CommandError} when no version has the path, and after the list when some versions cannot be read.
 */
export async function listChanges(context: Context, found: FoundPin, blockTimeoutMs: number): Promise<void> {
  using source = runningSource(context.client, blockTimeoutMs)
  const changes = await Array.fromAsync(readChanges(source, found))
  if (changes.length === 0) {
    throw new CommandError(`no version has ${JSON.stringify(found.path)}; \`pinset ls NAME\` lists the files`)
  }

  if (context.json) {
    await context.printAll(changes, ({ version: { version, createdMs }, ...rest }) => ({
      version,
      created: timeToText(createdMs),
      ...rest,
    }))
  } else {
    await context.printTable(COLUMNS, changes)
  }

  if (changes.some(({ change }) => change === 'unreadable')) {
    throw new CommandError(`some versions cannot be read. ${source.advice}`)
  }

  const last = changes.findLast(({ cid }) => cid !== undefined)?.version
  if (last !== undefined && context.isTerminal) {
    context.note(`to get a version: ${commandText('get', context.options.owner, `${versionText(last)}/${found.path}`)}`)
  }
}

/** Throws the error again. If it says that the path is missing, adds the newest version that has the path. */
export async function rethrowWithHint(
  failure: unknown,
  context: Context,
  found: FoundPin,
  source?: ContentSource,
): Promise<never> {
  if (!(failure instanceof NotFoundError) || found.path === '') throw failure

  using own = source === undefined ? runningSource(context.client, HINT_MS) : undefined
  failure.message += await findHint(context, found, (source ?? own) as ContentSource)
  throw failure
}

async function findHint(context: Context, { versions, path }: FoundPin, source: ContentSource): Promise<string> {
  const endMs = performance.now() + HINT_MS
  for (const version of versions) {
    const list = commandText('versions', context.options.owner, `${version.name}/${path}`)
    if (performance.now() > endMs) return `; ${list} searches all versions`

    const entry = await findEntry(source, version, path).catch(() => undefined)
    if (entry !== undefined) return `. ${versionText(version)} has it; ${list} lists its changes`
  }
  return ''
}

async function* readChanges(source: ContentSource, { versions, path }: FoundPin): AsyncGenerator<Change> {
  let before: Entry | undefined
  for (const version of versions.toReversed()) {
    try {
      const entry = await findEntry(source, version, path)
      if (entry === undefined) {
        if (before !== undefined) yield { version, change: 'removed' }
      } else if (before === undefined || (await hasOtherContent(before, entry))) {
        const node = await readNode(entry.getBlock, entry.cid)
        const bytes = node.kind === 'file' ? node.bytes : node.dagBytes
        yield { version, change: before === undefined ? 'added' : 'changed', cid: entry.cid.toString(), bytes }
      }
      before = entry
    } catch (error) {
      if (!(error instanceof UnreadableError)) throw error
      yield { version, change: 'unreadable' }
    }
  }
}

async function findEntry(source: ContentSource, version: ListedRequest, path: string): Promise<Entry | undefined> {
  const getBlock = source.reader(version.cid)
  const { kind, cid } = await walkPath(getBlock, version.cid, path.split('/'))
  return kind === 'block' ? { cid, getBlock } : undefined
}

/** A new date alone also changes the CID. */
async function hasOtherContent(before: Entry, after: Entry): Promise<boolean> {
  for await (const { kind } of diffTrees(before, after)) {
    if (kind !== 'attributes') return true
  }
  return false
}
