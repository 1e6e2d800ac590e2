import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'

import { REPOSITORY } from '../../support/processes/pages.ts'

export const TSC = join(REPOSITORY, 'node_modules', 'typescript', 'bin', 'tsc')
export const LIBRARIES = withDependencies('consensus')

/** The folder names of this package and of all Pinset packages that it needs, sorted. */
export function withDependencies(name: string): readonly string[] {
  const names = new Set([name])
  for (const each of names) {
    const manifest = readFileSync(join(REPOSITORY, 'packages', each, 'package.json'), 'utf8')
    const { dependencies = {} } = JSON.parse(manifest) as { dependencies?: object }
    for (const dependency of Object.keys(dependencies)) {
      if (dependency.startsWith('@pinset/')) names.add(dependency.replace('@pinset/', ''))
    }
  }
  return [...names].sort()
}

export async function packLibraries(destination: string): Promise<void> {
  mkdirSync(destination, { recursive: true })
  const workspaces = LIBRARIES.flatMap((name) => ['--workspace', `@pinset/${name}`])
  await run(REPOSITORY, 'npm', ['pack', ...workspaces, '--pack-destination', destination])
}

/** @returns the standard output. An error has it too, because the compiler prints its errors there. */
export async function run(cwd: string, command: string, args: readonly string[]): Promise<string> {
  const running = promisify(execFile)(command, args, { cwd })
  const { stdout } = await running.catch((error: Error & { stdout: string }) =>
    Promise.reject(new Error(`${error.message}\n${error.stdout}`)),
  )
  return stdout
}
