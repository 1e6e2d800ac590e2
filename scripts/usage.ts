/** The help of a benchmark or a campaign is the comment at the head of its file. */
import { readFileSync } from 'node:fs'
import { parseArgs, type ParseArgsConfig } from 'node:util'

/** Like `parseArgs`, but `--help` or a wrong option prints the head of `file`, and ends the process. */
export function parseOptions<const Config extends ParseArgsConfig>(
  file: string,
  config: Config,
): ReturnType<typeof parseArgs<Config>> {
  try {
    return parseArgs(config)
  } catch (error) {
    return exitWithUsage(file, error)
  }
}

/**
 * Prints the head of `file`, and ends the process: with 0 after `--help`, and otherwise with 2.
 *
 * @throws `error`, unless it comes from `parseArgs`.
 */
export function exitWithUsage(file: string, error: unknown): never {
  const isWrongOption = error instanceof Error && 'code' in error && String(error.code).startsWith('ERR_PARSE_ARGS_')
  if (!isWrongOption) throw error

  const [, head = ''] = /^\/\*\*(.*?)\*\//su.exec(readFileSync(file, 'utf8')) ?? []
  const usage = head.replaceAll(/^ \* ?(?:```\n)?/gmu, '').trim()
  if (process.argv.includes('--help')) {
    process.stdout.write(`${usage}\n`)
    process.exit(0)
  }

  process.stderr.write(`${error.message}\n\n${usage}\n`)
  process.exit(2)
}
