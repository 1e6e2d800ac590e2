/** Files and folders that a person has dropped on the page or chosen in a dialog. */

export interface ChosenFile {
  /** Relative, with `/` between the names. */
  readonly path: string
  /** A folder comes before what it contains. */
  readonly file: File | 'folder' | 'unreadable'
}

/** One file or folder. It becomes one pin. */
export interface Chosen {
  readonly name: string
  readonly files: readonly ChosenFile[]
}

/** Operating systems write these into every folder. */
const LEFT_OUT = /(?:^|\/)(?:\.DS_Store|Thumbs\.db|desktop\.ini)$/u

/** Call this before the event handler ends, because the browser forgets the items then. */
export async function chosenFromDrop({ items }: DataTransfer): Promise<readonly Chosen[]> {
  const entries = [...items].flatMap((item) => item.webkitGetAsEntry() ?? [])
  return await Array.fromAsync(entries, async (entry) => ({
    name: entry.name,
    files: await filesOf(entry, entry.name),
  }))
}

/** The files of an `<input type="file">`. With `webkitdirectory`, the browser gives the path in the chosen folder. */
export function chosenFromInput(files: Iterable<File>): readonly Chosen[] {
  const roots = new Map<string, ChosenFile[]>()
  const folders = new Set<string>()
  for (const file of files) {
    const path = file.webkitRelativePath === '' ? file.name : file.webkitRelativePath
    if (LEFT_OUT.test(path)) continue

    const names = path.split('/')
    const [rootName = path] = names
    const root = roots.get(rootName) ?? []
    roots.set(rootName, root)

    for (let depth = 1; depth < names.length; depth += 1) {
      const folder = names.slice(0, depth).join('/')
      if (!folders.has(folder)) root.push({ path: folder, file: 'folder' })
      folders.add(folder)
    }
    root.push({ path, file })
  }
  return Array.from(roots, ([name, files]) => ({ name, files }))
}

async function filesOf(entry: FileSystemEntry, path: string): Promise<readonly ChosenFile[]> {
  if (LEFT_OUT.test(path)) return []

  try {
    if (entry.isFile) {
      const file = await new Promise<File>((resolve, reject) => (entry as FileSystemFileEntry).file(resolve, reject))
      return [{ path, file }]
    }

    const found = []
    for (const child of await childrenOf(entry as FileSystemDirectoryEntry)) {
      found.push(await filesOf(child, `${path}/${child.name}`))
    }
    return [{ path, file: 'folder' }, ...found.flat()]
  } catch {
    return [{ path, file: 'unreadable' }]
  }
}

async function childrenOf(folder: FileSystemDirectoryEntry): Promise<readonly FileSystemEntry[]> {
  const reader = folder.createReader()
  const found = []
  for (;;) {
    // The browser gives at most 100 entries at a time.
    const some = await new Promise<FileSystemEntry[]>((resolve, reject) => reader.readEntries(resolve, reject))
    if (some.length === 0) return found
    found.push(...some)
  }
}
