import { spawnSync } from 'node:child_process'
import { join } from 'node:path'

/** Runs the commands in the root of the repository, one after the other. The first failure ends this process. */
export function runCommands(commands: readonly string[]): void {
  for (const command of commands) {
    process.stderr.write(`> ${command}\n`)
    const { status } = spawnSync(command, { cwd: join(import.meta.dirname, '..'), shell: true, stdio: 'inherit' })
    if (status !== 0) process.exit(status ?? 1)
  }
}
