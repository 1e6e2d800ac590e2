/** The form of tokens. With their prefix, programs that look for published secrets can find them. */
import { PAGE_TOKEN_PREFIX } from '@pinset/interface'
import { hash, randomBytes } from 'node:crypto'

export const TOKEN_BYTES = 32
export const TOKEN = /^pinset_[0-9a-f]{64}$/u

export function createToken(bytes: Buffer = randomBytes(TOKEN_BYTES)): string {
  return `pinset_${bytes.toString('hex')}`
}

export function createPageToken(): string {
  return `${PAGE_TOKEN_PREFIX}${randomBytes(TOKEN_BYTES).toString('hex')}`
}

/** SHA-256. */
export function hashOf(token: string): Uint8Array {
  return new Uint8Array(hash('sha256', token, 'buffer'))
}
