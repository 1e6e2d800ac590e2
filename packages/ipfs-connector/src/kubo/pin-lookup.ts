/** Reads the pins of a Kubo, whoever has made them. */
import { type AbortOptions, messageOf, type PinMode } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'

import { PARALLEL_CALLS } from './kubo-blocks.ts'
import { IS_NOT_PINNED, IS_REFUSED } from './kubo-error-texts.ts'
import type { RpcClient } from './rpc-client.ts'

export interface LookUpOptions extends AbortOptions {
  /**
   * Also find the pins of refused CIDs, in the list of all pins. Otherwise they count as missing, because nobody can
   * read them.
   */
  readonly findsRefused?: boolean
}

interface Lookup {
  readonly arg: string
  name?: string
  /** Kubo does not respond for this CID. It may still have a pin from the time before its denylist. */
  isRefused?: true
}

/** Also with the longest anchors, the URL stays within the 8 kB that nginx accepts by default. */
const CIDS_PER_LOOKUP = 32
const MAX_MISSES_IN_ROW = 2

/** The name of the pin that each CID has in this mode. Empty: the pin has no name. Undefined: there is no pin. */
export async function findPinNames(
  rpc: RpcClient,
  mode: PinMode,
  cids: readonly CID[],
  options: LookUpOptions,
): Promise<readonly (string | undefined)[]> {
  const responses = cids.map((cid): Lookup => ({ arg: cid.toString() }))
  const parts = Array.from({ length: Math.ceil(cids.length / CIDS_PER_LOOKUP) }, (_, part) =>
    responses.slice(part * CIDS_PER_LOOKUP, (part + 1) * CIDS_PER_LOOKUP),
  )
  await Promise.all(parts.map((part) => lookUpPart(rpc, mode, part, options)))

  const refused = responses.filter(({ isRefused }) => isRefused && options.findsRefused)
  if (refused.length > 0) {
    for await (const { Cid, Name = '' } of listPins(rpc, mode, options)) {
      for (const response of refused.filter(({ arg }) => arg === Cid)) response.name = Name
    }
  }
  return responses.map(({ name }) => name)
}

/** @param arg - without CIDs, Kubo lists all pins of this type. */
export function listPins(
  rpc: RpcClient,
  type: PinMode,
  { signal }: AbortOptions,
  arg: string[] = [],
): AsyncIterable<{ readonly Cid: string; readonly Name?: string }> {
  return rpc.values('pin/ls', { query: { arg, type, names: true, stream: true }, signal })
}

/**
 * The node lists the pins in the order of the request. At the first CID that is not pinned, it stops with an error.
 */
async function lookUpPart(
  rpc: RpcClient,
  mode: PinMode,
  responses: readonly Lookup[],
  options: AbortOptions,
): Promise<void> {
  let open = responses
  let missesInRow = 0
  while (open.length > 0 && missesInRow < MAX_MISSES_IN_ROW) {
    const args = open.map(({ arg }) => arg)
    let count = 0
    try {
      for await (const { Name = '' } of listPins(rpc, mode, options, args)) {
        const response = open[count]
        if (response !== undefined) response.name = Name
        count += 1
      }
      // A proxy may have dropped the error after some pins. Then the next request begins with the CID that has caused
      // it.
      if (count === 0) throw rpc.incomplete('pin/ls')
    } catch (err) {
      // A CID on a denylist fails the request before its first pin.
      const isRefused = IS_REFUSED.test(messageOf(err))
      if (isRefused && args.length > 1) {
        for (const each of open) await lookUpPart(rpc, mode, [each], options)
        return
      }
      if (isRefused) (open[0] as Lookup).isRefused = true
      else if (!IS_NOT_PINNED.test(messageOf(err))) throw err
      missesInRow = count === 0 ? missesInRow + 1 : 1
      count += 1
    }
    open = open.slice(count)
  }

  // These are probably new pins. Each needs its own call, so they need not wait for each other.
  await pLimit(PARALLEL_CALLS).map(open, (each) => lookUpPart(rpc, mode, [each], options))
}
