/**
 * Peers on several machines, simulated with network namespaces. Each machine has its own address, host name, home
 * directory and unprivileged user. So its peer uses the default ports and the default data directory. Machines are on
 * one network, or behind home routers on that network.
 *
 * A shell outside of this process removes the namespaces and all their processes when this process closes its end of a
 * pipe. This also happens after Ctrl-C and after a crash.
 */
import { type ChildProcess, spawn, type SpawnOptions, spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

import { type Host, SpawnedCluster, SpawnedPeer } from '../../support/processes/spawned-cluster.ts'
import { checkAbility, hasTools, isRoot } from '../../support/tools.ts'
import { addBridge, addNamespace, ip, nft, replaceAddress } from './namespaces.ts'
import { Router } from './router.ts'

const NOBODY = 65_534
const REQUEST_AGENT = join(import.meta.dirname, 'request-agent.ts')

/**
 * Sets the host name and the names of the network, then runs a command as an unprivileged user who can read the project
 * in any directory.
 */
const LOG_IN = `
  echo "$1" >/proc/sys/kernel/hostname; shift
  [ ! -f ../hosts ] || mount --bind ../hosts /etc/hosts
  exec setpriv --reuid=${NOBODY} --regid=${NOBODY} --clear-groups \
    --inh-caps=-all,+dac_read_search --ambient-caps=-all,+dac_read_search -- "$@"`

const REMOVE_WHEN_INPUT_ENDS = `
  cat >/dev/null
  for path in /run/netns/"$1"*; do
    [ -e "$path" ] || continue
    for pid in $(ip netns pids "\${path##*/}"); do kill -9 "$pid" 2>/dev/null; done
    ip netns del "\${path##*/}"
  done
  rm -rf "$2"`

const TRY_EVERYTHING = `
  ip netns add "$1"
  trap 'ip netns del "$1"' EXIT
  ip -n "$1" link add bridge0 type bridge
  ip -n "$1" link add eth0 type veth peer name eth1
  ip netns exec "$1" nft add table inet faults
  ip netns exec "$1" unshare --uts --mount sh -c '${LOG_IN}' sh probe true`

/** Checks whether this computer can run the tests. If not, prints the reason in one line. */
export function canMakeMachines(): boolean {
  if (!checkAbility('three machines', isRoot, 'needs root') || !hasTools('ip', 'nft', 'setpriv', 'unshare')) {
    return false
  }
  const { status, stderr } = spawnSync('sh', ['-ec', TRY_EVERYTHING, 'sh', uniqueName()], { encoding: 'utf8' })
  const reason = `this computer cannot make network namespaces: ${stderr.trim().split('\n')[0]}`
  return checkAbility('three machines', status === 0, reason)
}

/** A machine. Commands run on it, and requests are sent from it, so they also reach its loopback addresses. */
class Machine implements Host {
  readonly initArguments = []
  readonly namespace: string
  readonly home: string
  readonly router: Router | null
  address = ''
  readonly #name: string
  readonly #agent: ChildProcess
  #requests = 0

  constructor(name: string, init: Pick<Machine, 'namespace' | 'home' | 'router'>) {
    this.#name = name
    this.namespace = init.namespace
    this.home = init.home
    this.router = init.router
    const stdio: SpawnOptions['stdio'] = ['ignore', 'inherit', 'inherit', 'ipc']
    this.#agent = this.#enter(['sh', '-c', LOG_IN, 'sh', name, process.execPath, REQUEST_AGENT], { stdio })
    this.#agent.setMaxListeners(0)
    this.#agent.unref()
    this.#agent.channel?.unref()
  }

  spawn(command: string, args: readonly string[], options: SpawnOptions): ChildProcess {
    return this.#enter(['sh', '-c', LOG_IN, 'sh', this.#name, command, ...args], options)
  }

  #enter(command: readonly string[], options: SpawnOptions): ChildProcess {
    const env = { ...(options.env ?? process.env), HOME: this.home }
    const enter = ['netns', 'exec', this.namespace, 'unshare', '--uts', '--mount']
    return spawn('ip', [...enter, ...command], { ...options, cwd: this.home, env })
  }

  /** Supports only text bodies. */
  fetch(
    url: string,
    { timeoutMs = 60_000, ...init }: RequestInit & { readonly timeoutMs?: number },
  ): Promise<Response> {
    this.#requests += 1
    const id = this.#requests
    const { promise, resolve, reject } = Promise.withResolvers<Response>()
    const receive = (response: { id: number; status: number; text: string; error?: string }): void => {
      if (response.id !== id) return
      if (response.error === undefined) resolve(new Response(response.text || null, { status: response.status }))
      else reject(new Error(`${url} on ${this.#name}: ${response.error}`))
    }
    const abort = (): void => reject(init.signal?.reason)
    this.#agent.on('message', receive)
    init.signal?.addEventListener('abort', abort)
    this.#agent.channel?.ref()
    this.#agent.send({ id, url, timeoutMs, method: init.method, body: init.body, headers: init.headers })
    return promise.finally(() => {
      this.#agent.off('message', receive)
      init.signal?.removeEventListener('abort', abort)
    })
  }
}

