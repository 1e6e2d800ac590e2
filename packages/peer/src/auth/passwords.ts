/**
 * Passwords for basic authentication.
 *
 * The token of a user with a password is the scrypt hash of that password. The state has the salt and the SHA-256 hash
 * of the token. So every peer can turn the password into the same token, and each guess of an attacker who has the
 * state costs one scrypt.
 */
import { Shares } from '@pinset/api'
import { OverloadedError } from '@pinset/interface'
import { hash, randomBytes, scrypt, timingSafeEqual } from 'node:crypto'

import { createToken, hashOf, TOKEN_BYTES } from './tokens.ts'
import type { StoredUser } from './user-table.ts'

/** One of the settings in OWASP's Password Storage Cheat Sheet: 16 MiB, about 0.2 s. Stored hashes depend on it. */
const SCRYPT = { N: 2 ** 14, r: 8, p: 5 }
const SALT_BYTES = 16
const MAX_PENDING = 16

/** Chooses a salt, and returns it with the token for this password. */
export async function hashNewPassword(password: string): Promise<{ token: string; passwordSalt: Uint8Array }> {
  const passwordSalt = new Uint8Array(randomBytes(SALT_BYTES))
  return { token: await deriveToken(password, passwordSalt), passwordSalt }
}

/** Runs one scrypt at a time, and caches the right password of each user. */
export class PasswordChecker {
  /**
   * The pending checks and the successful check of each user, by a salted fast hash of the password. They go away with
   * the user.
   */
  readonly #checks = new WeakMap<StoredUser, Map<string, Promise<string | null>>>()
  #queue: Promise<unknown> = Promise.resolve()
  readonly #pending = new Shares(MAX_PENDING)

  /**
   * @returns the token, or null if the user has another password or none.
   * @throws {OverloadedError} when too many checks wait.
   */
  async check(user: StoredUser, password: string, address: string): Promise<string | null> {
    const { passwordSalt, tokenHash } = user
    if (passwordSalt === null) return null

    const checks = this.#checks.get(user) ?? new Map<string, Promise<string | null>>()
    this.#checks.set(user, checks)
    const key = hash('sha256', Buffer.concat([passwordSalt, Buffer.from(password)]))
    const known = checks.get(key)
    if (known !== undefined) return await known

    if (!this.#pending.allows([address])) {
      throw new OverloadedError('too many passwords wait for their check; repeat the request later, or use a token')
    }

    const check = this.#queue.then(async () => {
      const token = await deriveToken(password, passwordSalt)
      return timingSafeEqual(hashOf(token), tokenHash) ? token : null
    })
    const settled = check.catch(() => null)
    checks.set(key, check)
    this.#pending.take([address])
    this.#queue = settled

    if ((await settled) === null) checks.delete(key)
    this.#pending.release([address])
    return await check
  }
}

function deriveToken(password: string, salt: Uint8Array): Promise<string> {
  return new Promise((resolve, reject) =>
    scrypt(password, salt, TOKEN_BYTES, SCRYPT, (error, bytes) =>
      error ? reject(error) : resolve(createToken(bytes)),
    ),
  )
}
