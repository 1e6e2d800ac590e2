/** Completes and checks the options of an import, like `ipfs add`. */
import { type HashName, InvalidRequestError, type ProfileName, type UnixfsOptions } from '@pinset/interface'
import { type Chunker, parseChunker } from '@pinset/model'

/** All settings that affect a CID. Equal settings give equal CIDs. */
export interface Settings {
  readonly cidVersion: 0 | 1
  readonly hash: HashName
  readonly rawLeaves: boolean
  readonly chunker: Chunker
  readonly layout: 'balanced' | 'trickle'
  readonly maxFileLinks: number
  /** 0: no limit. */
  readonly maxDirectoryLinks: number
  readonly maxHamtFanout: number
  /** What counts as the size of a directory: the names and CIDs of its `links`, or its whole `block`. */
  readonly directorySize: 'links' | 'block'
  readonly preserveMtime: boolean
  readonly preserveMode: boolean
  readonly separateAttributes: boolean
}

/** Source: https://specs.ipfs.tech/ipips/ipip-0499/. */
const PROFILES = {
  'unixfs-v0-2015': {
    cidVersion: 0,
    rawLeaves: false,
    chunker: 'size-262144',
    maxFileLinks: 174,
    directorySize: 'links',
  },
  'unixfs-v1-2025': {
    cidVersion: 1,
    rawLeaves: true,
    chunker: 'size-1048576',
    maxFileLinks: 1024,
    directorySize: 'block',
  },
} as const satisfies Record<ProfileName, unknown>

const MAX_FILE_LINKS = 65_536
const FANOUTS = [8, 16, 32, 64, 128, 256, 512, 1024]

/**
 * Fills in the defaults.
 *
 * @throws {InvalidRequestError} when an option is out of range, or excludes another option.
 */
export function resolveOptions(options: UnixfsOptions): Settings {
  const profile = PROFILES[options.profile ?? 'unixfs-v0-2015']
  const { hash = 'sha2-256', layout = 'balanced', preserveMtime = false, preserveMode = false } = options
  const { maxFileLinks = profile.maxFileLinks, maxDirectoryLinks = 0, maxHamtFanout = 256 } = options
  const { cidVersion = hash === 'sha2-256' ? profile.cidVersion : 1 } = options
  const hasAttributes = preserveMtime || preserveMode
  const prefersRawLeaves = options.profile === undefined ? cidVersion === 1 : profile.rawLeaves
  const { rawLeaves = prefersRawLeaves && !hasAttributes } = options

  if (hash !== 'sha2-256' && cidVersion === 0) {
    throw new InvalidRequestError(`CIDs of version 0 have the hash function sha2-256; use cid-version=1 for ${hash}`)
  }
  if (rawLeaves && hasAttributes) {
    throw new InvalidRequestError(
      'raw leaves have no place for dates and permissions; leave out raw-leaves, or preserve-mtime and preserve-mode',
    )
  }
  if (!Number.isInteger(maxFileLinks) || maxFileLinks < 2 || maxFileLinks > MAX_FILE_LINKS) {
    throw new InvalidRequestError(`max-file-links must be a whole number from 2 to ${MAX_FILE_LINKS}`)
  }
  if (!Number.isInteger(maxDirectoryLinks) || maxDirectoryLinks < 0) {
    throw new InvalidRequestError('max-directory-links must be a whole number, or 0 for no limit')
  }
  if (!FANOUTS.includes(maxHamtFanout)) {
    throw new InvalidRequestError(`max-hamt-fanout must be one of ${FANOUTS.join(', ')}`)
  }

  const chunker = parseChunker(options.chunker ?? profile.chunker)
  const limits = { maxFileLinks, maxDirectoryLinks, maxHamtFanout, directorySize: profile.directorySize }
  const attributes = { preserveMtime, preserveMode, separateAttributes: options.separateAttributes ?? false }
  return { cidVersion, hash, rawLeaves, chunker, layout, ...limits, ...attributes }
}
