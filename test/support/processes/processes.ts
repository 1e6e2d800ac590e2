/** What Linux says about processes. On other systems, no process has children or runs. */
import { readdirSync, readFileSync } from 'node:fs'

export function childrenOf(pid: number): number[] {
  try {
    return (readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/gu) ?? []).map(Number)
  } catch {
    return []
  }
}

/** False once all threads have ended, so that the process writes nothing and holds no lock. */
export function isRunning(pid: number): boolean {
  try {
    return !readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') Z ') || readdirSync(`/proc/${pid}/task`).length > 1
  } catch {
    return false
  }
}

/** Sends SIGKILL, unless the process has ended. */
export function killProcess(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL')
  } catch (error) {
    if (isRunning(pid)) throw error
  }
}
