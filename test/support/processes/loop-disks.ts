/**
 * Disks with ext4 on loop devices. Needs root.
 *
 * The mounts are in a private namespace, which lives as long as the test and its peers. So the system removes all
 * mounts and loop devices, even after SIGKILL. And no other test can copy a mount into its own namespace, where it
 * would outlive `unmount`.
 */
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'

import { checkAbility, hasTools, isRoot } from '../tools.ts'
import type { Host } from './spawned-cluster.ts'

/** The image is sparse. With more than 1 GB of free space, a peer collects garbage only on request. */
const FORMAT = 'mkfs.ext4 -q -F -b 4096 -N 8192 -J size=16 -E lazy_itable_init=1,lazy_journal_init=1 "$0" 1500M'
/** EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH. Node.js has no ioctl. */
const SHUTDOWN =
  'for (@ARGV) { open(my $disk, "<", $_) or die $!; ioctl($disk, 0x8004587d, my $flags = pack("L", 2)) or die $! }'

/**
 * Prints why `tests` are skipped.
 *
 * @throws {Error} like `hasTools`.
 */
export function canMountLoopDisks(tests: string): boolean {
  if (!checkAbility(tests, isRoot && process.platform === 'linux', 'loop devices need root and Linux')) return false
  if (!hasTools('unshare', 'nsenter', 'mount', 'mkfs.ext4', 'perl')) return false
  const directory = mkdtempSync(join(tmpdir(), 'pinset-loop-'))
  const script = `${FORMAT} && mount -o loop "$0" "$1"`
  const { status, stderr } = spawnSync('unshare', ['--mount', 'sh', '-c', script, join(directory, 'image'), directory])
  rmSync(directory, { recursive: true })
  return checkAbility(tests, status === 0, `this computer cannot mount a loop device: ${String(stderr).trim()}`)
}

/** Each disk is named by its mount point. */
export class LoopDisks implements Disposable {
  /** Ends when its input closes. It is detached, so that Ctrl-C does not take the disks away from the test. */
  readonly #holder = spawn('unshare', ['--mount', 'sh', '-c', 'echo && exec cat'], { detached: true })
  readonly #started = once(this.#holder.stdout, 'data')
  readonly #root = `/proc/${this.#holder.pid}/root`
  readonly #images = mkdtempSync(join(tmpdir(), 'pinset-loop-'))

  /** Runs peers and commands in the namespace. Their arguments may be results of `outside`. */
  readonly host: Host = {
    initArguments: ['--listen', '/ip4/127.0.0.1/tcp/0', '--api', '127.0.0.1:0'],
    spawn: (command, args, options) => spawn('nsenter', this.#enter(command, args), options),
    fetch,
  }

  /** The path under which this process sees a file of the namespace. */
  outside(path: string): string {
    return join(this.#root, path)
  }

  /** Mounts a new, empty disk. */
  async create(path: string): Promise<void> {
    mkdirSync(path, { recursive: true })
    await this.run('sh', '-c', FORMAT, this.#image(path))
    await this.mount(path)
  }

  async mount(path: string): Promise<void> {
    await this.run('mount', '-o', 'loop,errors=remount-ro', this.#image(path), path)
  }

  /** No process may have open files on the disk. */
  async unmount(path: string): Promise<void> {
    await this.run('umount', path)
  }

  /** Writes the caches, as the system does every 30 seconds. */
  async flush(...paths: readonly string[]): Promise<void> {
    await this.run('sync', '--file-system', ...paths)
  }

  /** The disks lose what was not synced. Reads and writes fail with EIO until the next mount. */
  async shutDown(...paths: readonly string[]): Promise<void> {
    await this.run('perl', '-e', SHUTDOWN, ...paths)
  }

  /** The device fails, but the file system does not know it yet. Only reads from its cache succeed. */
  async breakDevice(path: string): Promise<void> {
    await this.run('sh', '-c', 'truncate -s 0 "$0" && losetup -c "$(findmnt -no SOURCE "$1")"', this.#image(path), path)
  }

  /** Runs a command in the namespace. */
  async run(command: string, ...args: readonly string[]): Promise<void> {
    await this.#started
    await promisify(execFile)('nsenter', this.#enter(command, args))
  }

  [Symbol.dispose](): void {
    this.#holder.kill()
    rmSync(this.#images, { recursive: true })
  }

  #image(path: string): string {
    return join(this.#images, path.replaceAll('/', '-'))
  }

  #enter(command: string, args: readonly string[]): string[] {
    return ['--mount', '--target', String(this.#holder.pid), command, ...args.map((arg) => arg.replace(this.#root, ''))]
  }
}
