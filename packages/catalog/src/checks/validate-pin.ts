/** Checks the options of a pin before it is proposed. */
import {
  ADMIN_OWNER,
  ALL_PEERS,
  DEFAULT_FACTOR,
  InvalidRequestError,
  type NameSettings,
  PIN_LIMITS,
  type PinOptions,
  type PinRequest,
  type ReplicationFactors,
  REQUEST_LIMITS,
  USER_LIMITS,
} from '@pinset/interface'
import { attempt, TEXT_LIMITS } from '@pinset/model'
import { originToMultiaddr, parseGateway } from '@pinset/sources'
import { parseAnyMultiaddr } from '@pinset/transport'
import type { CID } from 'multiformats/cid'

import { parseGivenPeerId } from './given-peer-id.ts'

/**
 * Checks a request, and returns it with multiaddrs instead of the URLs in its origins.
 *
 * @param nowMs - an expiry must be later than this time.
 * @throws {InvalidRequestError} when the CID, the owner or an option is invalid. The message names the limit.
 */
export function validatePinRequest<Request extends PinRequest>(request: Request, nowMs?: number): Request {
  checkCid(request.cid)
  checkNotFilecoin(request.cid)
  checkPinOptions(request, nowMs)
  checkText('the owner', request.owner ?? ADMIN_OWNER, USER_LIMITS.maxNameBytes)

  return request.origins.length === 0
    ? request
    : { ...request, origins: [...new Set(request.origins.map(originToMultiaddr))] }
}

/** @throws {InvalidRequestError} when the source or the replication factors of a name are invalid. */
export function checkSettings(settings: NameSettings | undefined): void {
  if (settings === undefined) return
  checkText('the source', settings.source, REQUEST_LIMITS.maxSourceBytes)
  checkReplication({ min: settings.replicationFactorMin, max: settings.replicationFactorMax })
}

/** @throws {InvalidRequestError} when no pin can have this CID. */
export function checkCid({ multihash }: CID): void {
  const { maxDigestBytes } = PIN_LIMITS
  if (multihash.size > maxDigestBytes) {
    refuse(`the hash or the data in the CID is longer than ${maxDigestBytes} bytes; use a CID with sha2-256`)
  }
}

/** The hash functions of Filecoin's pieces, in both versions of their CID, and of its sealed sectors. */
const FILECOIN_HASHES = new Set([0x1011, 0x1012, 0xb401])

function checkNotFilecoin({ multihash }: CID): void {
  if (FILECOIN_HASHES.has(multihash.code)) {
    refuse('this CID names a piece or a sector of Filecoin, which no IPFS node can fetch; use the CID of its payload')
  }
}

/** @throws {InvalidRequestError} when an option is malformed or exceeds its limit, or the expiry has passed. */
export function checkPinOptions(request: PinOptions, nowMs?: number): void {
  checkReplication({ min: request.replicationFactorMin, max: request.replicationFactorMax })
  checkText('the name', request.name, PIN_LIMITS.maxNameBytes)

  const metadata = Object.entries(request.metadata)
  if (metadata.length > PIN_LIMITS.maxMetadataEntries) {
    refuse(`there are more than ${PIN_LIMITS.maxMetadataEntries} metadata entries`)
  }
  for (const [key, value] of metadata) {
    if (key === '') refuse('a metadata key is empty')
    checkText(`the metadata key ${JSON.stringify(key)}`, key, PIN_LIMITS.maxMetadataKeyBytes)
    checkText(`the metadata value of ${JSON.stringify(key)}`, value, PIN_LIMITS.maxMetadataValueBytes)
  }

  if (request.origins.length > PIN_LIMITS.maxOrigins) refuse(`there are more than ${PIN_LIMITS.maxOrigins} origins`)
  for (const origin of request.origins) checkOrigin(origin)

  if (request.userAllocations.length > PIN_LIMITS.maxUserAllocations) {
    refuse(`there are more than ${PIN_LIMITS.maxUserAllocations} allocations`)
  }
  for (const peerId of request.userAllocations) parseGivenPeerId(peerId)

  if (request.expireAtMs !== null) checkExpiry('the pin', request.expireAtMs, nowMs ?? Date.now())
  if (request.pinUpdate !== null) checkCid(request.pinUpdate)
}

