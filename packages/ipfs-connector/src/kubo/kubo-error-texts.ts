/** Kubo's API has no error codes. This file has all the texts by which the adapter recognizes its errors. */

/** Kubo does not store the block. */
export const IS_MISSING = /not found locally|could not find/u
/** Captures the CID of a block that Kubo does not store. */
export const MISSING_CID = /could not find (\w+)/u
/** A stored block is damaged. Other errors, such as too many open files, say nothing about the block. */
export const IS_CORRUPT = /different hash|input\/output error|is a directory|bad message|structure needs cleaning/u
/** Kubo will never use this CID, because of its hash or a denylist. */
export const IS_REFUSED = /digest too (?:small|large)|insecure hash function|is blocked and cannot/u
/** A temporary error: it names a file, or Kubo stops. The errors of its decoders have no common words. */
export const IS_TEMPORARY = /\b(?:open|p?read|l?stat) [^/\\\n]*[/\\].*: |context (?:canceled|deadline)|closed$/u
/** Kubo cannot encode its response, because it has divided by zero. */
export const HAS_NAN = /unsupported value: NaN/u
/** `repo/verify` has checked all blocks, and reports the corrupt ones as an error. */
export const IS_VERIFY_COMPLETE = /verify complete/u

/** The response of `pin/rm` for a CID without a pin. */
export const NOTHING_TO_UNPIN = /not pinned/u
/** The response of `pin/ls` for a CID without a pin. */
export const IS_NOT_PINNED = /is not pinned/u
/** The routing has no IPNS record for the name. */
export const HAS_NO_RECORD = /not found/u

/** An uploaded block does not match its hash. */
export const HAS_WRONG_HASH = /mismatch in content integrity/u
export const IS_DISK_FULL = /no space left/u
export const IS_WRITE_ERROR =
  /read-only file system|quota exceeded|input\/output error|permission denied|not permitted/u
/** Kubo only logs why it could not store a fetched block. */
export const IS_FETCH_ERROR = /failed to fetch all nodes/u

/** Captures the quoted name that a directory lacks. */
export const MISSING_LINK = /no link named (".*") under /u
/** A path leads into a block that is no directory. */
export const IS_WRONG_PATH = /LookupBySegment/u
export const IS_DIRECTORY = /is a directory/u
