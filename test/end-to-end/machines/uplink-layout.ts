/** `nas` is behind a home router, and leads. `server` and `office` share a fast line. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'

import { type SpawnedPeer, until } from '../../support/processes/spawned-cluster.ts'
import { Layout } from './layout.ts'
import { useCubic } from './slow-line.ts'

const LONG_WAIT = { timeoutMs: 900_000 }

export class UplinkLayout extends Layout {
  readonly router = this.addRouter()
  readonly server = this.addMachine('server')
  readonly office = this.addMachine('office')
  readonly nas = this.addMachine('nas', { behind: this.router })

  override async form(): Promise<void> {
    useCubic(this.namespaceOf(this.nas), this.router)
    await super.form()
    await this.lead(this.nas)
    // Each pair of IPFS nodes is connected after this.
    for (const peer of [this.server, this.nas]) await this.copied(await this.addFile(peer))
  }

  /** Adds a file or folder in the home directory of `nas`. No other peer gets it yet. */
  async store(path: string): Promise<string> {
    const onlyHere = ['--rmin', '1', '--rmax', '1', '--allocations', this.nas.runFile.peerId]
    return (await this.nas.must('add', '-Q', ...onlyHere, path)).trim()
  }

  /** Writes a file, and adds it like `store`. */
  async storeBytes(bytes: Uint8Array): Promise<string> {
    writeFileSync(join(this.directoryOf(this.nas.name), 'file'), bytes)
    return await this.store('file')
  }

  /** Resolves when these peers have copies. */
  async copy(cids: readonly string[], peers: readonly SpawnedPeer[] = [this.server, this.office]): Promise<void> {
    const holders = [this.nas, ...peers].map(({ runFile }) => runFile.peerId)
    const query = `replication=${holders.length}&user-allocations=${holders.join()}`
    const pin = (cid: string): Promise<boolean> =>
      until('the pin is written', async () => (await this.nas.fetch(`/pins/${cid}?${query}`, { method: 'POST' })).ok)
    await Promise.all(cids.map(pin))
    for (const cid of cids) {
      for (const peer of peers) {
        const isPinned = async (): Promise<boolean> =>
          (await (await peer.fetch(`/pins/${cid}?local=true`)).text()).includes('"status":"pinned"')
        await until(`${peer.name} has ${cid}`, isPinned, LONG_WAIT)
      }
    }
  }

  /** The highest term that a peer knows. It grows with each election. */
  async term(): Promise<number> {
    return Math.max(...(await Promise.all(this.peers.map(async (peer) => (await peer.cluster()).term))))
  }
}