/** Whether a pin may have this origin: a multiaddr, or the URL of a gateway without a path or a password. */
export function isOrigin(origin: string): boolean {
  return attempt(() => checkOrigin(origin)) !== undefined
}

function checkOrigin(origin: string): string {
  const { maxAddressCharacters } = TEXT_LIMITS
  if (origin.length > maxAddressCharacters) refuse(`an origin has more than ${maxAddressCharacters} characters`)

  if (parseGateway(origin) !== undefined && !origin.includes('/p2p/')) return origin

  // The other parts of a URL may have a secret.
  const host = URL.parse(origin)?.host
  if (host) {
    refuse(`write the origin at ${host.slice(0, 80)} as https://HOST or http://HOST, without a path or a password`)
  }

  parseAnyMultiaddr(origin)
  return origin
}

/**
 * Checks replication factors. 0 passes: it means the default of the cluster, which only the leader knows for certain.
 *
 * @throws {InvalidRequestError} when a factor is out of range, only one of them is -1, or `min` exceeds `max`.
 */
export function checkReplication({ min, max }: ReplicationFactors): void {
  const most = PIN_LIMITS.maxReplicationFactor
  const wrong = [min, max].find((factor) => !Number.isInteger(factor) || factor < ALL_PEERS || factor > most)
  if (wrong !== undefined) refuse(`the replication factor ${wrong} must be from 1 to ${most}, or -1 for all peers`)

  if (min === DEFAULT_FACTOR || max === DEFAULT_FACTOR) return
  if ((min === ALL_PEERS) !== (max === ALL_PEERS)) {
    refuse(`the replication factors ${min} and ${max} do not fit: for all peers, both must be -1`)
  }
  if (min > max) refuse(`the replication factors do not fit: the smallest (${min}) is more than the largest (${max})`)
}

/** Clients cannot read years with more than four digits. */
const LATEST_EXPIRY_MS = Date.UTC(9999, 11, 31)

/**
 * Checks the time of an expiry, in Unix milliseconds.
 *
 * @param what - the subject of the message, such as `the pin`.
 * @throws {InvalidRequestError} when the time is not after `nowMs`, or is after the year 9999.
 */
export function checkExpiry(what: string, expireAtMs: number, nowMs: number): void {
  if (expireAtMs > LATEST_EXPIRY_MS) {
    refuse(`${what} would expire after the year 9999; to keep it, leave out the expiry`)
  }

  const text = (timeMs: number): string => `${new Date(timeMs).toISOString().slice(0, 19).replace('T', ' ')} UTC`
  if (!(expireAtMs > nowMs)) {
    refuse(`${what} would expire at ${text(expireAtMs)}, which is not in the future: this peer has ${text(nowMs)}`)
  }
}

/**
 * Terminals interpret control characters and line separators, so they would be dangerous for everybody who lists the
 * pinset. Half a surrogate pair is not valid text.
 */
const UNPRINTABLE = /[\p{Cc}\p{Cs}\u2028\u2029]/u

/**
 * Checks a text that other people will see. An empty text passes.
 *
 * @param what - the subject of the message, such as `the name`.
 * @throws {InvalidRequestError} when the text has an unprintable character, or more than `limit` bytes in UTF-8.
 */
export function checkText(what: string, text: string, limit: number): void {
  if (text === '') return

  const unprintable = UNPRINTABLE.exec(text)?.[0]
  if (unprintable !== undefined) {
    const code = unprintable.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')
    refuse(`${what} contains the unprintable character U+${code}`)
  }
  if (Buffer.byteLength(text) > limit) refuse(`${what} is longer than ${limit} bytes`)
}

function refuse(why: string): never {
  throw new InvalidRequestError(why)
}
