/**
 * Peers on several machines of one network, simulated with network namespaces. Each machine has its own address, host name, home directory and
 * unprivileged user. So its peer uses the default ports and the default data directory.
 *
 * A shell outside of this process removes the namespaces and all their processes when this process closes its end of a pipe. This also happens after
 * Ctrl-C and after a crash.
 */
import { type ChildProcess, execFileSync, spawn, type SpawnOptions, spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { chmodSync, chownSync, mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'

import { type Host, TestCluster, TestPeer } from '../end-to-end/harness.ts'
import { checkAbility, hasTools, isRoot } from '../tools.ts'

const NOBODY = 65_534
const REQUEST_AGENT = join(import.meta.dirname, 'request-agent.ts')

/** Sets the host name, then runs a command as an unprivileged user who can read the project in any directory. */
const LOG_IN = `
  echo "$1" >/proc/sys/kernel/hostname; shift
  exec setpriv --reuid=${NOBODY} --regid=${NOBODY} --clear-groups \
    --inh-caps=-all,+dac_read_search --ambient-caps=-all,+dac_read_search -- "$@"`

/** Does the same in the root directory `$2`, which has its own programs. Only the home directories, in `$3`, are the same. */
const LOG_IN_TO_IMAGE = `
  echo "$1" >/proc/sys/kernel/hostname
  mkdir -p "$2$3"
  mount --bind "$3" "$2$3"
  mount --rbind /dev "$2/dev"
  mount -t proc proc "$2/proc"
  root=$2; shift 3
  exec chroot "$root" setpriv --reuid=${NOBODY} --regid=${NOBODY} --clear-groups sh -c 'cd; exec "$@"' sh "$@"`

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
  ip netns exec "$1" unshare --uts sh -c '${LOG_IN}' sh probe true`

/** Checks whether this computer can run the tests. If not, prints the reason in one line. */
export function canMakeMachines(): boolean {
  if (!checkAbility('three machines', isRoot, 'needs root') || !hasTools('ip', 'nft', 'setpriv', 'unshare'))
    return false
  const { status, stderr } = spawnSync('sh', ['-ec', TRY_EVERYTHING, 'sh', uniqueName()], { encoding: 'utf8' })
  const reason = `this computer cannot make network namespaces: ${stderr.trim().split('\n')[0]}`
  return checkAbility('three machines', status === 0, reason)
}

/** A machine. Commands run on it, and requests are sent from it, so they also reach its loopback addresses. */
class Machine implements Host {
  readonly initArguments = []
  readonly namespace: string
  readonly home: string
  address = ''
  readonly #name: string
  readonly #image: string | null
  readonly #agent: ChildProcess
  #requests = 0

  constructor(
    name: string,
    init: { readonly namespace: string; readonly home: string; readonly image: string | null },
  ) {
    this.#name = name
    this.#image = init.image
    this.namespace = init.namespace
    this.home = init.home
    const stdio: SpawnOptions['stdio'] = ['ignore', 'inherit', 'inherit', 'ipc']
    this.#agent = this.#enter(['sh', '-c', LOG_IN, 'sh', name, process.execPath, REQUEST_AGENT], { stdio })
    this.#agent.setMaxListeners(0)
    this.#agent.unref()
    this.#agent.channel?.unref()
  }

  spawn(command: string, args: readonly string[], options: SpawnOptions): ChildProcess {
    if (this.#image === null) return this.#enter(['sh', '-c', LOG_IN, 'sh', this.#name, command, ...args], options)
    const logIn = ['sh', '-c', LOG_IN_TO_IMAGE, 'sh', this.#name, this.#image, dirname(this.home)]
    // The image has its own `pinset`.
    const line = command === process.execPath ? ['pinset', ...args.slice(1)] : [command, ...args]
    const variables = Object.entries(options.env ?? {}).filter(([name]) => /^(?:PINSET_|TERM$)/u.test(name))
    const env = { ...Object.fromEntries(variables), PATH: '/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin' }
    return this.#enter([...logIn, ...line], { ...options, env })
  }

  #enter(command: readonly string[], options: SpawnOptions): ChildProcess {
    const env = { ...(options.env ?? process.env), HOME: this.home }
    const enter = ['netns', 'exec', this.namespace, 'unshare', '--uts', '--mount']
    return spawn('ip', [...enter, ...command], { ...options, cwd: this.home, env })
  }

  /** Supports only text bodies. */
  fetch(url: string, init: RequestInit): Promise<Response> {
    const id = (this.#requests += 1)
    const { promise, resolve, reject } = Promise.withResolvers<Response>()
    const receive = (response: { id: number; status: number; text: string; error?: string }): void => {
      if (response.id !== id) return
      if (response.error === undefined) resolve(new Response(response.text, { status: response.status }))
      else reject(new Error(`${url} on ${this.#name}: ${response.error}`))
    }
    const abort = (): void => reject(init.signal?.reason)
    this.#agent.on('message', receive)
    init.signal?.addEventListener('abort', abort)
    this.#agent.channel?.ref()
    this.#agent.send({ id, url, method: init.method, body: init.body, headers: init.headers })
    return promise.finally(() => {
      this.#agent.off('message', receive)
      init.signal?.removeEventListener('abort', abort)
    })
  }
}

