/** Sums the sizes of pins. The sums by owner and by peer come from counters in the pinset. */
import type { USAGE } from '@pinset/endpoints'
import {
  ALL_PEERS,
  type Cluster,
  type IndexedRequest,
  type IpfsStorage,
  type Pin,
  type PinRecord,
  type PinsetView,
  UNNAMED,
  type Usage,
} from '@pinset/interface'
import { cidText, inBatches, isAllocatedTo, ownedBy } from '@pinset/model'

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
          yield storage ? { ...line, ...describeDisk(storage) } : line
        }
      }
    }
    return { kind: 'lines', items: sums(), heartbeat: true }
  },
}

/**
 * The index of names has the versions of a name together. The requests without a name are the rest of their owner's
 * counters.
 */
async function* byName(view: PinsetView, { signal }: Caller): AsyncGenerator<Usage> {
  const unnamed = new Map<string, Sum>()
  for await (const { owner, pins, bytes, metadataBytes = 0, sharedBytes = 0, unknownSizes } of view.usages({
    signal,
  })) {
    unnamed.set(owner, { pins, bytes: bytes - metadataBytes + sharedBytes, unknownSizes })
  }

  let line: (Sum & { readonly name: string; readonly owner: string }) | undefined
  const counted = new Set<string>()
  for await (const page of inBatches(view.requests({ by: 'name' }, { signal }), PAGE_REQUESTS)) {
    const records = await view.find(page.map(({ cid }) => cid))
    for (const [at, request] of page.entries()) {
      const { name, owner, cid } = request
      subtractNamed(unnamed.get(owner) ?? emptySum(), request, records[at])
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

  for (const [owner, sum] of unnamed) {
    if (sum.pins > 0) yield { name: UNNAMED, owner, ...sum }
  }
}

/** The counters have the size of each CID once. This size stays if the owner also has a request without a name. */
function subtractNamed(sum: Sum, { owner, name, createdMs }: IndexedRequest, record: PinRecord | undefined): void {
  sum.pins -= 1

  const first = record?.requests.find((request) => request.owner === owner)
  const own = first?.name === name && first.createdMs === createdMs ? ownedBy(record, owner) : undefined
  if (own === undefined || own.requests.some((request) => request.name === UNNAMED)) return

  if (own.pin.bytes === undefined) sum.unknownSizes -= 1
  else sum.bytes = Math.max(0, sum.bytes - own.pin.bytes)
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
      const { allocated, everywhere, bytes, unknownSizes } = view.assignedTo(peerId)
      return { peerId, name, pins: allocated + everywhere, bytes, unknownSizes }
    })
  }

  const lines = members.map(({ peerId, name }) => ({ peerId, name, ...emptySum() }))
  for (const sum of await view.allocations(caller.onlyOwner)) {
    for (const line of lines.filter(({ peerId }) => isAllocatedTo(sum, peerId))) {
      line.pins += sum.pins
      line.bytes += sum.bytes
      line.unknownSizes += sum.unknownSizes
    }
  }

  // The sums above have each sharded pin on all peers.
  const { signal } = caller
  for await (const { pin } of view.pins({ select: { by: 'sharded' }, signal })) {
    if (pin.bytes === undefined || pin.replicationFactorMax === ALL_PEERS) continue

    const { shards } = await cluster.status(pin.cid, { local: true, signal })
    for (const line of lines) {
      const holder = shards?.holders.find(({ peerId }) => peerId === line.peerId)
      if (holder === undefined) line.pins -= 1
      line.bytes += (holder?.bytes ?? 0) - pin.bytes
    }
  }
  return lines
}

function describeDisk({ usedBytes, freeBytes, reclaimableBytes }: IpfsStorage): Partial<Usage> {
  return { diskBytes: usedBytes, freeBytes, ...(reclaimableBytes !== undefined && { reclaimableBytes }) }
}

function emptySum(): Sum {
  return { pins: 0, bytes: 0, unknownSizes: 0 }
}

function addSize(sum: Sum, { bytes }: Pick<Pin, 'bytes'>): void {
  if (bytes === undefined) sum.unknownSizes += 1
  else sum.bytes += bytes
}
