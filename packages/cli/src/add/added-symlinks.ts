/** The symbolic links of an upload. */
import { attempt } from '@pinset/model'
import { join, sep } from 'node:path'

import { SymlinkList } from '../views/symlink-list.ts'
import { findRealPath, type Found, targetOfSymlink, toText } from './source.ts'

export class AddedSymlinks {
  readonly all = new SymlinkList()
  /** The links whose targets are in none of the named paths. */
  readonly leaving = new SymlinkList()
  /** Each ends with a separator. */
  readonly #roots: readonly string[]

  constructor(named: readonly Found[]) {
    this.#roots = named.flatMap((found) => findRealPath(found) ?? []).map((path) => join(path, sep))
  }

  add(link: Found): void {
    const target = attempt(() => targetOfSymlink(link))
    if (target === undefined) return
    this.all.add(toText(link.path), target)

    const end = findRealPath(link)
    const staysInside = end !== undefined && this.#roots.some((root) => join(end, sep).startsWith(root))
    if (!staysInside) this.leaving.add(toText(link.source), target)
  }
}
