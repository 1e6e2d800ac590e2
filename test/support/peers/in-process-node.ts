import type { IpfsNode, NodeComponents } from '../../../packages/ipfs-node/src/node.ts'
import { serve } from '../../../packages/ipfs-node/src/serve.ts'
import type { NodeSettings } from '../../../packages/ipfs-node/src/settings.ts'
import type { BuiltInNode } from '../../../packages/peer/src/start-ipfs.ts'

/** The real IPFS node without its child process. The peer calls it through the same socket. */
export class InProcessNode implements BuiltInNode {
  /** `start` throws instead, so that the test fails. */
  readonly startError = undefined
  readonly #components: NodeComponents
  readonly #settings: NodeSettings
  readonly #isReadOnly: () => boolean
  #starting: Promise<IpfsNode> | undefined
  #running: IpfsNode | undefined

  constructor(components: NodeComponents, settings: NodeSettings, isReadOnly = (): boolean => false) {
    this.#isReadOnly = isReadOnly
    this.#components = components
    this.#settings = settings
  }

  get running(): IpfsNode | undefined {
    return this.#running
  }

  get isListening(): boolean {
    return this.#running !== undefined
  }

  async start(): Promise<void> {
    this.#starting = serve(this.#components, this.#settings)
    this.#running = await this.#starting

    const { disk, diskCheck } = this.#running.store
    disk.write = this.#failIfReadOnly(disk.write.bind(disk))
    diskCheck.testWrite = this.#failIfReadOnly(diskCheck.testWrite.bind(diskCheck))
  }

  async stop(): Promise<void> {
    const node = await this.#starting
    this.#running = undefined
    await node?.close()
  }

  #failIfReadOnly<Args extends unknown[]>(write: (...args: Args) => Promise<void>): typeof write {
    return async (...args) => {
      if (this.#isReadOnly()) throw Object.assign(new Error('EROFS: read-only file system, write'), { code: 'EROFS' })
      await write(...args)
    }
  }
}
