/**
 * The output of `add` in Kubo, IPFS Cluster and Pinset. It has a line for each file, and afterwards one for their
 * folder. Only the folder was pinned, so the lines of its files become indirect pins.
 */
import { InvalidRequestError } from '@pinset/interface'
import { attempt, type Line, unescapeKuboName } from '@pinset/model'

import { listError } from './list-format.ts'

interface Added {
  /** Undefined in a report of the progress. */
  readonly cid: unknown
  readonly path: string
  /** False for a name, a CID and a size: IPFS Cluster and Pinset print these for a file, but so may any other list. */
  readonly isCertain: boolean
}

const ADDED_TEXT = /^added (\w+)(?: (.*))?$/su
/** All three programs write the name first. */
const ADDED_JSON = /^\{\s*"[Nn]ame"/u
const KUBO_KEYS = new Set(['Name', 'Hash', 'Bytes', 'Size', 'Mode', 'Mtime', 'MtimeNsecs'])
const PINSET_KEYS = [
  'request_id',
  'version',
  'unchanged',
  'was_pinned',
  'sharded',
  'dropped_blocks',
  'unchecked_blocks',
]
const CLUSTER_KEYS = new Set(['name', 'cid', 'bytes', 'size', 'allocations', ...PINSET_KEYS])
/** Limits the memory for the names in `OpenFolders`. */
const MAX_OPEN_CHARACTERS = 1 << 20

/**
 * Turns the lines of `add` into lines of `ipfs pin ls`, and leaves out reports of the progress. Other lines pass.
 *
 * @throws {InvalidRequestError} after all lines, when files are not followed by their folder.
 */
export async function* translateAddedLines(batches: AsyncIterable<readonly Line[]>): AsyncGenerator<readonly Line[]> {
  const folders = new OpenFolders()

  for await (const batch of batches) {
    const lines: Line[] = []
    for (const each of batch) {
      const added = parseAdded(each.text)
      if (added === undefined) lines.push(each)
      else if (added.cid !== undefined) lines.push({ ...each, text: toPinLine(added, folders, each.line) })
    }

    if (lines.length > 0) yield lines
  }

  folders.checkNoneIsOpen()
}

function toPinLine({ cid, path, isCertain }: Added, folders: OpenFolders, line: number): string {
  const [top = '', inner] = path.split('/', 2)
  if (top !== '' && inner !== undefined) {
    folders.open(top, line)
    return JSON.stringify({ Cid: cid, Type: 'indirect' })
  }

  folders.close(path, isCertain)
  // Content from standard input has its CID as its name.
  return JSON.stringify({ Cid: cid, Name: path === cid ? '' : path })
}

function parseAdded(text: string): Added | undefined {
  const [, cid, path = ''] = ADDED_TEXT.exec(text) ?? []
  if (cid !== undefined) return { cid, path: unescapeKuboName(path), isCertain: true }

  const json = ADDED_JSON.test(text) ? attempt(() => JSON.parse(text) as Record<string, unknown>) : undefined
  const name = json?.['Name'] ?? json?.['name']
  if (json === undefined || typeof name !== 'string') return undefined

  const keys = Object.keys(json)
  const isOfKubo = keys.every((key) => KUBO_KEYS.has(key)) && ('Hash' in json || 'Bytes' in json)
  if (isOfKubo) return { cid: json['Hash'], path: name, isCertain: true }

  // A name and a CID alone are a pin, also with a version.
  const hasResult = ['bytes', 'size', 'allocations'].some((key) => key in json)
  const isOfCluster = keys.every((key) => CLUSTER_KEYS.has(key)) && 'cid' in json && hasResult
  if (!isOfCluster) return undefined

  const isProgress = json['cid'] === null && 'bytes' in json
  return {
    cid: isProgress ? undefined : json['cid'],
    path: name,
    isCertain: 'allocations' in json || 'request_id' in json,
  }
}

/** The folders whose files have come, but whose own line has not. */
class OpenFolders {
  /** The number of the first line with a file of each folder. */
  readonly #firstLines = new Map<string, number>()
  #characters = 0
  /** The first folder whose line has come, but may not be from `add`. */
  #doubtful: readonly [name: string, line: number] | undefined

  open(name: string, line: number): void {
    if (this.#firstLines.has(name)) return

    this.#firstLines.set(name, line)
    this.#characters += name.length
    if (this.#characters > MAX_OPEN_CHARACTERS) throw listError(`line ${line} is in one of too many folders`)
  }

  /** @param isCertain - only `add` prints such a line. */
  close(name: string, isCertain: boolean): void {
    const line = this.#firstLines.get(name)
    if (!isCertain && line !== undefined) this.#doubtful ??= [name, line]

    if (this.#firstLines.delete(name)) this.#characters -= name.length
  }

  checkNoneIsOpen(): void {
    const [first = this.#doubtful] = this.#firstLines
    if (first === undefined) return

    const [name, line] = first
    throw new InvalidRequestError(
      `the files of ${JSON.stringify(name.slice(0, 80))} from line ${line} on were not pinned, because no later line shows that \`add\` has pinned this folder; ` +
        'use the whole output of `add` as text, or keep only the CIDs and names to pin each file',
    )
  }
}
