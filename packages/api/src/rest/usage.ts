/** Sums the sizes of pins. The sums by owner and by peer come from counters in the pinset. */
import type { USAGE } from '@pinset/endpoints'
import type { Cluster, Pin, PinsetView, Usage } from '@pinset/interface'
import { cidText, inBatches, isAllocatedTo } from '@pinset/model'

import type { Call, Handlers } from '../endpoint.ts'
import { readOptions } from './views.ts'

type Caller = Pick<Call, 'onlyOwner' | 'signal'>

type Sum = Record<'pins' | 'bytes' | 'unknownSizes', number>

const PAGE_REQUESTS = 256

export const USAGE_HANDLERS: Handlers<typeof USAGE> = {
  usage(call) {
    const { cluster, signal } = call
    const { by = 'name' } = call.query
    const sums = async function* (): AsyncGenerator<Usage> {
      // A peer that does not respond must not keep a view open.
      const peers =
        by === 'peer' && call.onlyOwner === undefined ? await Array.fromAsync(cluster.peers({ signal })) : []
      await using view = await cluster.state(readOptions(call))
      if (by === 'name') {
        yield* byName(view, call)
      } else if (by === 'owner') {
        yield* byOwner(view)
      } else {
        for (const line of await byPeer(view, cluster, call)) {
          const storage = peers.find(({ id }) => id === line.peerId)?.storage
          yield storage ? { ...line, diskBytes: storage.usedBytes, freeBytes: storage.freeBytes } : line
        }
      }
    }
    return { kind: 'lines', items: sums(), heartbeat: true }
  },
}

/** The index of names has the versions of a name together. Only the requests without a name need the whole pinset. */
async function* byName(view: PinsetView, { signal }: Caller): AsyncGenerator<Usage> {
  let line: (Sum & { readonly name: string; readonly owner: string }) | undefined
  const counted = new Set<string>()
  for await (const page of inBatches(view.requests({ by: 'name' }, { signal }), PAGE_REQUESTS)) {
    const records = await view.find(page.map(({ cid }) => cid))
    for (const [at, { name, owner, cid }] of page.entries()) {
      if (line?.name !== name || line.owner !== owner) {
        if (line !== undefined) yield line
        line = { name, owner, ...emptySum() }
        counted.clear()
      }
      line.pins += 1
      if (!counted.has(cidText(cid))) addSize(line, records[at]?.pin ?? {})
      counted.add(cidText(cid))
    }
  }
  if (line !== undefined) yield line
  const unnamed = new Map<string, Sum>()
  for await (const { pin, requests } of view.pins({ signal })) {
    const nameless = requests.filter(({ name }) => name === '')
    for (const [owner, { length }] of Map.groupBy(nameless, (request) => request.owner)) {
      const sum = unnamed.get(owner) ?? emptySum()
      unnamed.set(owner, sum)
      sum.pins += length
      addSize(sum, pin)
    }
  }
  for (const [owner, sum] of unnamed) yield { name: '', owner, ...sum }
}

async function* byOwner(view: PinsetView): AsyncGenerator<Usage> {
  for await (const { owner, pins, bytes, unknownSizes, maxBytes } of view.usages()) {
    yield { owner, pins, bytes, unknownSizes, ...(maxBytes !== null && { maxBytes }) }
  }
}

async function byPeer(view: PinsetView, cluster: Cluster, caller: Caller): Promise<readonly Usage[]> {
  const { members } = cluster.clusterStatus()
  if (caller.onlyOwner === undefined) {
    return members.map(({ peerId, name }) => {
      const { allocated, everywhere, bytes, unknownSizes } = view.held(peerId)
      return { peerId, name, pins: allocated + everywhere, bytes, unknownSizes }
    })
  }
  const lines = members.map(({ peerId, name }) => ({ peerId, name, ...emptySum() }))
  for await (const { pin } of view.pins({ signal: caller.signal })) {
    for (const line of lines.filter(({ peerId }) => isAllocatedTo(pin, peerId))) {
      line.pins += 1
      addSize(line, pin)
    }
  }
  return lines
}

function emptySum(): Sum {
  return { pins: 0, bytes: 0, unknownSizes: 0 }
}

function addSize(sum: Sum, { bytes }: Pick<Pin, 'bytes'>): void {
  if (bytes === undefined) sum.unknownSizes += 1
  else sum.bytes += bytes
}
