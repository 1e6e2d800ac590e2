/**
 * Paths that work without a token: `/signed/SIGNATURE/ipfs/CID`. Whoever has such a link can read this CID until the link expires.
 *
 * The signature is a part of the path, so relative links in a web site keep it. Its key is the SHA-256 hash of a token. So every client that has a token
 * can make links, every peer can check them, and they end with the token.
 */
import { hmac } from '@noble/hashes/hmac.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { type SignedLink, TOKEN_ID_BYTES } from '@pinset/interface'
import { base64url } from 'multiformats/bases/base64'
import type { CID } from 'multiformats/cid'

/** Half of an HMAC-SHA256, the shortest length that RFC 2104 allows. It keeps links short. */
const CODE_BYTES = 16
const SIGNATURE = /^(\d{1,12})-([\w-]{34})$/u

/**
 * @param expireAtMs - rounded up to a whole second.
 * @param path - the link opens only this file or folder below the CID. The signature then ends with a dot and the number of names in the path.
 */
export function signedPath(token: string, cid: CID, expireAtMs: number, path = ''): string {
  const seconds = Math.ceil(expireAtMs / 1000)
  const names = path.split('/').filter((name) => name !== '')
  const link = { cid, path: names.join('/'), expireAtMs: seconds * 1000 }
  const code = signatureCode(sha256(new TextEncoder().encode(token)), link)
  const depth = names.length === 0 ? '' : `.${names.length}`
  return `/signed/${seconds}-${code}${depth}/ipfs/${[cid.toString(), ...names.map(encodeURIComponent)].join('/')}`
}

/** @param tokenHash - the SHA-256 hash of the token of the user who signs. */
export function signatureCode(tokenHash: Uint8Array, { cid, path, expireAtMs }: Omit<SignedLink, 'code'>): string {
  const text = `pinset link ${expireAtMs} ${cid.toString()}${path ? `/${path}` : ''}`
  const code = hmac(sha256, tokenHash, new TextEncoder().encode(text)).subarray(0, CODE_BYTES)
  // The id of the token tells a peer which user to check.
  return base64url.baseEncode(Uint8Array.of(...tokenHash.subarray(0, TOKEN_ID_BYTES), ...code))
}

/** Reads the part `SIGNATURE`. Null: it is not complete. */
export function parseSignature(text: string): Omit<SignedLink, 'cid'> | null {
  const [, seconds, code] = SIGNATURE.exec(text) ?? []
  return seconds === undefined || code === undefined ? null : { expireAtMs: Number(seconds) * 1000, code }
}
