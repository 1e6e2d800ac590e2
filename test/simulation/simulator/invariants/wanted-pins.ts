/**
 * A CID is pinned exactly while a request wants it, with the strongest of their options.
 *
 * This file states the rule again, and shares no code with the peers.
 */
import type { OwnerUsage, PeerId, Pin, PinRecord, StoredRequest } from '@pinset/interface'
import { allocationsOf, toPlacement } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { Violation } from './violation.ts'

/** What the log says about one CID. */
export interface Wanted {
  /** In the order of their last writes. Empty: the CID is not pinned. */
  readonly requests: readonly StoredRequest[]
  /** For the requests that do not want all peers. */
  readonly peers: readonly PeerId[]
  readonly bytes: number | undefined
  /** 0 without requests. */
  readonly modifiedIndex: number
}

export const NOT_WANTED: Wanted = { requests: [], peers: [], bytes: undefined, modifiedIndex: 0 }

export function isRecursive(requests: readonly StoredRequest[]): boolean {
  return requests.some(({ mode }) => mode === 'recursive')
}

/** Null: nobody wants the CID. */
export function strongest({ requests, peers, bytes }: Wanted): Pin | null {
  const last = requests.at(-1)
  if (last === undefined) return null
  const highest = (of: (request: StoredRequest) => number): number => Math.max(...requests.map(of))
  const isEverywhere = requests.some(({ replicationFactorMax }) => replicationFactorMax === -1)
  const lastFirst = requests.toReversed()
  return {
    cid: last.cid,
    name: lastFirst.find(({ name }) => name !== '')?.name ?? '',
    metadata: lastFirst.find(({ metadata }) => Object.keys(metadata).length > 0)?.metadata ?? {},
    pinUpdate: last.pinUpdate,
    mode: isRecursive(requests) ? 'recursive' : 'direct',
    replicationFactorMin: isEverywhere ? -1 : highest(({ replicationFactorMin }) => replicationFactorMin),
    replicationFactorMax: isEverywhere ? -1 : highest(({ replicationFactorMax }) => replicationFactorMax),
    userAllocations: [...new Set(lastFirst.flatMap(({ userAllocations }) => userAllocations))],
    origins: [...new Set(lastFirst.flatMap(({ origins }) => origins))],
    expireAtMs: requests.some(({ expireAtMs }) => expireAtMs === null) ? null : highest((each) => each.expireAtMs ?? 0),
    // No simulated peer reports foreign content.
    visibility: (['public', 'private'] as const).find((each) => requests.some(({ visibility }) => visibility === each)),
    timestampMs: highest(({ createdMs }) => createdMs),
    placement: toPlacement({ allocations: isEverywhere ? [] : peers }),
    bytes,
  }
}

/** Counts the requests of an owner, and each of their CIDs once. */
export function recount(
  all: Iterable<Wanted>,
  owner: string,
): Pick<OwnerUsage, 'pins' | 'bytes' | 'unknownSizes' | 'metadataBytes'> {
  const usage = { pins: 0, bytes: 0, unknownSizes: 0 }
  let metadataBytes = 0
  for (const { requests, bytes } of all) {
    const own = requests.filter((request) => request.owner === owner)
    usage.pins += own.length
    for (const request of own) metadataBytes += countChargedBytes(request)
    // The size of all blocks is not that of a direct request.
    if (own.length > 0 && bytes !== undefined && isRecursive(own) === isRecursive(requests)) usage.bytes += bytes
    else if (own.length > 0) usage.unknownSizes += 1
  }
  return metadataBytes === 0 ? usage : { ...usage, bytes: usage.bytes + metadataBytes, metadataBytes }
}

/** The first 500 bytes of metadata and origins are free. */
function countChargedBytes({ metadata, origins }: StoredRequest): number {
  return Math.max(0, Buffer.byteLength([...Object.entries(metadata).flat(), ...origins].join('')) - 500)
}

/**
 * @param found - what a peer has.
 * @throws {Violation}
 */
export function checkWanted(who: string, cid: CID, wanted: Wanted, found: PinRecord | undefined): void {
  const compare = (rule: string, has: string, must: string): void => {
    if (has !== must) throw new Violation(rule, `${who} has ${has} for ${cid.toString()}; the log gives ${must}`)
  }
  const { requests = [], modifiedIndex = 0, pin = null } = found ?? {}
  const count = ({ length }: readonly StoredRequest[]): string => `${length} requests`
  const times = (all: readonly StoredRequest[]): string => all.map(({ createdMs }) => createdMs).join()
  compare('exactly once', `the index ${modifiedIndex}`, `the index ${wanted.modifiedIndex}`)
  compare('wanted pins', count(requests), count(wanted.requests))
  compare('creation times', times(requests), times(wanted.requests))
  compare('wanted pins', requests.map(requestText).join(), wanted.requests.map(requestText).join())
  compare('strongest options', pinText(pin), pinText(strongest(wanted)))
}

/** Equal for equal requests. */
export function requestText(request: StoredRequest): string {
  const { owner, createdMs, version, isPartial, successor } = request
  return JSON.stringify([owner, createdMs, version, isPartial, successor, ...optionsOf(request)])
}

function pinText(pin: Pin | null): string {
  return JSON.stringify(pin && [pin.timestampMs, allocationsOf(pin), pin.bytes, ...optionsOf(pin)])
}

function optionsOf(of: Pin | StoredRequest): readonly unknown[] {
  const factors = [of.replicationFactorMin, of.replicationFactorMax]
  const places = [of.userAllocations, of.origins, of.pinUpdate?.toString()]
  return [
    of.name,
    of.mode,
    ...factors,
    of.expireAtMs,
    of.visibility,
    Object.entries(of.metadata).map(String).sort(),
    ...places,
  ]
}