/** A cluster in which each peer has its own machine. `MachineCluster.of(3)` starts three. */
export class MachineCluster extends SpawnedCluster {
  readonly #id = uniqueName()
  readonly #lan = `${this.#id}-lan`
  readonly #machines = new Map<SpawnedPeer, Machine>()
  readonly #routers: Router[] = []
  readonly #remover: ChildProcess

  constructor() {
    super()
    chmodSync(this.directory, 0o711)
    this.#remover = spawn('sh', ['-c', REMOVE_WHEN_INPUT_ENDS, 'sh', this.#id, this.directory], {
      stdio: ['pipe', 'ignore', 'inherit'],
      detached: true,
    })
    ip('netns', 'add', this.#lan)
    addBridge(this.#lan)
    this.setNames({})
  }

  /** Adds a machine with an empty home directory. The test creates the peer itself. */
  addMachine(name: string, { behind }: { readonly behind?: Router } = {}): SpawnedPeer {
    const peer = this.createPeer(name, behind)
    this.peers.push(peer)
    return peer
  }

  /** Adds a home router. The first has the address 10.77.0.101, and the home network 192.168.1.0/24. */
  addRouter(): Router {
    const number = this.#routers.length + 1
    const router = new Router(`${this.#id}-router${number}`, {
      network: this.#lan,
      port: `router${number}`,
      subnet: `192.168.${number}`,
      address: `10.77.0.${100 + number}`,
    })
    this.#routers.push(router)
    return router
  }

  protected override createPeer(name: string, router: Router | null = null): SpawnedPeer {
    const namespace = `${this.#id}-${name}`
    const home = this.directoryOf(name)
    mkdirSync(home)
    chownSync(home, NOBODY, NOBODY)
    const number = this.#machines.size + 1
    addNamespace(namespace, { network: router?.namespace ?? this.#lan, port: `port${number}` })
    nft(namespace, 'add table inet faults; add chain inet faults arriving { type filter hook input priority 0; }')
    const machine = new Machine(name, { namespace, home, router })
    const peer = new SpawnedPeer(name, join(home, '.pinset'), machine)
    this.#machines.set(peer, machine)
    this.setAddress(peer, `${router?.subnet ?? '10.77.0'}.${number}`)
    return peer
  }

  /** The network namespace of a machine. Its device is `eth0`. */
  namespaceOf(peer: SpawnedPeer): string {
    return this.#machine(peer).namespace
  }

  addressOf(peer: SpawnedPeer): string {
    return this.#machine(peer).address
  }

  /** @param address - IPv4 or IPv6. */
  setAddress(peer: SpawnedPeer, address: string): void {
    const machine = this.#machine(peer)
    replaceAddress(machine.namespace, address)
    if (machine.router !== null) {
      ip('-n', machine.namespace, 'route', 'add', 'default', 'via', `${machine.router.subnet}.254`)
    }
    machine.address = address
  }

  /**
   * Replaces the DNS names that all machines know.
   *
   * @param addresses - by name.
   */
  setNames(addresses: Readonly<Record<string, string>>): void {
    const lines = Object.entries({ localhost: '127.0.0.1', ...addresses }).map(([name, at]) => `${at} ${name}\n`)
    writeFileSync(join(this.directory, 'hosts'), lines.join(''))
  }

  /**
   * Forwards a port of the machine's router to port 9096 of the machine.
   *
   * @returns the multiaddr for `cluster.announce`.
   */
  forwardPort(peer: SpawnedPeer, port = 9096): string {
    const { router, address } = this.#machine(peer)
    if (router === null) throw new Error(`${peer.name} is not behind a router`)
    router.forward(port, { address, port: 9096 })
    return `/ip4/${router.address}/tcp/${port}`
  }

  /** Drops new connections from other machines, except to these TCP ports, until `heal`. */
  firewall(peer: SpawnedPeer, { open }: { readonly open: readonly number[] }): void {
    const except = open.length === 0 ? '' : `tcp dport != { ${open.join()} }`
    nft(this.namespaceOf(peer), `add rule inet faults arriving iifname eth0 tcp flags == syn ${except} drop`)
  }

  /** Pulls out the network cable, or plugs it in again. Connections stay open and silent. */
  setCable(peer: SpawnedPeer, state: 'in' | 'out'): void {
    const port = [...this.#machines.keys()].indexOf(peer) + 1
    const network = this.#machine(peer).router?.namespace ?? this.#lan
    ip('-n', network, 'link', 'set', `port${port}`, state === 'in' ? 'up' : 'down')
  }

  /** Drops all packets in one direction, or a percentage of them, until `heal`. */
  lose(packets: { readonly from: SpawnedPeer; readonly to: SpawnedPeer; readonly percent?: number }): void {
    const { from, to, percent } = packets
    const chance = percent === undefined ? '' : `numgen random mod 100 < ${percent}`
    nft(this.#machine(to).namespace, `add rule inet faults arriving ip saddr ${this.addressOf(from)} ${chance} drop`)
  }

  /** Drops all packets between a machine and the other machines. Programs on the machine can still reach each other. */
  isolate(peer: SpawnedPeer): void {
    for (const other of this.#machines.keys()) {
      if (other === peer) continue
      this.lose({ from: peer, to: other })
      this.lose({ from: other, to: peer })
    }
  }

  /** Gives the machine a route out of the network, and records from now on where it sends packets. */
  watchDestinations(peer: SpawnedPeer): void {
    const { namespace } = this.#machine(peer)
    ip('-n', namespace, 'route', 'add', 'default', 'via', '10.77.0.254')
    nft(namespace, 'add set inet faults destinations { type ipv4_addr; flags dynamic; }')
    nft(namespace, 'add chain inet faults leaving { type filter hook output priority 0; }')
    nft(namespace, 'add rule inet faults leaving oifname eth0 update @destinations { ip daddr }')
  }

  destinationsOf(peer: SpawnedPeer): readonly string[] {
    return nft(this.namespaceOf(peer), 'list set inet faults destinations').match(/\d+(?:\.\d+){3}/g) ?? []
  }

  /** Ends all faults of the network. */
  heal(): void {
    for (const [peer, { namespace }] of this.#machines) {
      nft(namespace, 'flush chain inet faults arriving')
      this.setCable(peer, 'in')
    }
  }

  #machine(peer: SpawnedPeer): Machine {
    const machine = this.#machines.get(peer)
    if (machine === undefined) throw new Error(`${peer.name} is not on a machine of this network`)
    return machine
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    const removed = once(this.#remover, 'exit')
    this.#remover.stdin?.end()
    await removed
    await super[Symbol.asyncDispose]()
  }
}

function uniqueName(): string {
  return `pinset-${randomUUID().slice(0, 8)}`
}
