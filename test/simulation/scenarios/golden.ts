/**
 * Golden scenarios: runs the commands in a file, and compares their output with the output in the file.
 *
 * - One new interpreter runs all commands of a file, in order.
 * - If a command throws, its output is `error: …`, so scenarios can also expect errors. A `ScenarioMistake` is never an
 *   output.
 * - Files are written only if `PINSET_SCENARIOS=rewrite` is set, and only if they change.
 */
import { readFileSync, readdirSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { describe, expect, it } from 'vitest'

import { diffLines } from './line-diff.ts'
import { type Command, readScenario, ScenarioMistake, tidy } from './scenario-file.ts'

/** Carries out the commands of one scenario. */
export interface Interpreter {
  /**
   * Returns the output of the command.
   *
   * @throws {ScenarioMistake} when the command is wrong. Other errors become the output.
   */
  run(command: Command): string | Promise<string>
  /** Called at the end of the scenario, even after an error. */
  close?(): void | Promise<void>
}

export interface Difference {
  readonly command: Command
  readonly expected: string
  readonly seen: string
}

export interface ScenarioResult {
  readonly differences: readonly Difference[]
  /** The content of the file with the new outputs. */
  readonly rewritten: string
}

/** Limit of reported differences per file. */
const MAX_SHOWN_DIFFERENCES = 4

/** Creates one test for each `*.txt` file in a directory. */
export function runScenarios(directory: string, createInterpreter: () => Interpreter | Promise<Interpreter>): void {
  const names = scenarioNames(directory)
  if (names.length === 0) throw new ScenarioMistake(`no *.txt in ${directory}`)
  describe('scenarios', () => {
    it.for(names)('%s', async (name) => {
      const differences = await checkFile(join(directory, `${name}.txt`), createInterpreter)
      expect(differences.length, `\n${describeDifferences(differences)}\n`).toBe(0)
    })
  })
}

/** The names of the scenarios in a directory, without `.txt`. */
export function scenarioNames(directory: string): readonly string[] {
  return readdirSync(directory)
    .filter((file) => file.endsWith('.txt'))
    .map((file) => file.slice(0, -'.txt'.length))
    .sort()
}

/** Returns the differences. Returns none after rewriting. */
async function checkFile(
  path: string,
  createInterpreter: () => Interpreter | Promise<Interpreter>,
): Promise<readonly Difference[]> {
  const text = readFileSync(path, 'utf8')
  const { differences, rewritten } = await runScenario(relative(process.cwd(), path), text, createInterpreter)
  if (process.env['PINSET_SCENARIOS'] !== 'rewrite') return differences
  if (rewritten !== text) writeFileSync(path, rewritten)
  return []
}

/**
 * Runs all commands.
 *
 * @throws {ScenarioMistake} when the file or a command is wrong.
 */
export async function runScenario(
  file: string,
  text: string,
  createInterpreter: () => Interpreter | Promise<Interpreter>,
): Promise<ScenarioResult> {
  const scenario = readScenario(file, text)
  const interpreter = await createInterpreter()
  try {
    const outputs: string[] = []
    const differences: Difference[] = []
    for (const { command, expected } of scenario.steps) {
      const seen = await carryOut(interpreter, command)
      outputs.push(seen)
      if (seen !== expected) differences.push({ command, expected, seen })
    }
    return { differences, rewritten: scenario.withOutputs(outputs) }
  } finally {
    await interpreter.close?.()
  }
}

async function carryOut(interpreter: Interpreter, command: Command): Promise<string> {
  let output: string
  try {
    output = tidy(await interpreter.run(command))
  } catch (error) {
    if (error instanceof ScenarioMistake) throw error
    output = tidy(`error: ${error instanceof Error ? error.message : String(error)}`)
  }
  command.checkAllRead()
  return output
}

export function describeDifferences(differences: readonly Difference[]): string {
  const shown = differences.slice(0, MAX_SHOWN_DIFFERENCES).map(({ command, expected, seen }) => {
    const { file, line, text, body } = command
    const head = [`${file}:${line}: ${text}`, ...body.map((inner) => `    ${inner}`)].join('\n')
    return `${head}\n  (- expected, + seen)\n${diffLines(expected, seen)}`
  })
  const more = differences.length - shown.length
  if (more > 0) shown.push(`and ${more} more`)
  return shown.join('\n\n')
}
