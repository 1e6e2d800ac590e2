/** A Windows machine for tests: Node.js for Windows under Wine, with a drive C: of its own. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { homedir, tmpdir } from 'node:os'
import { join } from 'node:path'

import { type RunResult, TestPeer, until } from '../end-to-end/harness.ts'
import { checkAbility, checkTool, hasTools, isLinux } from '../tools.ts'

/** Where `install.sh` puts the program. */
const NODE = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'pinset', 'node-22.19.0.exe')

export const hasWine =
  checkAbility('tests with Wine', isLinux && process.arch === 'x64', 'they need Linux on x64') &&
  hasTools('wine', 'wineserver') &&
  checkTool('Node.js for Windows', existsSync(NODE), 'run test/wine/install.sh once')

export class Wine implements AsyncDisposable {
  readonly #prefix = mkdtempSync(join(tmpdir(), 'pinset-wine-'))
  /** The drive C:, as Linux sees it. Programs start there. */
  readonly drive = join(this.#prefix, 'drive_c')
  #runs = 0

  async boot(): Promise<void> {
    // By default the server ends with its last program, and the next program may meet it while it ends.
    for (const command of ['wineserver -p600', 'wine winecfg -v win10']) {
      const { code, stderr } = await this.#run(command.split(' '), this.#prefix)
      if (code !== 0) throw new Error(`${command} ended with ${code}: ${stderr}`)
    }
  }

  node(...args: readonly string[]): Promise<RunResult> {
    return this.#run(['wine', NODE, ...args], this.drive)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const option of ['--kill', '--wait']) await this.#run(['wineserver', option], this.#prefix)
    rmSync(this.#prefix, { recursive: true, force: true, maxRetries: 20 })
  }

  async #run([command = '', ...args]: readonly string[], cwd: string): Promise<RunResult> {
    const env = {
      PATH: process.env['PATH'],
      HOME: this.#prefix,
      LANG: 'C.UTF-8',
      WINEPREFIX: this.#prefix,
      WINEDEBUG: '-all',
      // No downloads of .NET and of a browser, and no entries in menus.
      WINEDLLOVERRIDES: 'mscoree,mshtml,winemenubuilder.exe=',
    }
    // Node.js for Windows cannot use the pipes of Linux.
    this.#runs += 1
    const files = [0, 1, 2].map((stream) => join(this.#prefix, `run-${this.#runs}.${stream}`))
    const stdio = files.map((file) => openSync(file, 'w+'))
    const [code] = (await once(spawn(command, args, { cwd, env, stdio }), 'exit')) as [number | null]
    for (const descriptor of stdio) closeSync(descriptor)
    const [, stdout = '', stderr = ''] = files.map((file) => (existsSync(file) ? readFileSync(file, 'utf8') : ''))
    return { code, stdout, stderr }
  }
}

/** A peer in C:\NAME. It ends with its Wine at the latest. */
export class WindowsPeer extends TestPeer {
  /** The result of the last `pinset start`. */
  ended: Promise<RunResult> | undefined
  readonly #wine: Wine

  constructor(name: string, wine: Wine) {
    super(name, join(wine.drive, name))
    this.#wine = wine
  }

  override cli(...args: readonly string[]): Promise<RunResult> {
    return this.#wine.node(`Z:${this.program}`, ...args, '--data', `C:\\${this.name}`)
  }

  override async start(): Promise<void> {
    let result: RunResult | undefined
    rmSync(join(this.directory, 'run.json'), { force: true })
    this.ended = this.cli('start').then((ran) => (result = ran))
    await until(`${this.name} is ready`, async () => result !== undefined || (await this.fetch('/ready')).ok)
    if (result !== undefined) throw new Error(`${this.name} ended before it was ready:\n${result.stderr}`)
  }

  override async stop(): Promise<number | null> {
    await this.must('down')
    return (await this.ended)?.code ?? null
  }

  override async kill(): Promise<void> {
    await this.#wine.node('-e', `process.kill(${this.runFile.pid})`)
    await this.ended
  }
}
