/** The copies on the built-in node. Its index knows which DAGs are complete, and its `pinset/*` commands take batches. */
import type {
  AbortOptions,
  CompleteCopy,
  IpfsCopies,
  IpfsCopy,
  IpfsPinOptions,
  IpfsStoreHealth,
  VerifyOptions,
  WantedPin,
} from '@pinset/interface'
import { cidText } from '@pinset/model'
import { CID } from 'multiformats/cid'

import {
  type CopyJson,
  copyFromJson,
  type FetchingNode,
  jsonBody,
  type KuboPins,
  type StoredJson,
} from './kubo-pins.ts'
import type { RpcClient } from './rpc-client.ts'

export class BuiltInCopies implements IpfsCopies {
  readonly #rpc: RpcClient
  readonly #pins: KuboPins
  readonly #node: FetchingNode
  readonly #idleTimeoutMs: number

  constructor(
    { rpc, pins, node }: { readonly rpc: RpcClient; readonly pins: KuboPins; readonly node: FetchingNode },
    responseTimeoutMs: number,
  ) {
    this.#node = node
    this.#rpc = rpc
    this.#pins = pins
    this.#idleTimeoutMs = responseTimeoutMs
  }

  /** See `IpfsConnector.pin`. */
  async pin(cid: CID, options: IpfsPinOptions): Promise<CompleteCopy> {
    const name = this.#pins.ownName(options.name ?? '')
    await this.#pins.removed([cid], options)
    const copy = await this.#pins.fetch('pinset/fetch', cid, { ...options, name }, this.#node)
    if (copy === undefined) throw this.#rpc.incomplete('pinset/fetch')
    return copy
  }

  async storeHealth({ signal }: AbortOptions = {}): Promise<IpfsStoreHealth> {
    const { Instance, DamagedPins, DamagedBlocks } = await this.#rpc.value<{
      readonly Instance: string
      readonly DamagedPins: readonly string[]
      readonly DamagedBlocks: number
    }>('pinset/status', { idleTimeoutMs: this.#idleTimeoutMs, signal })
    return { instance: Instance, damagedPins: DamagedPins.map((text) => CID.parse(text)), damagedBlocks: DamagedBlocks }
  }

  async copies(pins: readonly WantedPin[], options: AbortOptions = {}): Promise<readonly IpfsCopy[]> {
    const cids = pins.map(({ cid }) => cidText(cid))
    const stored = await this.#pins.batch<StoredJson>('pinset/copies', cids, options)
    return stored.map(({ Pin, Copy }, at) =>
      Pin === null || (!Pin.Recursive && pins[at]?.mode === 'recursive') ? { state: 'missing' } : stateOf(Copy),
    )
  }

  async sizes(...[pins, options]: Parameters<IpfsCopies['sizes']>): ReturnType<IpfsCopies['sizes']> {
    const body = jsonBody(pins.map(({ cid, mode }) => ({ Cid: cidText(cid), Recursive: mode === 'recursive' })))
    const call = { body, idleTimeoutMs: this.#idleTimeoutMs, signal: options?.signal }
    for await (const { Sizes } of this.#rpc.values<{ readonly Sizes?: (number | null)[] }>('pinset/sizes', call))
      if (Sizes !== undefined) return Sizes.map((bytes) => bytes ?? undefined)
    throw this.#rpc.incomplete('pinset/sizes')
  }

  async verify(pin: WantedPin, options: VerifyOptions): ReturnType<IpfsCopies['verify']> {
    const { sinceMs, maxBytesPerSecond = 0, repairTimeoutMs, signal } = options
    const [before] = await this.copies([pin], options)
    if (before?.state === 'missing') return { blocks: 0, repaired: 0, lost: [], copy: before }
    const recursive = pin.mode === 'recursive'
    const lines = this.#rpc.values<{
      readonly Blocks: number
      readonly Repaired: number
      readonly Lost?: readonly string[]
      readonly Copy: CopyJson
    }>('pinset/verify', {
      query: {
        arg: pin.cid.toString(),
        recursive,
        since: Math.floor(sinceMs),
        rate: maxBytesPerSecond,
        'heal-timeout': `${repairTimeoutMs}ms`,
      },
      idleTimeoutMs: this.#idleTimeoutMs,
      signal,
    })
    const startMs = Date.now()
    for await (const { Blocks: blocks, Repaired: repaired, Lost, Copy } of lines) {
      if (Lost === undefined) continue
      // The index has the time of a check only for whole DAGs.
      const copy = stateOf(recursive || Copy === null ? Copy : { ...Copy, CheckedMs: startMs })
      return { blocks, repaired, lost: Lost.map((text) => CID.parse(text)), copy }
    }
    throw this.#rpc.incomplete('pinset/verify')
  }

  async pinPresent(
    pins: readonly (WantedPin & { readonly wasComplete?: boolean })[],
    options: AbortOptions = {},
  ): Promise<readonly (CompleteCopy | undefined)[]> {
    const items = pins.map(({ cid, mode, name, wasComplete }) => ({
      Cid: cidText(cid),
      Recursive: mode === 'recursive',
      Name: this.#pins.ownName(name),
      WasComplete: wasComplete,
    }))
    await this.#pins.removed(
      pins.map(({ cid }) => cid),
      options,
    )
    return (await this.#pins.batch<CopyJson>('pinset/pin', items, options)).map(copyFromJson)
  }

  async unpinMany(cids: readonly CID[], options: AbortOptions = {}): Promise<boolean> {
    await this.#pins.unpinMany(cids, options)
    return true
  }

  async restorePins(...[pins, options]: Parameters<IpfsCopies['restorePins']>): Promise<void> {
    await this.pinPresent(pins, options)
  }

  async reconciled(instance: string, { signal }: AbortOptions = {}): Promise<void> {
    await this.#rpc.value('pinset/reconciled', { query: { arg: instance }, idleTimeoutMs: this.#idleTimeoutMs, signal })
  }
}

function stateOf(json: CopyJson): IpfsCopy {
  const copy = copyFromJson(json)
  return copy === undefined ? { state: 'damaged' } : { state: 'complete', ...copy }
}
