/** A mutant replaces a safety check of the production code with a mistake. */

export interface Edit {
  /** From the root of the repository. */
  readonly file: string
  readonly find: string
  readonly replace: string
}

export interface Mutant extends Edit {
  readonly id: string
  /** The number of the mistake in docs/RAFT-MISTAKES.md, or the section of the paper. */
  readonly breaks?: string
  /** What would go wrong in production. */
  readonly harm: string
  /** Other checks that prevent the same mistake. Remove them too, or the mutant does no harm. */
  readonly and?: readonly Edit[]
  /** The tests that must find this mutant. Without them, all catchers of its package run. */
  readonly test?: NamedTest
}

export interface NamedTest {
  /** From the root of the repository. */
  readonly file: string
  /** Run only the tests with this text in their name. */
  readonly name?: string
}

export function editsOf(mutant: Mutant): readonly Edit[] {
  return [mutant, ...(mutant.and ?? [])]
}

/** The name of the package that a mutant changes. */
export function packageOf(mutant: Mutant): string {
  return mutant.file.split('/')[1] ?? ''
}

/**
 * The changed text.
 *
 * @throws {Error} `find` must occur exactly once.
 */
export function applyEdit(text: string, { file, find, replace }: Edit): string {
  const at = text.indexOf(find)
  if (at === -1) {
    throw new Error(`${file} does not hold the text ${JSON.stringify(find)}`)
  }
  if (text.indexOf(find, at + 1) !== -1) {
    throw new Error(`${file} holds the text ${JSON.stringify(find)} more than once`)
  }
  return text.slice(0, at) + replace + text.slice(at + find.length)
}
