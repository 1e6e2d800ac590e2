/**
 * Pure functions on the types of `@pinset/interface`. They also run in browsers.
 *
 * @module `@pinset/model`
 */
export * from './availability/absence.ts'
export * from './progress.ts'
export * from './add-source.ts'
export * from './amounts.ts'
export * from './attempt.ts'
export * from './copies.ts'
export * from './duration.ts'
export * from './availability/departures.ts'
export * from './availability/hold.ts'
export * from './lines.ts'
export * from './connections.ts'
export * from './members.ts'
export * from './node/advice.ts'
export * from './node/batches.ts'
export * from './parsers/cid.ts'
export * from './parsers/content-address.ts'
export * from './parsers/third-party-record.ts'
export * from './parsers/chunker.ts'
export * from './parsers/path-bytes.ts'
export * from './parsers/key.ts'
export * from './parsers/limits.ts'
export {
  encodeMultibase,
  findMultibase,
  MAX_ENCODED_BYTES,
  multihashText,
  parseMultihash,
} from './parsers/multibase.ts'
export * from './versions/names.ts'
export * from './pin.ts'
export * from './pin-request.ts'
export * from './upload-part.ts'
export * from './versions/websites.ts'
export * from './versions/versions.ts'
export * from './collections/lists.ts'
export * from './collections/streams.ts'
export * from './retries/backoff.ts'
export * from './retries/conflict.ts'
export * from './versions/name-settings.ts'
export * from './pool/space.ts'
export * from './pool/shards.ts'
export { removalText } from './removal-text.ts'
