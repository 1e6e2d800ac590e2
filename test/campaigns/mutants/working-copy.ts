/**
 * A copy of the repository in which the sources may be changed.
 *
 * In the copy, `@pinset/*` are the packages of the copy. All other packages are links to the installed ones.
 */
import { cp, mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'

import { applyEdit, editsOf, type Edit, type Mutant } from './mutant.ts'

/** `dist` stays, for the web page and for the client that end-to-end tests import. */
const LEFT_OUT = new Set(['node_modules', 'bundle', 'coverage'])
/** The command `pinset` of the copy runs the sources, so a mutant needs no build. */
const COMMAND = "import { main } from '../src/index.ts'\nawait main()\n"

export class WorkingCopy {
  readonly directory: string
  readonly #originals = new Map<string, string>()

  private constructor(directory: string) {
    this.directory = directory
  }

  /** @param root - of the repository. */
  static async make(root: string): Promise<WorkingCopy> {
    const copy = await mkdtemp(join(tmpdir(), 'pinset-mutants-'))
    const filter = (source: string): boolean => !LEFT_OUT.has(basename(source)) && !source.endsWith('.tsbuildinfo')
    for (const entry of await readdir(root, { withFileTypes: true })) {
      const isWanted =
        ['docs', 'packages', 'scripts', 'test'].includes(entry.name) || /\.(json|ts|mjs)$/.test(entry.name)
      if (isWanted && entry.name !== 'package-lock.json') {
        await cp(join(root, entry.name), join(copy, entry.name), { recursive: true, filter })
      }
    }
    await writeFile(join(copy, 'packages', 'cli', 'bin', 'pinset.js'), COMMAND)
    await linkInstalled(join(root, 'node_modules'), join(copy, 'node_modules'), join(copy, 'packages'))
    for (const name of await readdir(join(root, 'packages'))) {
      const installed = join(root, 'packages', name, 'node_modules')
      if ((await namesIn(installed)).length > 0) {
        await linkInstalled(installed, join(copy, 'packages', name, 'node_modules'), join(copy, 'packages'))
      }
    }
    return new WorkingCopy(copy)
  }

  async apply(mutant: Mutant): Promise<void> {
    for (const edit of editsOf(mutant)) {
      await this.edit(edit.file, (text) => applyEdit(text, edit))
    }
  }

  async edit(file: Edit['file'], change: (text: string) => string): Promise<void> {
    const path = join(this.directory, file)
    const text = await readFile(path, 'utf8')
    if (!this.#originals.has(path)) {
      this.#originals.set(path, text)
    }
    await writeFile(path, change(text))
  }

  /** Undo all changes. */
  async restore(): Promise<void> {
    for (const [path, text] of this.#originals) {
      await writeFile(path, text)
    }
    this.#originals.clear()
  }

  async remove(): Promise<void> {
    await rm(this.directory, { recursive: true, force: true })
  }
}

async function namesIn(directory: string): Promise<readonly string[]> {
  return await readdir(directory).catch(() => [])
}

/** Create links to the installed packages. Each copy has its own caches. */
async function linkInstalled(installed: string, directory: string, packages: string): Promise<void> {
  await mkdir(directory, { recursive: true })
  for (const name of await namesIn(installed)) {
    if (name === '@pinset') {
      await mkdir(join(directory, name))
      for (const own of await namesIn(join(installed, name))) {
        await symlink(join(packages, own), join(directory, name, own))
      }
    } else if (!name.startsWith('.') || name === '.bin') {
      await symlink(join(installed, name), join(directory, name))
    }
  }
}
