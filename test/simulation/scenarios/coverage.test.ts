/** Checks that every mistake has a scenario with its number. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

const here = import.meta.dirname

const scenarios = readdirSync(here, { recursive: true, encoding: 'utf8' })
  .map((path) => path.replaceAll('\\', '/'))
  .filter((path) => path.endsWith('.txt'))
  .map((path) => path.slice(0, -'.txt'.length))
  .sort()

/** The number in names such as `raft/p07-…`, or null. */
function mistakeOf(path: string): number | null {
  const digits = /(?:^|\/)p(\d\d)-[^/]*$/.exec(path)?.[1]
  return digits === undefined ? null : Number(digits)
}

const mistakes = readFileSync(join(here, '..', '..', '..', 'docs', 'RAFT-MISTAKES.md'), 'utf8')
  .split('\n')
  .flatMap((line) => /^\| P(\d+) \|/.exec(line)?.[1] ?? [])
  .map(Number)
  .sort((one, other) => one - other)

describe('coverage of the mistakes', () => {
  it('there are 49 of them', () => {
    expect(mistakes).toEqual(Array.from({ length: 49 }, (_, at) => at + 1))
  })

  it('each mistake has a scenario', () => {
    const covered = new Set(scenarios.map(mistakeOf))
    expect(
      mistakes.filter((mistake) => !covered.has(mistake)),
      'no scenario is named pNN-…',
    ).toEqual([])
  })

  it('no scenario has the number of an unknown mistake', () => {
    const numbers = scenarios.flatMap((path) => mistakeOf(path) ?? [])
    expect(numbers.filter((number) => !mistakes.includes(number))).toEqual([])
  })

  it('each scenario begins with a comment that explains it', () => {
    expect(scenarios.filter((path) => !/^# \S/.test(readFileSync(join(here, `${path}.txt`), 'utf8')))).toEqual([])
  })
})