/** A cluster in which each peer has its own machine. `MachineCluster.of(3)` starts three. */
export class MachineCluster extends TestCluster {
  readonly #id = uniqueName()
  readonly #lan = `${this.#id}-lan`
  readonly #machines = new Map<TestPeer, Machine>()
  readonly #remover: ChildProcess
  readonly #image: string | null

  /** @param image - the root directory of the machines. By default they have the files of this computer. */
  constructor(image: string | null = null) {
    super()
    this.#image = image
    chmodSync(this.directory, 0o711)
    this.#remover = spawn('sh', ['-c', REMOVE_WHEN_INPUT_ENDS, 'sh', this.#id, this.directory], {
      stdio: ['pipe', 'ignore', 'inherit'],
      detached: true,
    })
    ip('netns', 'add', this.#lan)
    ip('-n', this.#lan, 'link', 'add', 'lan', 'type', 'bridge')
    ip('-n', this.#lan, 'link', 'set', 'lan', 'up')
  }

  /** Adds a machine with an empty home directory. The test creates the peer itself. */
  addMachine(name: string): TestPeer {
    const peer = this.createPeer(name)
    this.peers.push(peer)
    return peer
  }

  protected override createPeer(name: string): TestPeer {
    const namespace = `${this.#id}-${name}`
    const home = this.directoryOf(name)
    mkdirSync(home)
    chownSync(home, NOBODY, NOBODY)
    const number = this.#machines.size + 1
    ip('netns', 'add', namespace)
    ip('-n', namespace, 'link', 'set', 'lo', 'up')
    ip('-n', namespace, 'link', 'add', 'eth0', 'type', 'veth', 'peer', 'name', `port${number}`, 'netns', this.#lan)
    ip('-n', this.#lan, 'link', 'set', `port${number}`, 'master', 'lan', 'up')
    ip('-n', namespace, 'link', 'set', 'eth0', 'up')
    nft(namespace, 'add table inet faults')
    nft(namespace, 'add chain inet faults arriving { type filter hook input priority 0; }')
    const machine = new Machine(name, { namespace, home, image: this.#image })
    const peer = new TestPeer(name, join(home, '.pinset'), machine)
    this.#machines.set(peer, machine)
    this.setAddress(peer, `10.77.0.${number}`)
    return peer
  }

  addressOf(peer: TestPeer): string {
    return this.#machine(peer).address
  }

  setAddress(peer: TestPeer, address: string): void {
    const machine = this.#machine(peer)
    ip('-n', machine.namespace, 'address', 'flush', 'dev', 'eth0')
    ip('-n', machine.namespace, 'address', 'add', `${address}/24`, 'dev', 'eth0')
    machine.address = address
  }

  /** Pulls out the network cable, or plugs it in again. Connections stay open and silent. */
  setCable(peer: TestPeer, state: 'in' | 'out'): void {
    const port = [...this.#machines.keys()].indexOf(peer) + 1
    ip('-n', this.#lan, 'link', 'set', `port${port}`, state === 'in' ? 'up' : 'down')
  }

  /** Drops all packets in one direction, or a percentage of them, until `heal`. */
  lose(packets: { readonly from: TestPeer; readonly to: TestPeer; readonly percent?: number }): void {
    const { from, to, percent } = packets
    const chance = percent === undefined ? '' : `numgen random mod 100 < ${percent}`
    nft(this.#machine(to).namespace, `add rule inet faults arriving ip saddr ${this.addressOf(from)} ${chance} drop`)
  }

  /** Refuses connections to a TCP port of the machine, until `heal`. */
  closePort(peer: TestPeer, port: number): void {
    nft(this.#machine(peer).namespace, `add rule inet faults arriving tcp dport ${port} reject with tcp reset`)
  }

  /** Drops all packets between a machine and the other machines. Programs on the machine can still reach each other. */
  isolate(peer: TestPeer): void {
    for (const other of this.#machines.keys()) {
      if (other === peer) continue
      this.lose({ from: peer, to: other })
      this.lose({ from: other, to: peer })
    }
  }

  /** Gives the machine a route out of the network, and records from now on where it sends packets. */
  watchDestinations(peer: TestPeer): void {
    const { namespace } = this.#machine(peer)
    ip('-n', namespace, 'route', 'add', 'default', 'via', '10.77.0.254')
    nft(namespace, 'add set inet faults destinations { type ipv4_addr; flags dynamic; }')
    nft(namespace, 'add chain inet faults leaving { type filter hook output priority 0; }')
    nft(namespace, 'add rule inet faults leaving oifname eth0 update @destinations { ip daddr }')
  }

  destinationsOf(peer: TestPeer): readonly string[] {
    const list = [
      'netns',
      'exec',
      this.#machine(peer).namespace,
      'nft',
      'list',
      'set',
      'inet',
      'faults',
      'destinations',
    ]
    return execFileSync('ip', list, { encoding: 'utf8' }).match(/\d+(?:\.\d+){3}/g) ?? []
  }

  /** Ends all faults of the network. */
  heal(): void {
    for (const [peer, { namespace }] of this.#machines) {
      nft(namespace, 'flush chain inet faults arriving')
      this.setCable(peer, 'in')
    }
  }

  #machine(peer: TestPeer): Machine {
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

function ip(...args: readonly string[]): void {
  execFileSync('ip', args)
}

function nft(namespace: string, command: string): void {
  ip('netns', 'exec', namespace, 'nft', command)
}
