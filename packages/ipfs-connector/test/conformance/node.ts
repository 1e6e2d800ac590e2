/** What the conformance suite needs from a kind of IPFS node. Everything else goes through the connector. */
import type { IpfsConnector, PinMode } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { afterAll, beforeAll } from 'vitest'

export interface NodeKind {
  readonly name: string
  /** Starts an empty node that is connected to nobody. */
  start(): Promise<NodeUnderTest>
  /** Other people can make pins on the node. */
  readonly isShared: boolean
  /** The node keeps a damaged copy when its pins are restored, and collects no garbage before that. */
  readonly guardsLostPins: boolean
  /** The connector has to find damage in a read, and reports it with `onDamage`. */
  readonly callsOnDamage: boolean
  /** The error of a read of a damaged block that no other node has. */
  readonly damageError: RegExp
}

export interface ConnectorInit {
  readonly clusterId?: () => string
  readonly stallMs?: number
  readonly abandonedMs?: number
  readonly onDamage?: (pin: CID) => void
}

export interface NodeUnderTest {
  readonly connector: IpfsConnector
  /** One more connector. It stops with the node. */
  connect(init: ConnectorInit): Promise<IpfsConnector>
  /** Pins a CID as another user of the node. Only with `isShared`. */
  pinAsUser(cid: CID, mode: PinMode): Promise<void>
  /** Flips one bit of these bytes on the disk. */
  damage(bytes: Uint8Array): void
  restart(): Promise<void>
  /** Restarts the node without its database of pins. The blocks stay. */
  losePins(): Promise<void>
  close(): Promise<void>
}

/** Starts nodes for the tests of one `describe`. Call `onStart` to get them. */
export function useNodes(kind: NodeKind, count: number, onStart: (...nodes: NodeUnderTest[]) => unknown): void {
  const nodes: NodeUnderTest[] = []
  beforeAll(async () => {
    await Promise.all(Array.from({ length: count }, async () => nodes.push(await kind.start())))
    await onStart(...nodes)
  })
  afterAll(() => Promise.all(nodes.map((node) => node.close())))
}
