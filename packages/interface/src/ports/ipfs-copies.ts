/** What an IPFS node really stores of its pins. */
import type { CID } from 'multiformats/cid'

import type { AbortOptions } from '../options.ts'
import type { Pin } from '../pins/pin.ts'
import type { CompleteCopy } from '../status.ts'

/** The fields of a pin that an IPFS node needs. */
export type WantedPin = Pick<Pin, 'cid' | 'mode' | 'name'>

/**
 * The content of one pin on the node.
 *
 * - `complete`: the node has the pin, and no damage is known. `checkedMs` is 0 if the blocks of a Kubo were not checked yet.
 * - `damaged`: the node has the pin, but a block is missing or does not match its hash.
 * - `missing`: the node does not have the pin.
 */
export type IpfsCopy = ({ readonly state: 'complete' } & CompleteCopy) | { readonly state: 'damaged' | 'missing' }

/** The health of the blocks of a node. */
export interface IpfsStoreHealth {
  /** Changes whenever the node may have lost pins or blocks, for example after a restart. */
  readonly instance: string
  /** Pins with known damage, at most `MAX_DAMAGED_LISTED`. */
  readonly damagedPins: readonly CID[]
  /** Blocks that this instance has found damaged or missing. Includes repaired blocks. */
  readonly damagedBlocks: number
}

/** The limit for the CIDs in a list of damaged pins or blocks. */
export const MAX_DAMAGED_LISTED = 1000

/** The options of `IpfsCopies.verify`. */
export interface VerifyOptions extends AbortOptions {
  /** Skip blocks that were checked after this time, in Unix milliseconds. So an interrupted check resumes. */
  readonly sinceMs: number
  /** @default no limit */
  readonly maxBytesPerSecond?: number | undefined
  /** How long to search other nodes for a damaged block. */
  readonly repairTimeoutMs: number
}

/** What a check of stored blocks has found. */
export interface IpfsVerification {
  /** Blocks that were read. */
  readonly blocks: number
  /** Damaged or missing blocks that came again from other nodes. */
  readonly repaired: number
  /** Damaged or missing blocks that no other node has sent, at most `MAX_DAMAGED_LISTED`. */
  readonly lost: readonly CID[]
}

/** The part of an `IpfsConnector` that knows whether content is there. Methods with a list take a few hundred items, and keep their order. */
export interface IpfsCopies {
  /** Cheap enough for every health check. @throws {IpfsError} when the folder of the blocks is gone, or its disk does not work. */
  storeHealth(options?: AbortOptions): Promise<IpfsStoreHealth>
  /** What is known about these pins. Reads at most the first block of each. */
  copies(pins: readonly WantedPin[], options?: AbortOptions): Promise<readonly IpfsCopy[]>
  /**
   * The size of stored content in bytes. Each block counts once, as in `ipfs dag stat`. Fetches nothing. A Kubo reads all blocks for this.
   *
   * @returns undefined for content that is not complete on the node.
   */
  sizes(pins: readonly Omit<WantedPin, 'name'>[], options?: AbortOptions): Promise<readonly (number | undefined)[]>
  /** Reads and hashes the blocks of a pin, follows their links, and fetches damaged and missing blocks from other nodes. May take hours. */
  verify(pin: WantedPin, options: VerifyOptions): Promise<IpfsVerification & { readonly copy: IpfsCopy }>
  /** Pins the content that is known to be complete, in one call. Undefined: use `pin` for this CID. Kubo has no such call. */
  pinPresent(pins: readonly WantedPin[], options?: AbortOptions): Promise<readonly (CompleteCopy | undefined)[]>
  /** Does the same as `unpin`, in one call. @returns false if the node has no such call. Then nothing has changed. */
  unpinMany(cids: readonly CID[], options?: AbortOptions): Promise<boolean>
  /**
   * Pins stored content again after the node has lost its pins, and fetches nothing. The built-in node also keeps the
   * sound blocks of an incomplete copy with `wasComplete`.
   */
  restorePins(pins: readonly (WantedPin & { readonly wasComplete: boolean })[], options?: AbortOptions): Promise<void>
  /** Lets the built-in node collect garbage. @throws {IpfsError} when the node has restarted since it had this `instance`. */
  reconciled(instance: string, options?: AbortOptions): Promise<void>
}
