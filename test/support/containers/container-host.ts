/**
 * A machine with Podman, which leaves this computer as it is. It has namespaces of its own for the network, the mounts
 * and the processes, and keeps all files in a temporary folder.
 */
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { homedir, tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'

import { until } from '../processes/spawned-cluster.ts'
import { checkAbility, checkTool, hasTools, isRoot } from '../tools.ts'

const TOOLS = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'pinset', 'container-tools-1')
const COMMAND_TIMEOUT_MS = 400_000
const NETWORK_PROGRAMS = ['aardvark-dns', 'netavark']
const NAMESPACES = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc']

const TRY_KERNEL = `
mkdir lower upper work merged
mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work overlay merged
ip link add name try-bridge type bridge
ip link add type veth
iptables --table nat --append POSTROUTING --jump MASQUERADE`

/** Control groups are off, because they belong to the whole computer. */
const CONTAINERS_CONF = `
[containers]
cgroups = "disabled"
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
env = ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "PINSET_IPFS_ROUTING=off"]
log_driver = "k8s-file"
pids_limit = 0

[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "crun"

[network]
network_backend = "netavark"
network_config_dir = "/run/networks"
`

const STORAGE_CONF = `
[storage]
driver = "overlay"
graphroot = "/var/lib/containers/storage"
runroot = "/run/containers/storage"
`

/** The host ends with its standard input, so it cannot outlive the test. crun refuses a mix of two cgroup versions. */
const BOOT = `
cp /etc/resolv.conf resolv.conf
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /dev/shm
if [ ! -e /etc/resolv.conf ]; then install -D resolv.conf "$(realpath -m /etc/resolv.conf)"; fi
mount -t tmpfs tmpfs /var/lib
mkdir /var/lib/containers
mount --bind storage /var/lib/containers
if mountpoint -q /sys/fs/cgroup/unified; then umount /sys/fs/cgroup/unified; fi
ip link set lo up
echo ready
exec catatonit -- cat`

/** The pages say `docker`. */
const DOCKER = `#!/bin/sh
[ "$1" = compose ] && shift && exec docker-compose "$@"
exec podman "$@"
`

/** Checks whether this computer can run containers. If not, prints the reason in one line. */
export function canRunContainers(): boolean {
  return (
    checkAbility('containers', isRoot, 'needs root') &&
    hasTools('apt-get', 'catatonit', 'crun', 'curl', 'ip', 'iptables', 'mmdebstrap', 'podman', 'prometheus') &&
    NETWORK_PROGRAMS.every((name) => checkTool(name, existsSync(`/usr/lib/podman/${name}`))) &&
    checkTool('Compose', existsSync(join(TOOLS, 'complete')), 'run test/support/containers/install.sh') &&
    checkKernel()
  )
}

/** Root in a container often lacks these rights. */
function checkKernel(): boolean {
  const cwd = mkdtempSync(join(tmpdir(), 'pinset-podman-'))
  const { status, stderr } = spawnSync('unshare', [...NAMESPACES, 'sh', '-euc', TRY_KERNEL], { cwd, encoding: 'utf8' })
  rmSync(cwd, { recursive: true })
  return checkAbility('containers', status === 0, `this computer cannot run Podman: ${stderr.split('\n')[0]}`)
}

interface ShellOptions {
  /** Relative to the folder of the host. */
  readonly cwd?: string
  /** Uses the network of this computer, to download packages. */
  readonly isOnline?: boolean
}

export class ContainerHost implements AsyncDisposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'pinset-podman-'))
  /** Has all layers and volumes. */
  readonly storage = join(this.directory, 'storage')
  readonly #env: NodeJS.ProcessEnv
  readonly #namespaces: ChildProcess
  readonly #ended: Promise<unknown>

  private constructor() {
    const { directory } = this
    for (const name of ['bin', 'storage', 'tmp']) mkdirSync(join(directory, name))
    writeFileSync(join(directory, 'containers.conf'), CONTAINERS_CONF)
    writeFileSync(join(directory, 'storage.conf'), STORAGE_CONF)
    this.addProgram('docker', DOCKER)

    this.#env = {
      PATH: [join(directory, 'bin'), join(TOOLS, 'bin'), process.env['PATH']].join(':'),
      HOME: directory,
      TMPDIR: join(directory, 'tmp'),
      TOOLS: join(TOOLS, 'bin'),
      BUILDAH_FORMAT: 'docker',
      BUILDAH_ISOLATION: 'chroot',
      CONTAINERS_CONF: join(directory, 'containers.conf'),
      CONTAINERS_STORAGE_CONF: join(directory, 'storage.conf'),
      DOCKER_HOST: 'unix:///run/podman.sock',
    }
    this.#namespaces = spawn('unshare', [...NAMESPACES, 'sh', '-euc', BOOT], {
      cwd: directory,
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    this.#ended = once(this.#namespaces, 'exit')
  }

  static async start(): Promise<ContainerHost> {
    const host = new ContainerHost()
    try {
      await host.#waitForBoot()
      await host.startDaemon('podman', 'podman system service --time 0 "$DOCKER_HOST"')
      await until('Podman responds', () => host.shell('curl -fs --unix-socket /run/podman.sock http://podman/_ping'))
      return host
    } catch (error) {
      await host[Symbol.asyncDispose]()
      throw error
    }
  }

  async #waitForBoot(): Promise<void> {
    for await (const _ of this.#namespaces.stdout?.iterator({ destroyOnReturn: false }) ?? []) return
    throw new Error('the namespaces for Podman cannot be created')
  }

  /** Puts a script at the front of the PATH. */
  addProgram(name: string, script: string): void {
    writeFileSync(join(this.directory, 'bin', name), script, { mode: 0o755 })
  }

  /**
   * Runs commands on the host.
   *
   * @returns their standard output.
   * @throws with their standard error, if a command fails.
   */
  async shell(commands: string, { cwd = '.', isOnline = false }: ShellOptions = {}): Promise<string> {
    const own = `/proc/${this.#namespaces.pid}/ns`
    const namespaces = [
      `--mount=${own}/mnt`,
      `--pid=${own}/pid_for_children`,
      ...(isOnline ? [] : [`--net=${own}/net`]),
    ]
    const script = `cd '${join(this.directory, cwd)}'\n${commands}`
    const options = { env: this.#env, timeout: isOnline ? 0 : COMMAND_TIMEOUT_MS, maxBuffer: 64 * 1024 * 1024 }

    const running = promisify(execFile)('nsenter', [...namespaces, 'sh', '-euc', script], options)
    running.child.stdin?.end()
    return (await running).stdout
  }

  /** Runs a command until the host ends. Its output goes to NAME.log. */
  async startDaemon(name: string, command: string): Promise<void> {
    await this.shell(`${command} >${name}.log 2>&1 &`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // All processes end with the first one, and the mounts and the networks end with them.
    this.#namespaces.stdin?.end()
    await this.#ended
    rmSync(this.directory, { recursive: true, force: true })
  }
}
