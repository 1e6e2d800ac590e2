/** Real Kubo nodes for tests: each with a repository of its own, on loopback, and connected to nobody. */
import { type ChildProcess, type ChildProcessWithoutNullStreams, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { homedir, tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'

import { checkAbility, checkTool, isLinux } from '../tools.ts'

/** Where `build.sh` puts the program. */
export const BINARY = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'pinset', 'kubo-0.43.2')

export const hasKubo =
  checkAbility('tests with Kubo', isLinux, 'they need Linux') &&
  checkTool('Kubo', existsSync(BINARY), 'run test/support/kubo/build.sh once, which needs Go')

/** Runs the command line of Kubo with the API of another program, such as `http://127.0.0.1:9095`. */
export function ipfs(api: string, ...args: readonly string[]): ChildProcessWithoutNullStreams {
  const { hostname, port } = new URL(api)
  // Kubo looks for a repository, even if it does not use one.
  const env = { ...process.env, IPFS_PATH: '/nonexistent', IPFS_TELEMETRY: 'off' }
  return spawn(BINARY, ['--api', `/ip4/${hostname}/tcp/${port}`, ...args], { env })
}

export class TestKubo implements AsyncDisposable {
  readonly #directory: string
  readonly #routing: string
  #daemon: ChildProcess | undefined

  private constructor(directory: string, routing: string) {
    this.#directory = directory
    this.#routing = routing
  }

  /**
   * @param options.dht - an address of another node: be part of a DHT with that one. Without an address: begin a DHT. Its nodes answer as
   *   routing servers too, see `gateway`.
   * @param options.routing - of `ipfs daemon`.
   * @param options.profile - of `ipfs init`.
   * @param options.parent - the folder in which the repository is made.
   * @param options.config - settings by their names in `ipfs config`, such as `Addresses.Swarm`.
   */
  static async start(
    options: {
      readonly dht?: string
      readonly routing?: string
      readonly profile?: string | undefined
      readonly parent?: string
      readonly config?: Readonly<Record<string, unknown>>
    } = {},
  ): Promise<TestKubo> {
    const directory = await mkdtemp(join(options.parent ?? tmpdir(), 'pinset-kubo-'))
    const kubo = new TestKubo(directory, options.routing ?? (options.dht === undefined ? 'none' : 'dhtserver'))
    await kubo.#createRepository(options.profile)
    for (const [name, value] of Object.entries(options.config ?? {})) {
      await kubo.run('config', '--json', name, JSON.stringify(value))
    }
    await kubo.resume()
    if (options.dht) await kubo.call(`swarm/connect?arg=${options.dht}`)
    return kubo
  }

  /** The path of the Unix socket at which the RPC API answers. It is the same after `stop` and `resume`. */
  get socket(): string {
    return join(this.#directory, 'api.sock')
  }

  /** The URL at which the RPC API answers. */
  async url(): Promise<string> {
    const address = await readFile(join(this.#directory, 'api'), 'utf8')
    return address.replace(/^\/ip4\/([^/]+)\/tcp\/(\d+)\s*$/, 'http://$1:$2')
  }

  /** Undefined while the daemon is stopped. */
  get pid(): number | undefined {
    return this.#daemon?.pid
  }

  /**
   * Run `ipfs` on the command line.
   *
   * @returns its output.
   */
  async run(...args: readonly string[]): Promise<string> {
    return (await promisify(execFile)(BINARY, args, { env: this.#environment() })).stdout
  }

  /** The URL at which the routing API answers, beside the gateway. */
  async gateway(): Promise<string> {
    return (await readFile(join(this.#directory, 'gateway'), 'utf8')).trim()
  }

  /** Where other nodes reach this one. */
  async address(): Promise<string> {
    const { Addresses } = JSON.parse(await this.call('id')) as { readonly Addresses: readonly string[] }
    return Addresses.find((address) => address.startsWith('/ip4/127.0.0.1/tcp/')) ?? ''
  }

  /**
   * What the owner of the node does.
   *
   * @param call - such as `pin/add?arg=CID`.
   * @returns the response.
   */
  async call(call: string, body?: FormData): Promise<string> {
    const response = await fetch(`${await this.url()}/api/v0/${call}`, { method: 'POST', ...(body && { body }) })
    const text = await response.text()
    if (!response.ok) throw new Error(`${call}: ${text}`)
    return text
  }

  /** Like `ipfs add`. Returns the CID. */
  async add(content: string, query = ''): Promise<string> {
    const form = new FormData()
    form.set('file', new Blob([content]))
    return (JSON.parse(await this.call(`add?${query}`, form)) as { readonly Hash: string }).Hash
  }

  /** Whether the node stores this block. */
  async has(cid: string): Promise<boolean> {
    return !(await this.call(`block/stat?arg=${cid}&offline=true`).catch(String)).includes('not found')
  }

  /** The CIDs of the recursive pins whose names contain this text. */
  async findPins(name: string): Promise<string[]> {
    const lines = (await this.call(`pin/ls?type=recursive&stream=true&name=${name}`)).split('\n')
    return lines.filter((line) => line !== '').map((line) => (JSON.parse(line) as { readonly Cid: string }).Cid)
  }

  /** The first CID of `findPins`. Fails if there is none. */
  async findPin(name: string): Promise<string> {
    const [cid] = await this.findPins(name)
    if (cid === undefined) throw new Error(`Kubo has no recursive pin with "${name}" in its name`)
    return cid
  }

  async resume(): Promise<void> {
    const daemon = spawn(BINARY, ['daemon', `--routing=${this.#routing}`], {
      env: this.#environment(),
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    this.#daemon = daemon
    for await (const line of createInterface({ input: daemon.stdout })) {
      if (line === 'Daemon is ready') return
    }
    throw new Error('Kubo did not start')
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const daemon = this.#daemon
    this.#daemon = undefined
    if (daemon === undefined) return
    const ended = once(daemon, 'exit')
    daemon.kill('SIGCONT')
    daemon.kill(signal)
    await ended
    // After a kill, the old socket would stop the next start.
    await rm(this.socket, { force: true })
  }

  /** Restarts the daemon with an empty repository, and so with a new id. */
  async replaceRepository(): Promise<void> {
    await this.stop()
    await rm(this.#directory, { recursive: true })
    await this.#createRepository()
    await this.resume()
  }

  /** Restarts the daemon with this deny list. It reads the list in the background. */
  async deny(list: string): Promise<void> {
    await this.stop()
    await mkdir(join(this.#directory, 'denylists'), { recursive: true })
    await writeFile(join(this.#directory, 'denylists', 'test.deny'), list)
    await this.resume()
  }

  /** Freezes the process, as a disk that hangs does. `thaw` or `stop` ends that. */
  freeze(): void {
    this.#daemon?.kill('SIGSTOP')
  }

  thaw(): void {
    this.#daemon?.kill('SIGCONT')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
    await rm(this.#directory, { recursive: true, force: true })
  }

  async #createRepository(profile?: string): Promise<void> {
    await this.run('init', '--profile', ['test', profile ?? []].flat().join(), '--empty-repo')
    const path = join(this.#directory, 'config')
    const config = JSON.parse(await readFile(path, 'utf8')) as { Addresses: { API: unknown } }
    config.Addresses.API = ['/ip4/127.0.0.1/tcp/0', `/unix${this.socket}`]
    await writeFile(path, JSON.stringify(config))
  }

  #environment(): NodeJS.ProcessEnv {
    // The last one is how often the daemon compares its files with their pins on remote services.
    return { ...process.env, IPFS_PATH: this.#directory, IPFS_TELEMETRY: 'off', MFS_PIN_POLL_INTERVAL: '500ms' }
  }
}
