/** Measures the memory of peers and their IPFS nodes after a garbage collection. */
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

import { ipfsNodeOf, type SpawnedPeer, until } from '../../support/processes/spawned-cluster.ts'

const PROBE = new URL('./memory-probe.mjs', import.meta.url).href

/** Create it before the first peer. It can measure each process that starts later. */
export class MemoryProbe implements Disposable {
  readonly #directory = mkdtempSync(join(tmpdir(), 'pinset-memory-'))

  constructor() {
    process.env['MEMORY_DIRECTORY'] = this.#directory
    process.env['NODE_OPTIONS'] = `--expose-gc --import=${PROBE}`
  }

  [Symbol.dispose](): void {
    delete process.env['NODE_OPTIONS']
    rmSync(this.#directory, { recursive: true, force: true })
  }

  /** One line for each peer. Peers that were started again begin with little memory. */
  async figures(peers: readonly SpawnedPeer[]): Promise<string> {
    const lines: string[] = []
    for (const peer of peers) {
      const minutes = (Date.now() - statSync(join(peer.directory, 'run.json')).mtimeMs) / 60_000
      const [own, ipfs] = [await this.#measure(peer.runFile.pid), await this.#measure(ipfsNodeOf(peer))]
      lines.push(`\n  ${peer.name}, running for ${minutes.toFixed(1)} min: peer ${own}; IPFS node ${ipfs}`)
    }
    return lines.join('')
  }

  async #measure(pid: number): Promise<string> {
    const file = join(this.#directory, String(pid))
    rmSync(file, { force: true })
    process.kill(pid, 'SIGUSR2')
    await until(`process ${pid} reports its memory`, async () => existsSync(file))
    const { rss, used } = JSON.parse(readFileSync(file, 'utf8')) as { readonly rss: number; readonly used: number }
    return `${mebibytes(used)} MiB used, ${mebibytes(rss)} MiB resident`
  }
}

const mebibytes = (bytes: number): string => (bytes / 2 ** 20).toFixed(0)
