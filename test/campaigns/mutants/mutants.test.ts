/** Checks that the mutants match the code. `npm run campaign -- mutants` checks that the tests find them. */
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'

import { mutants } from './list.ts'
import { applyEdit, editsOf, type Mutant } from './mutant.ts'

const root = new URL('../../../', import.meta.url)

/** The files that a mutant changes, before and after. */
function changed(mutant: Mutant): ReadonlyMap<string, readonly [before: string, after: string]> {
  const files = new Map<string, readonly [string, string]>()
  for (const edit of editsOf(mutant)) {
    const before = files.get(edit.file)?.[0] ?? readFileSync(new URL(edit.file, root), 'utf8')
    files.set(edit.file, [before, applyEdit(files.get(edit.file)?.[1] ?? before, edit)])
  }
  return files
}

describe('applyEdit', () => {
  it('replaces the text that is there once, and refuses one that is not, or more than once', () => {
    const edit = { file: 'a.ts', find: 'b', replace: 'x' }
    expect(applyEdit('abc', edit)).toBe('axc')
    expect(() => applyEdit('ac', edit)).toThrow('does not hold')
    expect(() => applyEdit('abb', edit)).toThrow('more than once')
  })
})

describe('mutants', () => {
  it('there are at least 60, each with an id of its own', () => {
    expect(mutants.length).toBeGreaterThanOrEqual(60)
    expect(new Set(mutants.map(({ id }) => id)).size).toBe(mutants.length)
  })

  it('each changes what it means to', () => {
    for (const mutant of mutants) {
      expect(mutant.file, mutant.id).toMatch(/^packages\/[a-z0-9-]+\/src\//)
      for (const [before, after] of changed(mutant).values()) {
        expect(after, mutant.id).not.toBe(before)
      }
    }
  })

  it('name only mistakes that docs/RAFT-MISTAKES.md lists', () => {
    const listed = readFileSync(new URL('docs/RAFT-MISTAKES.md', root), 'utf8')
    const named = mutants.flatMap(({ breaks = '' }) => breaks.match(/P\d+/g) ?? [])
    expect(named.filter((mistake) => !listed.includes(`| ${mistake} |`))).toEqual([])
  })

  it('break each promise of docs/VERIFICATION.md, and name one of its tests', () => {
    const page = readFileSync(new URL('docs/VERIFICATION.md', root), 'utf8')
    const section = page.slice(page.indexOf('## Promises'), page.indexOf('## Progress'))
    const promises = section.split(/^\d+\. /mu).slice(1)
    expect(promises).not.toEqual([])

    for (const promise of promises) {
      const id = /Mutant: `(.+?)`/u.exec(promise)?.[1]
      const file = mutants.find((mutant) => mutant.id === id)?.test?.file
      expect(promise).toContain(`(../${file})`)
    }
  })

  it('no two do the same', () => {
    const seen = mutants.map((mutant) => JSON.stringify([...changed(mutant)].map(([file, [, after]]) => [file, after])))
    expect(new Set(seen).size).toBe(seen.length)
  })
})
