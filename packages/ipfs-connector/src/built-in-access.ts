/** Tells the built-in node who may get which content. Kubo has no such commands. */
import type { AbortOptions, IpfsAccess, Provenance } from '@pinset/interface'
import { cidText } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { Readable } from 'node:stream'

import type { RpcClient } from './rpc-client.ts'

export function builtInAccess(
  rpc: RpcClient,
  isSupported: IpfsAccess['isSupported'],
  idleTimeoutMs: number,
): IpfsAccess {
  /** Undefined for a Kubo. */
  const send = async <Value>(
    command: string,
    items: readonly unknown[],
    { signal }: AbortOptions = {},
    query: Readonly<Record<string, boolean>> = {},
  ): Promise<readonly Value[] | undefined> => {
    if (!(await isSupported({ signal }))) return undefined
    const body = { contentType: 'application/json', bytes: Readable.from(Buffer.from(JSON.stringify(items))) }
    return await rpc.value(command, { query, body, idleTimeoutMs, signal })
  }
  return {
    isSupported,
    async setMembers(nodeIds, options) {
      await send('pinset/members', nodeIds, options)
    },
    async setRoots(roots, part, options) {
      const items = roots.map(({ cid, state, mode }) => ({
        Cid: cidText(cid),
        State: state,
        Recursive: mode === 'recursive',
      }))
      await send('pinset/roots', items, options, { first: part === 'first', listing: part !== 'changes' })
    },
    provenance: async (cids, options) =>
      (await send<Provenance>('pinset/provenance', cids.map(cidText), options)) ?? cids.map(() => 'unknown'),
    publicPins: async (cid, options) =>
      ((await send<string[]>('pinset/public-pins', [cidText(cid)], options))?.[0] ?? []).map((text) => CID.parse(text)),
    undecided: async (options) =>
      ((await send<string>('pinset/undecided', [], options)) ?? []).map((text) => CID.parse(text)),
  }
}
