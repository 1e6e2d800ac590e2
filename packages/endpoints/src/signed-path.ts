/**
 * Paths that work without a token: `/signed/SIGNATURE/NAME`. The signature is a part of the path, so relative links in
 * a web site keep it.
 *
 * The signature is the encrypted `SignedUrl`, so it shows neither the pin nor the folders above the shared one. Its key
 * is the SHA-256 hash of a token. So the web page can make signed URLs without a request, every peer can read them, and
 * they end with the token. AES-SIV (RFC 5297) needs no nonce.
 */
import { aessiv } from '@noble/ciphers/aes.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { type SignedUrl, TOKEN_ID_BYTES } from '@pinset/interface'
import { attempt } from '@pinset/model'
import { base64url } from 'multiformats/bases/base64'

/**
 * Returns the path `/signed/SIGNATURE/NAME`. It does not check that the pin exists.
 *
 * @param key - a token, or its SHA-256 hash.
 * @param name - what the recipient sees. Only its part after the last slash is used.
 */
export function signedPath(key: string | Uint8Array, signedUrl: SignedUrl, name: string): string {
  const { requestId, path, expireAtMs, epoch = 0 } = signedUrl
  const tokenHash = typeof key === 'string' ? sha256(utf8ToBytes(key)) : key
  const title = name.split('/').findLast((part) => !/^\.{0,2}$/u.test(part)) ?? 'shared'

  const text = `${Math.ceil(expireAtMs).toString(36)}/${epoch.toString(36)}/${requestId}/${path}`
  const encrypted = createCipher(tokenHash, title).encrypt(utf8ToBytes(text))
  // The id of the token tells a peer which user to check.
  const signature = base64url.baseEncode(concatBytes(tokenHash.subarray(0, TOKEN_ID_BYTES), encrypted))
  return `/signed/${signature}/${encodeURIComponent(title)}`
}

/** Returns what a signature allows, even if it has expired. Undefined: it is not from this token, or for this name. */
export function decryptSignedUrl(tokenHash: Uint8Array, signature: Uint8Array, name: string): SignedUrl | undefined {
  const bytes = attempt(() => createCipher(tokenHash, name).decrypt(signature.subarray(TOKEN_ID_BYTES)))
  if (bytes === undefined) return undefined

  const [expiry = '', epoch = '', requestId = '', ...names] = new TextDecoder().decode(bytes).split('/')
  return {
    requestId,
    path: names.join('/'),
    expireAtMs: Number.parseInt(expiry, 36) || 0,
    epoch: Number.parseInt(epoch, 36) || 0,
  }
}

/** The first bytes of the hash are public, so the key is derived from it. */
function createCipher(tokenHash: Uint8Array, name: string): ReturnType<typeof aessiv> {
  return aessiv(sha256(concatBytes(utf8ToBytes('pinset link'), tokenHash)), utf8ToBytes(name))
}
