/**
 * Decides whether tests can run that need more than Node.js.
 *
 * - A missing program skips its tests. With `CI=true` on Linux it is an error, because `.ci/run` installs all programs.
 * - A missing right or ability of the system always skips its tests, because nobody can install it.
 *
 * Both print a line with ": skipped, ". `.ci/run` repeats these lines at its end.
 */
import { spawnSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { join } from 'node:path'
import process from 'node:process'

export const isRoot = process.getuid?.() === 0
export const isLinux = process.platform === 'linux'
export const isWindows = process.platform === 'win32'
export const isWine = isWindows && process.env['WINEPREFIX'] !== undefined

/**
 * @returns `isInstalled`.
 * @throws {Error} with `CI=true`, if the tool is not installed.
 */
export function checkTool(name: string, isInstalled: boolean, advice = 'install it'): boolean {
  const reason = `${name} is missing; ${advice}`
  if (!isInstalled && isLinux && process.env['CI'] === 'true') {
    throw new Error(`${reason}. With CI=true, its tests must run.`)
  }
  return checkAbility(`tests with ${name}`, isInstalled, reason)
}

/** @returns `isAble`. If it is false, prints why `tests` are skipped. */
export function checkAbility(tests: string, isAble: boolean, reason: string): boolean {
  if (!isAble) console.warn(`${tests}: skipped, ${reason}`)
  return isAble
}

/**
 * Whether all these programs are on the PATH.
 *
 * @throws {Error} like `checkTool`.
 */
export function hasTools(...names: readonly string[]): boolean {
  return names.every((name) => checkTool(name, findProgram(name) !== null))
}

/**
 * The path of Chromium or Chrome, or null.
 *
 * @throws {Error} like `checkTool`.
 */
export function findBrowser(): string | null {
  const path = findProgram('chromium') ?? findProgram('chromium-browser') ?? findProgram('google-chrome')
  checkTool('chromium', path !== null)
  return path
}

/** Null on Windows, where the tests use no other programs. */
function findProgram(name: string): string | null {
  if (isWindows) return null
  const { status, stdout } = spawnSync('/bin/sh', ['-c', 'command -v "$0"', name], { encoding: 'utf8' })
  return status === 0 ? stdout.trim() : null
}

/** The socket for an IPFS node in this directory. Windows has named pipes instead. */
export function socketIn(directory: string): string {
  return isWindows ? `\\\\.\\pipe\\pinset-${hash('sha256', directory)}` : join(directory, 'api')
}

/** The permissions that a file with this mode reports. Windows has no modes. */
export function reportedMode(mode: number): number {
  return isWindows ? 0o666 : mode
}
