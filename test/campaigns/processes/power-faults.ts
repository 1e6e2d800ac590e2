/** Three peers on disks that can lose their power, and syncs that fail. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { watch } from 'node:fs'
import { join } from 'node:path'

import { canMountLoopDisks, LoopDisks } from '../../support/processes/loop-disks.ts'
import { SpawnedCluster, SpawnedPeer } from '../../support/processes/spawned-cluster.ts'
import { checkAbility, hasTools } from '../../support/tools.ts'
import { PEERS } from './power-plan.ts'
import { addSomeLostSectors, readWriteAheadLogs } from './reordered-sectors.ts'

const INJECT = ['-e', 'trace=fdatasync', '-e', 'inject=fdatasync:error=EIO:when=1']

/** Prints the reason if this computer cannot run the campaign. */
export function canCutPower(): boolean {
  if (!canMountLoopDisks('power cuts') || !hasTools('strace')) return false
  const { status, stderr } = spawnSync('strace', [...INJECT, 'true'], { encoding: 'utf8' })
  return checkAbility('power cuts', status === 0, `this computer cannot trace a process: ${stderr.trim()}`)
}

export class PowerCluster extends SpawnedCluster {
  readonly #disks = new LoopDisks()
  /** True at every second cut. */
  #reordersSectors = false
  /** How often a machine has lost its power. */
  cuts = 0

  async form(): Promise<void> {
    for (let n = 1; n <= PEERS; n += 1) await this.#disks.create(this.directoryOf(`peer-${n}`))
    const invitation = ['--join', (await (await this.add()).must('invite')).trim()]
    await Promise.all(Array.from({ length: PEERS - 1 }, () => this.add(invitation)))
    await this.allVoters(PEERS)
  }

  /**
   * Cuts the power of these machines at the same time. Afterwards their disks are mounted again, and their peers are
   * off.
   */
  async cut(peers: readonly SpawnedPeer[]): Promise<void> {
    const paths = peers.map(({ name }) => this.directoryOf(name))
    if (paths.length === 0) return
    // `kill` stops the processes before it returns. So they never see an error of the disk, as in a real power cut.
    const kills = peers.map((peer) => peer.kill())
    this.#reordersSectors = !this.#reordersSectors
    const cached = this.#reordersSectors ? peers.flatMap(readWriteAheadLogs) : []
    await Promise.all([...kills, this.#disks.shutDown(...paths)])
    for (const path of paths) await this.#disks.unmount(path).then(() => this.#disks.mount(path))
    cached.forEach(addSomeLostSectors)
    this.cuts += peers.length
  }

  async flush(): Promise<void> {
    await this.#disks.flush(...this.peers.map(({ name }) => this.directoryOf(name)))
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    using _ = this.#disks
    await super[Symbol.asyncDispose]()
  }

  protected override createPeer(name: string): SpawnedPeer {
    return new SpawnedPeer(name, this.#disks.outside(join(this.directoryOf(name), 'data')), this.#disks.host)
  }
}

/** Resolves at this number of changes to the packs and the index of a peer, or at the end of `work`. */
export async function afterChanges(peer: SpawnedPeer, count: number, work: Promise<unknown>): Promise<void> {
  const reached = Promise.withResolvers<void>()
  const watcher = watch(join(peer.directory, 'ipfs', 'blocks'), () => {
    count -= 1
    if (count === 0) reached.resolve()
  })
  await Promise.race([reached.promise, work]).finally(() => watcher.close())
}

/** Lets the next `fdatasync` of a process fail with EIO. */
export class FailingSync implements AsyncDisposable {
  readonly #strace
  readonly #ended: Promise<unknown>
  #output = ''

  constructor(pid: number) {
    this.#strace = spawn('strace', ['--follow-forks', '--attach', String(pid), ...INJECT])
    this.#ended = once(this.#strace, 'close')
    this.#strace.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.#output += text
      // strace counts the calls of each thread, so further syncs would fail too.
      if (this.hasFailed) this.#strace.kill()
    })
  }

  get isAttached(): boolean {
    return this.#output.includes('attached')
  }

  get hasFailed(): boolean {
    return this.#output.includes('INJECTED')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#strace.kill()
    await this.#ended
  }
}
