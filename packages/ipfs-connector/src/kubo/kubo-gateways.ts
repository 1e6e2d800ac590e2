/** Brings verified blocks from the gateways of a pin into a Kubo, which cannot be told to use a gateway. */
import { type Block, carSection, DagFrontier, RAW } from '@pinset/dag'
import { type PinToFetch, NotArrivedError, SourceError } from '@pinset/interface'
import { type GatewayAddress, type GatewayClient, parseGateway } from '@pinset/sources'
import type { CID } from 'multiformats/cid'

import type { KuboCopiesComponents } from './kubo-copies.ts'
import type { KuboPinOptions } from './kubo-pins.ts'
import { importToKubo } from './kubo-uploads.ts'

const READ_MS = 2_000
const SHARD_LIST_MS = 5_000

/** The gateways that may be asked for a pin. */
export function findGateways({
  origins = [],
  visibility,
}: Pick<PinToFetch, 'origins' | 'visibility'>): GatewayAddress[] {
  return visibility === 'private' ? [] : origins.flatMap((origin) => parseGateway(origin) ?? [])
}

/** Gets one block from Kubo, its neighbours or the gateways of a pin. Undefined if it has not come in two seconds. */
export async function readAnywhere(
  { blocks }: KuboCopiesComponents,
  gateways: GatewayClient,
  pin: Pick<PinToFetch, 'cid' | 'origins' | 'visibility'>,
  outer: AbortSignal,
): Promise<Uint8Array | undefined> {
  const stored = await blocks.read(pin.cid, outer)
  if (typeof stored !== 'string') return stored

  const ended = new AbortController()
  const timer = setTimeout(() => ended.abort(), READ_MS)
  const signal = AbortSignal.any([outer, ended.signal])
  const block = await Promise.any([
    blocks.read(pin.cid, signal, { offline: false }),
    ...findGateways(pin).map((gateway) => gateways.block(gateway, pin.cid, signal)),
  ]).catch(() => undefined)
  clearTimeout(timer)
  ended.abort()
  return typeof block === 'string' ? undefined : block
}

/**
 * Asks one gateway after another. The caller pins the blocks.
 *
 * @returns why the gateways have failed; empty after a success.
 * @throws {NotArrivedError} when the list of a shard does not come within `stallMs`.
 */
export async function importFromGateways(
  components: KuboCopiesComponents,
  gateways: GatewayClient,
  pin: PinToFetch,
  { onProgress, signal }: Pick<KuboPinOptions, 'onProgress'> & { readonly signal: AbortSignal },
): Promise<readonly string[]> {
  const { blocks } = components
  const isDag = pin.mode === 'recursive' && pin.cid.code !== RAW
  let progress = { blocks: 0, bytes: 0 }

  /** Kubo keeps the blocks that have come before a failure. */
  const store = async (source: AsyncIterable<Block>): Promise<string | undefined> => {
    let failure: string | undefined
    async function* sections(): AsyncGenerator<Uint8Array> {
      try {
        for await (const block of source) {
          progress = { blocks: progress.blocks + 1, bytes: progress.bytes + block.bytes.length }
          onProgress?.(progress)
          yield* carSection(block)
        }
      } catch (err) {
        if (!(err instanceof SourceError)) throw err
        failure = err.message
      }
    }
    await importToKubo(components, { sections: sections(), roots: () => [], isComplete: false, signal })
    return failure
  }

  async function* missingBlocks(gateway: GatewayAddress): AsyncGenerator<Block> {
    const frontier = new DagFrontier(pin.cid)
    const parents = new WeakMap<CID, CID>()
    // A gateway in front of a Kubo serves an inner block only if it has recently sent the parent.
    const getBlock = (cid: CID): Promise<Uint8Array> =>
      gateways.block(gateway, cid, signal).catch(async (err: unknown) => {
        if (!parents.has(cid) || pin.shardOf !== undefined) throw err
        const above: CID[] = []
        for (let parent = parents.get(cid); parent !== undefined; parent = parents.get(parent)) above.push(parent)
        for (const parent of above.toReversed()) await gateways.block(gateway, parent, signal)
        return await gateways.block(gateway, cid, signal)
      })

    for (const cid of frontier) {
      const stored = await blocks.read(cid, signal)
      const bytes = typeof stored === 'string' ? await getBlock(cid) : stored
      if (bytes !== stored) yield { cid, bytes }

      const links = isDag ? await blocks.links(cid, bytes, signal) : []
      for (const link of links) parents.set(link, cid)
      frontier.add(links)
    }
  }

  const failures: string[] = []
  for (const gateway of findGateways(pin)) {
    if (pin.shardOf !== undefined && !(await fetchShardList(components, pin, signal))) {
      return ['Kubo cannot read the list of the shard']
    }

    // A CAR response cannot resume, and some gateways send none.
    const isNew = isDag && (await blocks.read(pin.cid, signal)) === 'missing'
    if (isNew && (await store(gateways.dag(gateway, pin.cid, signal))) === undefined) return []

    const failure = await store(missingBlocks(gateway))
    if (failure === undefined) return []
    failures.push(failure)
  }
  return failures
}

/**
 * Only members have the list of a shard, so no gateway is asked. Without the list, the caller cannot ask for the other
 * blocks. So this function tries again until `stallMs` is over.
 *
 * @returns false if the list is damaged, or Kubo refuses it.
 */
async function fetchShardList(
  { blocks, stallMs }: KuboCopiesComponents,
  { cid }: PinToFetch,
  signal: AbortSignal,
): Promise<boolean> {
  for (let leftMs = stallMs; leftMs > 0; leftMs -= SHARD_LIST_MS) {
    const list = await blocks.fetch(cid, Math.min(leftMs, SHARD_LIST_MS), signal)
    if (list !== undefined) return typeof list !== 'string'
  }

  throw new NotArrivedError(`No member has sent the list of the shard ${cid.toString()} within ${stallMs / 1000} s.`)
}
