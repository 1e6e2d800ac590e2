/** Sums the sizes of pins. The sums by owner and by peer come from counters in the pinset. */
import type { USAGE } from '@pinset/endpoints'
import type { Cluster, IndexedRequest, OwnerUsage, Pin, PinsetView, Usage } from '@pinset/interface'
import { cidText, isAllocatedTo } from '@pinset/model'

import type { Call, Handlers } from '../endpoint.ts'
import { readOptions } from './pins.ts'

type Caller = Pick<Call, 'onlyOwner' | 'signal'>

interface Sum {
  pins: number
  bytes: number
  unknownSizes: number
}

const PAGE_REQUESTS = 256

export const USAGE_HANDLERS: Handlers<typeof USAGE> = {
  usage(call, { cluster }) {
    const { by = 'name' } = call.query
    const lines = async function* (): AsyncGenerator<Usage> {
      // A peer that does not respond must not keep a view open.
      const disks = by === 'peer' && call.onlyOwner === undefined ? await disksOf(cluster, call) : undefined
      await using view = await cluster.state(readOptions(call))
      if (by === 'name') yield* byName(view, call)
      else if (by === 'owner') yield* byOwner(view, call)
      else for (const line of await byPeer(view, cluster, call)) yield { ...line, ...disks?.get(line.peerId ?? '') }
    }
    return { kind: 'lines', items: lines(), heartbeat: true }
  },
}

/** The index of names has the versions of a name together. Only the requests without a name need the whole pinset. */
async function* byName(view: PinsetView, caller: Caller): AsyncGenerator<Usage> {
  const { onlyOwner, signal } = caller
  let line: (Sum & { readonly name: string; readonly owner: string }) | undefined
  const counted = new Set<string>()
  const named = view.requests({ by: 'name', ...(onlyOwner !== undefined && { owner: onlyOwner }) }, { signal })
  for await (const page of pagesOf(named)) {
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
  for await (const { pin, requests } of view.pins(rangeOf(caller))) {
    const mine = requests.filter(({ name, owner }) => name === '' && owner === (onlyOwner ?? owner))
    for (const [owner, { length }] of Map.groupBy(mine, (request) => request.owner)) {
      const sum = unnamed.get(owner) ?? emptySum()
      unnamed.set(owner, sum)
      sum.pins += length
      addSize(sum, pin)
    }
  }
  for (const [owner, sum] of unnamed) yield { name: '', owner, ...sum }
}

async function* byOwner(view: PinsetView, { onlyOwner }: Caller): AsyncGenerator<Usage> {
  const usages: AsyncIterable<OwnerUsage> | OwnerUsage[] =
    onlyOwner === undefined ? view.usages() : [await view.usage(onlyOwner)]
  for await (const { owner, pins, bytes, unknownSizes, maxBytes } of usages)
    yield { owner, pins, bytes, unknownSizes, ...(maxBytes !== null && { maxBytes }) }
}

async function byPeer(view: PinsetView, cluster: Cluster, caller: Caller): Promise<readonly Usage[]> {
  const { members } = cluster.clusterStatus()
  if (caller.onlyOwner === undefined)
    return members.map(({ peerId, name }) => {
      const { allocated, everywhere, bytes, unknownSizes } = view.held(peerId)
      return { peerId, name, pins: allocated + everywhere, bytes, unknownSizes }
    })
  const lines = members.map(({ peerId, name }) => ({ peerId, name, ...emptySum() }))
  for await (const { pin } of view.pins(rangeOf(caller))) {
    for (const line of lines.filter(({ peerId }) => isAllocatedTo(pin, peerId))) {
      line.pins += 1
      addSize(line, pin)
    }
  }
  return lines
}

async function disksOf(
  cluster: Cluster,
  { signal }: Caller,
): Promise<ReadonlyMap<string, Pick<Usage, 'diskBytes' | 'freeBytes'>>> {
  const disks = new Map<string, Pick<Usage, 'diskBytes' | 'freeBytes'>>()
  for await (const { id, storage } of cluster.peers({ signal }))
    if (storage !== null) disks.set(id, { diskBytes: storage.usedBytes, freeBytes: storage.freeBytes })
  return disks
}

function rangeOf({ onlyOwner, signal }: Caller): Parameters<PinsetView['pins']>[0] {
  return { signal, ...(onlyOwner !== undefined && { select: { by: 'owner', owner: onlyOwner } }) }
}

async function* pagesOf(requests: AsyncIterable<IndexedRequest>): AsyncGenerator<readonly IndexedRequest[]> {
  const page: IndexedRequest[] = []
  for await (const request of requests) if (page.push(request) === PAGE_REQUESTS) yield page.splice(0)
  yield page
}

function emptySum(): Sum {
  return { pins: 0, bytes: 0, unknownSizes: 0 }
}

function addSize(sum: Sum, { bytes }: Pick<Pin, 'bytes'>): void {
  if (bytes === undefined) sum.unknownSizes += 1
  else sum.bytes += bytes
}
