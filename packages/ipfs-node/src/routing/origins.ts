/**
 * Connects to the nodes and gateways that a user has named. A dial is shared by all its callers, and goes on when they
 * stop waiting.
 */
import type { Libp2p } from '@libp2p/interface'
import { toError } from '@pinset/interface'
import { parseGateway } from '@pinset/sources'
import pLimit from 'p-limit'

import type { Bitswap } from '../bitswap/bitswap.ts'
import { NodeError } from '../errors.ts'
import { parsePeerAddress } from './peering.ts'

/** libp2p runs 100 dials at a time. The rest is for members. */
const MAX_RUNNING_DIALS = 64
const MAX_DIALS = 1024
const DIAL_TIMEOUT_MS = 15_000

export interface OriginsComponents {
  readonly libp2p: Libp2p
  readonly bitswap: Pick<Bitswap, 'addPeer' | 'gateways'>
}

export class Origins {
  readonly #components: OriginsComponents
  readonly #limit = pLimit(MAX_RUNNING_DIALS)
  readonly #dials = new Map<string, Promise<string>>()

  constructor(components: OriginsComponents) {
    this.#components = components
  }

  /**
   * Resolves when Bitswap can use this origin.
   *
   * @param address - the multiaddr of a gateway, or one that ends with the id of a node.
   * @returns the name by which Bitswap knows the node or the gateway.
   * @throws {NodeError} when the address is wrong, the node cannot be reached, or too many dials run.
   * @throws {SourceError} when the gateway cannot be used.
   */
  async connect(address: string): Promise<string> {
    let dial = this.#dials.get(address)
    if (dial === undefined) {
      if (this.#dials.size >= MAX_DIALS) throw new NodeError(`${MAX_DIALS} origins are being dialled; try again later`)
      dial = this.#limit(() => this.#dial(address)).finally(() => this.#dials.delete(address))
      this.#dials.set(address, dial)
    }
    return await dial
  }

  async #dial(text: string): Promise<string> {
    const { libp2p, bitswap } = this.#components
    // The probe has its own time limit.
    if (parseGateway(text) !== undefined) return await bitswap.gateways.connect(text)

    const { id, address } = parsePeerAddress(text)
    const signal = AbortSignal.timeout(DIAL_TIMEOUT_MS)
    try {
      await libp2p.dial(address, { signal })
      bitswap.addPeer(id)
      return id.toString()
    } catch (cause) {
      throw new NodeError(`cannot connect to ${text}: ${toError(cause).message}`, { cause })
    }
  }
}
