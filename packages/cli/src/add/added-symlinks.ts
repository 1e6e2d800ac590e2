/** The symbolic links of an upload. */
import { attempt } from '@pinset/model'

import { SymlinkList } from '../views/symlink-list.ts'
import { findRealPath, type Found, type Source, targetOfSymlink, toText } from './source.ts'

export class AddedSymlinks {
  readonly all = new SymlinkList()
  /** The links whose targets are in none of the named paths, or are excluded. */
  readonly leaving = new SymlinkList()
  readonly #roots: readonly string[]
  readonly #source: Source

  constructor(named: readonly Found[], source: Source) {
    this.#source = source
    this.#roots = named.flatMap((found) => findRealPath(found) ?? [])
  }

  add(link: Found): void {
    const target = attempt(() => targetOfSymlink(link))
    if (target === undefined) return
    this.all.add(toText(link.path), target)

    const end = findRealPath(link)
    const staysInside = end !== undefined && this.#roots.some((root) => this.#source.includes(root, end))
    if (!staysInside) this.leaving.add(toText(link.source), target)
  }
}
