/**
 * Install and build when needed, then run a command with the project's own Node: `node scripts/set-up.mjs [command
 * [argument …]]`.
 *
 * Plain JavaScript, because it is the first thing that runs on a machine that has nothing but npm and some Node ≥ 20.
 * It is quick when nothing has changed: it hashes the lock file, and compares the dates of the sources and the built
 * files.
 */
import { spawn, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { basename, delimiter, dirname, join, normalize } from 'node:path'
import { fileURLToPath } from 'node:url'

const MINIMUM_NODE = '26.15'
/** The build reads these files, and the packages. */
const BUILD_SETTINGS = [
  'tsconfig.json',
  'tsconfig.base.json',
  'scripts/generate-protobuf.ts',
  'scripts/formats',
  'formats',
  'package-lock.json',
]
/** The build writes these folders of a package. */
const BUILT_FOLDERS = ['dist', 'bundle', 'generated']

const root = dirname(dirname(fileURLToPath(import.meta.url)))
const bin = join(root, 'node_modules', '.bin')
const stamp = join(root, 'node_modules', '.pinset-installed')
const buildStamp = join(root, 'node_modules', '.pinset-built')
const isWindows = process.platform === 'win32'
const ownNode = join(root, 'node_modules', 'node', 'bin', isWindows ? 'node.exe' : 'node')
const path = [dirname(ownNode), bin, process.env['PATH'] ?? ''].join(delimiter)

/**
 * On Windows, npm and the installed tools are batch files, which need a shell.
 *
 * @param {string} command
 * @param {string[]} args
 */
function commandLine(command, args) {
  if (!isWindows || command === 'node') return { file: command, words: args, shell: false }
  const quoted = args.map((word) => `"${word.replaceAll('"', '""').replace(/\\+$/, '$&$&')}"`)
  return { file: [normalize(command), ...quoted].join(' '), words: [], shell: true }
}

/**
 * @param {string} what
 * @returns {never}
 */
function fail(what) {
  process.stderr.write(`set-up: ${what}\n`)
  process.exit(1)
}

/**
 * @param {string} command
 * @param {string[]} args
 */
function run(command, args) {
  // What npm tells its scripts about the outer run must not reach an inner npm. Output goes to standard error: standard
  // output is the command's.
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^npm_(lifecycle|package|command)/.test(name)),
  )
  const { file, words, shell } = commandLine(command, args)
  const done = spawnSync(file, words, {
    cwd: root,
    stdio: ['ignore', 2, 2],
    shell,
    env: { ...env, PATH: path },
  })
  if (done.error !== undefined) fail(`cannot run ${command}: ${done.error.message}`)
  if (done.status !== 0) fail(`\`${command} ${args.join(' ')}\` failed (${done.status ?? done.signal}); see above`)
}

function installWhenNeeded() {
  const wanted = createHash('sha256')
    .update(readFileSync(join(root, 'package-lock.json')))
    .digest('hex')
  const have = existsSync(stamp) ? readFileSync(stamp, 'utf8') : ''
  if (have !== wanted) {
    process.stderr.write('set-up: installing dependencies (npm ci)\n')
    // `npm ci` deletes the project's own Node, and Windows cannot delete a running program.
    const install = isWindows && existsSync(ownNode) ? ['install', '--no-save'] : ['ci']
    run('npm', [...install, '--no-audit', '--no-fund', '--loglevel=error'])
    writeFileSync(stamp, wanted)
    process.stderr.write('set-up: building; this takes a minute on a slow computer\n')
  }
}

/**
 * The project's own Node needs glibc on Linux. Where it does not run, as on Alpine, it must not hide the Node of the
 * system.
 */
function checkNode() {
  if (spawnSync(ownNode, ['--version']).status === 0) return
  for (const file of [ownNode, join(bin, 'node')]) rmSync(file, { force: true })
  if (process.versions.node.localeCompare(MINIMUM_NODE, 'en', { numeric: true }) >= 0) return
  fail(
    `the project's own Node is missing, or does not run on this system. Install Node ${MINIMUM_NODE} or newer. ` +
      'Or run `npm ci`, and allow the install script of the dev dependency "node".',
  )
}

/**
 * A hash of the names, sizes and dates of these files, and of all files in these folders.
 *
 * @param {string[]} paths
 */
function fingerprint(paths) {
  const hash = createHash('sha256')
  for (const each of paths) {
    const stats = statSync(each, { throwIfNoEntry: false })
    if (stats?.isDirectory()) hash.update(fingerprint(listFolder(each)))
    else hash.update(`${each} ${stats?.size} ${stats?.ctimeMs}\n`)
  }
  return hash.digest('hex')
}

/** @param {string} folder */
function listFolder(folder) {
  return readdirSync(folder).map((name) => join(folder, name))
}

function buildWhenNeeded() {
  const packages = listFolder(join(root, 'packages')).filter((each) => existsSync(join(each, 'package.json')))
  const outputs = packages.flatMap((each) => BUILT_FOLDERS.map((name) => join(each, name)))
  const noInputs = new Set([...BUILT_FOLDERS, 'node_modules', 'test'])
  const sources = packages.flatMap(listFolder).filter((each) => !noInputs.has(basename(each)))

  // The inputs are read before the build, so a change during the build causes another build.
  const inputs = fingerprint([...BUILD_SETTINGS.map((name) => join(root, name)), ...sources])
  if (existsSync(buildStamp) && readFileSync(buildStamp, 'utf8') === inputs + fingerprint(outputs)) return

  run('node', ['scripts/generate-protobuf.ts'])
  run('tsc', ['-b'])
  run('vite', ['build', 'packages/dashboard'])
  run('vite', ['build', 'packages/cli'])
  writeFileSync(buildStamp, inputs + fingerprint(outputs))
}

installWhenNeeded()
checkNode()
buildWhenNeeded()

const [command, ...args] = process.argv.slice(2)
if (command !== undefined) {
  const { file, words, shell } = commandLine(command, args)
  const child = spawn(file, words, {
    cwd: root,
    stdio: 'inherit',
    shell,
    env: { ...process.env, PATH: path },
  })
  // ctrl-C reaches the whole process group: the command decides when to end, and this process ends with it. On Windows,
  // `kill` would end it at once.
  for (const signal of /** @type {const} */ (['SIGINT', 'SIGTERM', 'SIGHUP'])) {
    process.on(signal, () =>
      isWindows || (signal === 'SIGINT' && process.stdin.isTTY) ? undefined : child.kill(signal),
    )
  }
  child.on('error', (error) => fail(`cannot run ${command}: ${error.message}`))
  child.on('exit', (code, signal) => process.exit(code ?? (signal === 'SIGINT' ? 130 : 1)))
}
