import { createClient, type PinsetClient } from '@pinset/client'
import {
  ALL_SETTINGS,
  newConfigFile,
  readConfigFile,
  unknownSetting,
  withSetting,
  writeConfigFile,
} from '@pinset/config'
import type { Cluster, Logger, PeerId } from '@pinset/interface'
import * as peerModule from '@pinset/peer'
import type { Feature } from '@pinset/sharing'
import { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'

import type { IpfsNode } from '../../../packages/ipfs-node/src/node.ts'
import { type RunningPeer, startPeerWith } from '../../../packages/peer/src/start-peer.ts'
import { type Ran, runCommand, type RunOptions } from './command.ts'
import type { Files } from './content.ts'
import { lines, multipart, type RawRequest, type RawResponse, send } from './http.ts'
import { InProcessNode } from './in-process-node.ts'
import { until } from './until.ts'

export type UserName = 'alice' | 'bob' | 'ci' | 'reader' | 'root'
export type ApiName = 'api' | 'ipfsProxy' | 'pinningService'

/** For example `{ 'ipfs.storageMax': '1MB' }`. A value is a text for `pinset config`, or its form in `config.json`. */
export type Settings = Readonly<Record<string, unknown>>

/** A real peer in this process. Its functions are bound, so a test can pass them on. */
export class InProcessPeer implements AsyncDisposable {
  /** The data directory. */
  readonly directory: string
  readonly tokens = {} as Record<UserName, string>
  /** They stay the same after a restart, unless another program has taken a port. */
  readonly urls = {} as Record<ApiName | 'gateway', string>
  readonly #home: string
  readonly #logger: Logger
  readonly #extraFeatures: readonly Feature[]
  #peer: RunningPeer | undefined
  #node: InProcessNode | undefined
  #isReadOnly = false

  /** @param home - a temporary directory, which `stop` deletes. */
  constructor(home: string, logger: Logger, extraFeatures: readonly Feature[] = []) {
    this.directory = join(home, 'peer')
    this.#home = home
    this.#logger = logger
    this.#extraFeatures = extraFeatures
  }

  get peerId(): PeerId {
    return this.#started.peerId
  }

  /** A new object after each start. */
  get cluster(): Cluster {
    return this.#started.cluster
  }

  /** The built-in IPFS node. A new object after each start. */
  get node(): IpfsNode {
    if (this.#node?.running === undefined) throw new Error('the built-in IPFS node of this peer does not run')
    return this.#node.running
  }

  get admin(): PinsetClient {
    return this.client('root')
  }

  readonly client = (user: UserName): PinsetClient => createClient({ url: this.urls.api, token: this.tokens[user] })

  /**
   * Sends a request to the REST API. A path in `/api/v0/` goes to the IPFS proxy.
   *
   * @param line - a method and a path, such as `GET /pins`.
   */
  readonly ask = (user: UserName, line: string, request: RawRequest & { api?: ApiName } = {}): Promise<RawResponse> => {
    const [method = '', path = ''] = line.split(' ')
    const url = this.urls[request.api ?? (path.startsWith('/api/v0/') ? 'ipfsProxy' : 'api')]
    const headers = { ...request.headers, authorization: `Bearer ${this.tokens[user]}` }
    return send(`${url}${path}`, { ...request, method, headers })
  }

  /** Gives `ci` a token as from `pinset users add --scope add --public`, until the result is disposed. */
  readonly letCiPublish = async (): Promise<Disposable> => {
    const { ci } = this.tokens
    const user = { name: randomUUID(), scope: 'add', owner: 'alice', expireAtMs: null, visibility: 'public' } as const
    this.tokens.ci = (await this.cluster.users.add(user)).token
    return { [Symbol.dispose]: () => void Object.assign(this.tokens, { ci }) }
  }

  /** Sends the request of an outsider to the public gateway. */
  readonly visit = (path: string, request?: RawRequest): Promise<RawResponse> =>
    send(`${this.urls.gateway}${path}`, request)

  /**
   * Uploads a folder.
   *
   * @returns the CID of each entry, by its path. The folder has the empty path.
   * @throws {Error} when the peer refuses the upload.
   */
  readonly add = async (
    user: UserName,
    query: string,
    files: Files,
  ): Promise<Record<string, string> & { '': string }> => {
    const parts = multipart(Object.entries(files).map(([path, content]) => ({ path, content })))
    const response = await this.ask(user, `POST /add?wrap-with-directory=true&cid-version=1&${query}`, parts)

    const entries = lines(response) as { readonly name: string; readonly cid: string }[]
    const folder = entries.at(-1)
    const error = response.trailers['x-stream-error']
    if (folder?.name !== '' || error) throw new Error(`the upload has failed: ${response.text} ${error ?? ''}`)
    return { ...Object.fromEntries(entries.map(({ name, cid }) => [name, cid])), '': folder.cid }
  }

  readonly addCar = (user: UserName, query: string, car: Uint8Array): Promise<RawResponse> =>
    this.ask(user, `POST /add?format=car&${query}`, multipart([{ path: 'upload.car', content: car }]))

  /** Runs `pinset`. Without `user`, the command uses the data directory, as for the operator of the peer. */
  readonly run = (argv: readonly string[], options: RunOptions & { user?: UserName } = {}): Promise<Ran> => {
    const target =
      options.user === undefined
        ? { PINSET_PATH: this.directory }
        : { PINSET_API: this.urls.api, PINSET_TOKEN: this.tokens[options.user] }
    return runCommand(argv, { peer: peerModule, ...options, env: { ...target, ...options.env } })
  }

  /**
   * Like `run`, but returns the standard output.
   *
   * @throws {Error} when the command fails.
   */
  readonly must = async (...[argv, options]: Parameters<InProcessPeer['run']>): Promise<string> => {
    const { code, stdout, stderr } = await this.run(argv, options)
    if (code !== 0) throw new Error(`pinset ${argv.join(' ')}: ${stderr}`)
    return stdout
  }

  /** @returns a new folder with these files, outside of the data directory. */
  readonly writeFiles = async (files: Files): Promise<string> => {
    const folder = await mkdtemp(join(this.#home, 'files-'))
    for (const [path, content] of Object.entries(files)) {
      await mkdir(dirname(join(folder, path)), { recursive: true })
      await writeFile(join(folder, path), content)
    }
    return folder
  }

  /** Waits until each peer that should keep this CID has all its blocks. */
  readonly untilPinned = (cid: CID | string): Promise<void> =>
    until(async () => {
      const { peers } = await this.cluster.status(CID.parse(cid.toString()))
      return peers.every(({ status }) => status === 'pinned' || status === 'remote')
    })

  /** The built-in node cannot store blocks until `healWrites`, also after a restart. It can still change its pins. */
  readonly breakWrites = (): void => {
    this.#isReadOnly = true
  }

  readonly healWrites = (): void => {
    this.#isReadOnly = false
  }

  /** Changes `config.json`. The settings count from the next start. */
  readonly configure = async (settings: Settings): Promise<void> => {
    const path = join(this.directory, 'config.json')
    let file = (await readConfigFile(path)) ?? newConfigFile(path, {})
    for (const [name, value] of Object.entries(settings)) {
      const setting = ALL_SETTINGS.find((each) => each.name === name)
      if (setting === undefined) throw new Error(unknownSetting(name))
      file = withSetting(file, setting, typeof value === 'string' ? setting.fromText(value) : value)
    }

    await mkdir(this.directory, { recursive: true })
    await writeConfigFile(file)
  }

  /** Resolves when the peer has a leader, and its IPFS node responds. */
  readonly start = async (): Promise<void> => {
    this.#peer = await startPeerWith(
      {
        createIpfsNode: (components, settings) => {
          this.#node = new InProcessNode(components, settings, () => this.#isReadOnly)
          return this.#node
        },
        extraFeatures: this.#extraFeatures,
      },
      { directory: this.directory, logger: this.#logger },
    )
    const run = await readFile(join(this.directory, 'run.json'), 'utf8')
    const { api, ipfsProxy, pinningService, gateway } = JSON.parse(run) as peerModule.RunFile
    Object.assign(this.urls, { api, ipfsProxy, pinningService, gateway })

    await until(() => this.cluster.clusterStatus().relation === 'member')
    await this.cluster.ready()
    await until(async () => (await this.cluster.id()).ipfs !== null)
  }

  /** Stops the peer, and keeps its files for `start`. */
  readonly shutDown = async (): Promise<void> => {
    await this.#peer?.stop()
  }

  readonly restart = async (options: { settings?: Settings; whileStopped?: () => unknown } = {}): Promise<void> => {
    await this.shutDown()
    if (options.settings !== undefined) await this.configure(options.settings)
    await options.whileStopped?.()
    await this.start()
  }

  /** Loses all pins and content, and starts from a backup with the same settings and addresses. */
  readonly restore = async (backup: Uint8Array): Promise<void> => {
    await this.shutDown()
    const [portsFile, configFile] = [join(this.directory, 'ports.json'), join(this.directory, 'config.json')]
    const ports = await readFile(portsFile)
    const { peerId: _peerId, ...config } = JSON.parse(await readFile(configFile, 'utf8')) as Settings
    await rm(this.directory, { recursive: true })

    await mkdir(this.directory)
    await writeFile(configFile, JSON.stringify(config))
    await peerModule.initPeer({ directory: this.directory, mode: { kind: 'found', backup: Readable.from([backup]) } })
    await writeFile(portsFile, ports)
    await this.start()
  }

  /** Stops the peer, and deletes its files. */
  readonly stop = async (): Promise<void> => {
    await this.shutDown()
    await rm(this.#home, { recursive: true, force: true })
  };

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  get #started(): RunningPeer {
    if (this.#peer === undefined) throw new Error('this peer has not started yet')
    return this.#peer
  }
}
