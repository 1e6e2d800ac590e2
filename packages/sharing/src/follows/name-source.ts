/** Reads the records and the blocks of a followed IPNS key or DNSLink domain. */
import { type DagReader, type ResolvedName, type ResolveOptions, SourceError } from '@pinset/interface'
import { parseContentAddress } from '@pinset/model'
import { GatewayClient, parseGateway } from '@pinset/sources'
import type { CID } from 'multiformats/cid'
import { setTimeout as sleep } from 'node:timers/promises'
import { raceSignal } from 'race-signal'

import type { PeerParts } from '../feature.ts'
import type { StoredFollow } from './follow-table.ts'
import type { Poll } from './poll.ts'

/** A large list needs many requests, so a single failed request must not end the poll. */
const RETRY_PAUSES_MS = [200, 2_000]
const BLOCK_MS = 60_000
/** The time for the IPFS node, after all gateways have failed. */
const FALLBACK_MS = 5_000

type Addresses = Pick<StoredFollow, 'source' | 'origins'>

/** Returns the source in the form that people may see. The query of a URL may contain a secret. */
export function withoutQuery(source: string): string {
  return source.startsWith('/') ? source : source.replace(/[?#].*/su, '')
}

/** Returns the gateway in the URL of the source, if it has one, and then the other origins. */
export function listGateways({ source, origins }: Addresses): string[] {
  return [parseContentAddress(source)?.gateway ?? [], origins].flat()
}

/** Returns the path to which the followed name points now, and its verified records. */
export function resolveSource(
  { ipfs }: Pick<PeerParts, 'ipfs'>,
  follow: Addresses,
  options: ResolveOptions,
): Promise<ResolvedName> {
  const { path = '' } = parseContentAddress(withoutQuery(follow.source)) ?? {}
  return ipfs.resolveName(path, { ...options, origins: listGateways(follow), allowsPrivate: true })
}

/** Reads each block from the gateways of the follow, or else from the IPFS node. */
export async function openBlocks(poll: Poll, root: CID): Promise<DagReader> {
  const { peer, follow, signal } = poll
  const node = await peer.cluster.content.open(root, { signal })
  const gateways = listGateways(follow).flatMap((origin) => parseGateway(origin) ?? [])
  if (gateways.length === 0) return node

  const client = new GatewayClient()
  async function getBlock(cid: CID): Promise<Uint8Array> {
    let failure: unknown

    for (const pauseMs of [0, ...RETRY_PAUSES_MS]) {
      if (pauseMs > 0) await sleep(pauseMs, undefined, { signal: AbortSignal.any([signal]) })
      for (const gateway of gateways.slice()) {
        const limit = new AbortController()
        using _ = setTimeout(() => limit.abort(new SourceError(`${gateway.url} is too slow`)), BLOCK_MS)
        try {
          const bytes = await client.block(gateway, cid, AbortSignal.any([signal, limit.signal]))
          poll.fromGateways.add(bytes)
          return bytes
        } catch (error) {
          failure = error
          // The next blocks try this gateway last.
          gateways.push(...gateways.splice(gateways.indexOf(gateway), 1))
        }
      }
    }

    return await raceSignal(node.getBlock(cid), AbortSignal.timeout(FALLBACK_MS)).catch(() => {
      throw failure
    })
  }

  return { getBlock, [Symbol.dispose]: () => node[Symbol.dispose]() }
}
