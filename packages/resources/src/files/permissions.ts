/** Windows ignores the mode of a file. A new file inherits the access list of its directory. */
import { homedir, userInfo } from 'node:os'
import { join, resolve, sep } from 'node:path'

const SYSTEM_AND_ADMINISTRATORS = ['*S-1-5-18', '*S-1-5-32-544']

/**
 * On Windows, gives a directory the access list that a home directory has already: this user, the system and the
 * administrators.
 *
 * @throws {Error} when Windows refuses the change.
 */
export function restrictToOwner(directory: string): void {
  if (process.platform !== 'win32' || resolve(directory).startsWith(homedir() + sep)) return

  try {
    const id = /\bS-1-[\d-]+/u.exec(runSystemProgram('whoami.exe', '/user'))?.[0]
    const accounts = [id === undefined ? userInfo().username : `*${id}`, ...SYSTEM_AND_ADMINISTRATORS]
    const grants = accounts.map((account) => `${account}:(OI)(CI)F`)
    runSystemProgram('icacls.exe', resolve(directory), '/inheritance:r', '/grant:r', ...grants)
  } catch (cause) {
    throw new Error(`cannot hide ${directory} from other users; choose a folder that you own, on NTFS`, { cause })
  }
}

function runSystemProgram(name: string, ...args: readonly string[]): string {
  const { execFileSync } = process.getBuiltinModule('node:child_process')
  const path = join(process.env['SystemRoot'] ?? 'C:\\Windows', 'System32', name)
  return execFileSync(path, args, { encoding: 'utf8', windowsHide: true, timeout: 60_000 })
}
