/** Installs the compliance suite for the Pinning Service API into the user's cache, and runs it. */
import { execFile } from 'node:child_process'
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'

import type { SpawnedPeer } from '../../support/processes/spawned-cluster.ts'

export const PINNING_CHECKS = 9

const PACKAGE = '@ipfs-shipyard/pinning-service-compliance'
const VERSION = '1.8.1'
const SPEC_URL = 'https://raw.githubusercontent.com/ipfs/pinning-services-api-spec/v1.0.0/ipfs-pinning-service.yaml'
const CACHE = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'pinset', `compliance-${VERSION}`)
const SOURCES = join(CACHE, 'node_modules', PACKAGE, 'dist', 'src')
const OLD_UTIL = import.meta.resolve('./old-util.ts')
const TIMEOUT_MS = 600_000

const run = promisify(execFile)

/** @param spec - the path or URL of the OpenAPI document, against which the suite checks the responses. */
export async function runPinningSuite(peer: SpawnedPeer, spec = SPEC_URL): Promise<{ passed: number; output: string }> {
  if (!existsSync(CACHE)) await install()
  patch('constants.js', /(?<=^const specLocation = ).*/m, JSON.stringify(spec))
  // The suite expects its pins in the list of finished pins, but provides no content. Identity CIDs contain theirs.
  patch('getInlineCid.js', /^import . sha256 .*/m, "import { identity as sha256 } from 'multiformats/hashes/identity'")

  // The suite ends with exit code 0 also if checks fail.
  const args = ['--import', OLD_UTIL, join(SOURCES, 'index.js'), '-s', `${peer.runFile.pinningService}`, peer.token]
  const { stdout, stderr } = await run(process.execPath, args, { timeout: TIMEOUT_MS })
  return { passed: Number(/Summary \((\d+)\//.exec(stdout)?.[1] ?? 0), output: stdout + stderr }
}

async function install(): Promise<void> {
  console.log(`installing ${PACKAGE} into ${CACHE}`)
  // An install script would download a Kubo, which the checks do not use.
  await run('npm', ['install', '--prefix', `${CACHE}.new`, '--ignore-scripts', '--no-audit', `${PACKAGE}@${VERSION}`])
  renameSync(`${CACHE}.new`, CACHE)
}

/** Changes a file of the suite, which has no options for its inputs. */
function patch(name: string, pattern: RegExp, replacement: string): void {
  const file = join(SOURCES, 'utils', name)
  const source = readFileSync(file, 'utf8')
  writeFileSync(
    file,
    source.replace(pattern, () => replacement),
  )
}
