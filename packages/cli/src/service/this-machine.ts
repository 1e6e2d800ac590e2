/** Finds the service of a data directory on this machine. */
import { createHash } from 'node:crypto'
import { existsSync, realpathSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'

import { CommandError } from '../command-error.ts'
import { stopPeer } from '../connection/stop-peer.ts'
import { launchdService } from './launchd.ts'
import { removeService, type Service, succeeds } from './service.ts'
import { systemdServices } from './systemd.ts'
import { windowsService } from './windows.ts'

/**
 * The possible services, the best first; only the installed service, if there is one. Empty without a service manager.
 */
export function listServices(directory: string, startOptions: readonly string[] = []): readonly Service[] {
  const { platform, execPath, argv } = process
  if (platform !== 'darwin' && platform !== 'win32' && !existsSync('/run/systemd/system')) return []

  const { username: user, homedir: home } = userInfo()
  const isUsual = directory === join(home, '.pinset') && /^[\w.-]+$/u.test(user)
  const name = `pinset-${isUsual ? user : createHash('sha256').update(directory).digest('hex').slice(0, 8)}`
  const program = [toStablePath(execPath), realpathSync(argv[1] ?? ''), 'start', '--data', directory, ...startOptions]
  const init = { name, user, home, program }

  if (platform === 'darwin') return [launchdService(init)]
  if (platform === 'win32') return [windowsService(init)]
  const all = systemdServices(init)
  return all.some(isInstalled) ? all.filter(isInstalled) : all
}

/** Homebrew and Snap delete the folder of a Node.js after an upgrade, but keep a link to the newest folder. */
export function toStablePath(node: string): string {
  const link = node.replace(/\/Cellar\/([^/]+)\/[^/]+/u, '/opt/$1').replace(/\/snap\/node\/\d+/u, '/snap/node/current')
  return existsSync(link) ? link : node
}

export function isInstalled({ file }: Service): boolean {
  return existsSync(file)
}

/**
 * Returns the first service that this user may install or remove.
 *
 * @throws {CommandError} when the user has the rights for none.
 */
export async function chooseService(services: readonly Service[], signal: AbortSignal): Promise<Service> {
  for (const service of services) {
    if (await succeeds(service.checkRights, signal)) return service
  }

  const isNew = !services.some(isInstalled)
  const details = [
    process.platform === 'win32'
      ? 'Open the terminal with "Run as administrator", and run the command again.'
      : 'Run the command in a terminal, as a user who may use sudo.',
  ]
  if (isNew && process.platform === 'linux') {
    details.push(`Or ask an administrator to run \`loginctl enable-linger ${userInfo().username}\`.`)
  }
  if (isNew) details.push('Or add --foreground to run the peer in this terminal.')
  throw new CommandError(`you have no right to ${isNew ? 'install a' : 'change the'} service`, { details })
}

/**
 * Removes the service, and stops the peer.
 *
 * @returns false if there was neither.
 * @throws {CommandError} when the user lacks the rights, or the peer does not stop.
 */
export async function takeDown(directory: string, signal: AbortSignal): Promise<boolean> {
  const installed = listServices(directory).filter(isInstalled)
  if (installed.length > 0) await removeService(await chooseService(installed, signal), signal)
  return (await stopPeer(directory, { signal })) || installed.length > 0
}
