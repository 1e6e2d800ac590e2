/** A cluster in some layout of a network, and the check that content reaches every peer. */
import { execFileSync } from 'node:child_process'
import { randomBytes, randomUUID } from 'node:crypto'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'

import { BINARY as KUBO } from '../../support/kubo/test-kubo.ts'
import { pinset, type SpawnedPeer, until } from '../../support/processes/spawned-cluster.ts'
import { MachineCluster } from './machines.ts'
import { nft } from './namespaces.ts'

const BLOCK_BYTES = 256 * 1024
const SWARM_KEY = `/key/swarm/psk/1.0.0/\n/base16/\n${'5a'.repeat(32)}\n`

export interface AddedFile {
  readonly cid: string
  readonly blocks: readonly string[]
}

export class Layout extends MachineCluster {
  readonly #settings = new Map<SpawnedPeer, Record<string, string>>()
  /** By peer: the machine on which its Kubo runs. */
  readonly #kubos = new Map<SpawnedPeer, SpawnedPeer>()

  /** Sets environment variables for each start of a peer. */
  configure(peer: SpawnedPeer, variables: Readonly<Record<string, string>>): void {
    this.#settings.set(peer, { ...this.#settings.get(peer), ...variables })
  }

  async start(peer: SpawnedPeer): Promise<void> {
    await peer.start(this.#settings.get(peer))
  }

  /** The first peer founds the cluster, and the others join with its invitation. */
  async form(): Promise<void> {
    const [first, ...others] = this.peers as [SpawnedPeer, ...SpawnedPeer[]]
    await pinset(['init'], { host: first.host, program: first.program })
    await this.start(first)
    const input = await first.must('invite')
    await Promise.all(
      others.map(async (peer) => {
        await pinset(['init', '--join', '-'], { host: peer.host, program: peer.program, input })
        await this.start(peer)
      }),
    )
    await this.allVoters(this.peers.length)
  }

  /**
   * Gives a peer a Kubo. All Kubos have the same swarm key.
   *
   * @param options.isApart - the Kubo has its own machine, which only its peer can reach.
   */
  async startKubo(
    peer: SpawnedPeer,
    options: { readonly isApart?: boolean; readonly filters?: string[] } = {},
  ): Promise<void> {
    const machine = options.isApart === true ? this.createPeer(`${peer.name}-kubo`) : peer
    const host = machine === peer ? '127.0.0.1' : this.addressOf(machine)
    if (machine !== peer) {
      nft(
        this.namespaceOf(machine),
        `add rule inet faults arriving iifname eth0 ip saddr != ${this.addressOf(peer)} drop`,
      )
    }
    const repository = join(this.directoryOf(machine.name), '.ipfs')
    const run = async (lastLine: RegExp, ...args: string[]): Promise<void> => {
      const env = { ...process.env, IPFS_PATH: repository, IPFS_TELEMETRY: 'off' }
      const child = machine.host.spawn(KUBO, args, { env, stdio: ['ignore', 'pipe', 'ignore'] })
      for await (const line of createInterface({ input: child.stdout as Readable })) {
        if (lastLine.test(line)) return
      }
    }
    await run(/$./u, 'init', '--profile', 'test', '--empty-repo')
    const config = JSON.parse(readFileSync(join(repository, 'config'), 'utf8')) as Record<string, object>
    const { filters = [] } = options
    const Addresses = { API: `/ip4/${host}/tcp/5001`, Swarm: ['/ip4/0.0.0.0/tcp/4001'], NoAnnounce: filters }
    const Swarm = { ...config['Swarm'], AddrFilters: filters }
    writeFileSync(join(repository, 'config'), JSON.stringify({ ...config, Addresses, Swarm }))
    writeFileSync(join(repository, 'swarm.key'), SWARM_KEY)
    await run(/^Daemon is ready$/u, 'daemon', '--routing=none')
    this.#kubos.set(peer, machine)
    this.configure(peer, { PINSET_IPFS_API: `http://${host}:5001` })
  }

  /** Adds a file of four random blocks, and does not wait for copies. */
  async addFile(peer: SpawnedPeer, ...options: readonly string[]): Promise<AddedFile> {
    const blocks = Array.from({ length: 4 }, () => randomBytes(BLOCK_BYTES / 2).toString('hex'))
    writeFileSync(join(this.directoryOf(peer.name), 'file.txt'), blocks.join(''))
    const chunker = `--chunker=size-${BLOCK_BYTES}`
    return {
      cid: (await peer.must('add', '-Q', '--name', randomUUID(), '--no-wait', chunker, ...options, 'file.txt')).trim(),
      blocks,
    }
  }

  /** Whether the file is in the peer's packs, or in its Kubo. Does not use the network. */
  async has(peer: SpawnedPeer, { cid, blocks }: AddedFile): Promise<boolean> {
    const kubo = this.#kubos.get(peer)
    if (kubo === undefined) {
      const packs = globSync(join(peer.directory, 'ipfs/blocks/**/*.car')).map((path) => readFileSync(path))
      return blocks.every((block) => packs.some((pack) => pack.includes(block)))
    }
    const url = `${this.#settings.get(peer)?.['PINSET_IPFS_API']}/api/v0/cat?arg=${cid}&offline=true`
    return (await (await kubo.host.fetch(url, { method: 'POST' })).text()) === blocks.join('')
  }

  async copied(file: AddedFile, peers: readonly SpawnedPeer[] = this.peers): Promise<void> {
    for (const peer of peers) await until(`${peer.name} has the file`, () => this.has(peer, file))
  }

  /** The open TCP connections of a machine, as `ss` lists them. */
  connectionsOf(peer: SpawnedPeer): string {
    return execFileSync('ss', ['--net', this.namespaceOf(peer), '--tcp', '--numeric'], { encoding: 'utf8' })
  }

  async lead(peer: SpawnedPeer): Promise<void> {
    await until(`${peer.name} leads`, async () => {
      if ((await this.leader()) === peer) return true
      await peer.fetch(`/cluster/leader?to=${peer.runFile.peerId}`, { method: 'POST' })
      return false
    })
  }
}
