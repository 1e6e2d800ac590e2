/**
 * The users of the cluster, and the administrator of this machine, whose token is in a file that only its owner can
 * read.
 */
import { checkExpiry, checkText } from '@pinset/catalog'
import type { ExtensionHost } from '@pinset/consensus/internal'
import { decryptSignedUrl } from '@pinset/endpoints'
import {
  type AbortOptions,
  type AddedUser,
  ADMIN_OWNER,
  type Consensus,
  DivergedError,
  InvalidRequestError,
  LOCAL_USER,
  type NewUser,
  NoLeaderError,
  NotFoundError,
  type QuotaChange,
  RefusedError,
  SCOPES,
  TOKEN_ID_BYTES,
  type UnappliedEntries,
  type User,
  USER_LIMITS,
  type Users,
} from '@pinset/interface'
import { cidOfRequestId, countText, isReservedOwner, ownerOfNewUser } from '@pinset/model'
import { ANY_DENY_RULE } from '@pinset/privacy'
import { timingSafeEqual } from 'node:crypto'

import { type DataDirectory, tryReadFile, writeFileAtomic } from '../repo/data-directory.ts'
import { hashNewPassword, PasswordChecker } from './passwords.ts'
import { createPageToken, createToken, hashOf, TOKEN } from './tokens.ts'
import { findByTokenId, type StoredUser, USER_EXTENSION, USERS } from './user-table.ts'

/**
 * Nobody has the token of this user. The secret of the cluster cannot be the key for signed URLs, because invitations
 * contain it.
 */
const URL_SIGNER = { name: 'local-links', scope: 'read', expireAtMs: null } as const

export class ClusterUsers implements Users {
  /**
   * The token in `sign-in.html`. It ends with this object, because an open page keeps sending it to the port of a
   * stopped peer, where another account may listen.
   */
  readonly pageToken = createPageToken()
  readonly #consensus: Consensus & ExtensionHost
  readonly #local: StoredUser
  readonly #page: StoredUser
  readonly #unapplied: UnappliedEntries
  readonly #passwords = new PasswordChecker()
  readonly #removal: { readonly isRemoved: boolean }

  /**
   * @param localToken - the token of the administrator of this machine. It also counts when the cluster has no quorum.
   */
  constructor(
    consensus: Consensus & ExtensionHost,
    localToken: string,
    unapplied: UnappliedEntries,
    removal: { readonly isRemoved: boolean } = { isRemoved: false },
  ) {
    this.#unapplied = unapplied
    this.#removal = removal
    this.#consensus = consensus

    const local = {
      name: LOCAL_USER,
      scope: 'admin',
      owner: ADMIN_OWNER,
      createdMs: Date.now(),
      expireAtMs: null,
    } as const
    this.#local = { ...local, tokenHash: hashOf(localToken), passwordSalt: null }
    this.#page = { ...this.#local, tokenHash: hashOf(this.pageToken) }
  }

  get count(): number {
    const byName = this.#consensus.all(USERS)
    return byName.size - Number(byName.has(URL_SIGNER.name))
  }

  get isLocalOnly(): boolean {
    return this.#removal.isRemoved
  }

  list(): readonly User[] {
    return [...this.#consensus.all(USERS).values()].map(withoutHash).sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  find(name: string): User | undefined {
    const user = this.#consensus.all(USERS).get(name)
    return user && withoutHash(user)
  }

  async add(asked: NewUser, options?: AbortOptions): Promise<AddedUser> {
    checkUser(asked)
    const { name, scope, expireAtMs, visibility, password, maxPins, maxBytes } = asked
    const user: User = { name, scope, owner: ownerOfNewUser(asked), createdMs: Date.now(), expireAtMs, visibility }
    const quota = { maxPins, maxBytes }
    checkQuota(user, quota)

    const expired = this.#expiredNames()
    // Requests that run at the same time may exceed the limit a little.
    if (this.count - expired.length >= USER_LIMITS.maxUsers) {
      throw new RefusedError(
        `the cluster has the maximum of ${countText(USER_LIMITS.maxUsers, 'user')}; remove one with \`pinset users rm\``,
      )
    }

    const { token, passwordSalt } =
      password === undefined ? { token: createToken(), passwordSalt: null } : await hashNewPassword(password)
    const stored = { ...user, tokenHash: hashOf(token), passwordSalt }

    const change = { kind: 'add-user', user: stored, quota, expired } as const
    const { outcome, revision } = await this.#consensus.logChange(USER_EXTENSION, change, options)
    if (outcome.kind === 'done') return { user, token, revision }
    throw new RefusedError(`there is already a user ${JSON.stringify(name)}; remove it first, or choose another name`)
  }

  async remove(name: string, options?: AbortOptions): Promise<{ readonly revision: number }> {
    checkName(name)
    const { outcome, revision } = await this.#consensus.logChange(USER_EXTENSION, { kind: 'rm-user', name }, options)
    if (outcome.kind === 'refused') throw unknownUser(name)
    return { revision }
  }

  async setQuota(name: string, quota: QuotaChange, options?: AbortOptions): ReturnType<Users['setQuota']> {
    // Another peer may have added the user a moment ago.
    await this.#consensus.waitForSync(options)
    const user = name === LOCAL_USER ? this.#local : this.#consensus.all(USERS).get(name)
    if (user === undefined) throw unknownUser(name)
    if (quota.maxPins === undefined && quota.maxBytes === undefined) {
      throw new InvalidRequestError('give a limit in bytes, in pins, or both')
    }
    checkQuota(user, quota)

    const { revision } = await this.#consensus.logQuota(user.owner, quota, options)
    return { user: withoutHash(user), revision }
  }

  async tokenOfPassword(name: string, password: string, address = ''): Promise<string | null> {
    const user = this.#consensus.all(USERS).get(name)
    if (user === undefined || hasExpired(user, Date.now())) return null
    return await this.#passwords.check(user, password, address)
  }

  authenticate(token: string): User | null {
    const given = hashOf(token)
    return this.#find(given, ({ tokenHash }) => timingSafeEqual(tokenHash, given))
  }

  openSignedUrl(signature: Uint8Array, name: string): ReturnType<Users['openSignedUrl']> {
    const { tokenHash } = this.#withTokenId(signature)
    const signedUrl = decryptSignedUrl(tokenHash, signature, name)
    const signer = this.#find(signature, () => signedUrl !== undefined)
    const cid = cidOfRequestId(signedUrl?.requestId ?? '')
    if (signedUrl === undefined || signer === null || cid === null) return null

    if (this.#unapplied.mayChange({ kind: 'pin', cid }) || this.#unapplied.mayChange(ANY_DENY_RULE)) {
      throw new NoLeaderError('this peer is not up to date; try again later')
    }
    return { ...signedUrl, signer }
  }

  async localSigningKey(options?: AbortOptions): Promise<Uint8Array> {
    const findKey = (): Uint8Array | undefined => this.#consensus.all(USERS).get(URL_SIGNER.name)?.tokenHash
    try {
      return findKey() ?? hashOf((await this.add(URL_SIGNER, options)).token)
    } catch (error) {
      // Another request may have added the user at the same time.
      const key = findKey()
      if (key === undefined) throw error
      return key
    }
  }

  #find(tokenId: Uint8Array, isRight: (user: StoredUser) => boolean): User | null {
    const user = this.#withTokenId(tokenId)
    const removal = { kind: 'extension', name: USER_EXTENSION.name, key: user.name } as const
    const mayBeRemoved = user.name !== LOCAL_USER && this.#unapplied.mayChange(removal)
    if (!isRight(user) || hasExpired(user, Date.now()) || mayBeRemoved) return null

    // The other voters may have removed this user, or the content of this signed URL.
    if (user.name !== LOCAL_USER && this.#consensus.isDiverged()) {
      throw new DivergedError('this peer has a different state, so it cannot check tokens and links; use another peer')
    }
    return withoutHash(user)
  }

  /** The only user that this id can belong to. The caller must compare the rest of the hash. */
  #withTokenId(tokenId: Uint8Array): StoredUser {
    const isPage = this.#page.tokenHash.subarray(0, TOKEN_ID_BYTES).every((byte, at) => byte === tokenId[at])
    return isPage ? this.#page : (findByTokenId(this.#consensus, tokenId) ?? this.#local)
  }

  #expiredNames(): readonly string[] {
    const { passedMs } = this.#consensus.time()
    const names: string[] = []
    for (const user of this.#consensus.all(USERS).values()) {
      if (hasExpired(user, passedMs)) names.push(user.name)
      if (names.length === USER_LIMITS.maxExpiredPerChange) break
    }
    return names
  }
}

/** The token of the administrator of this machine. It stays the same after a restart. */
export async function localToken({ token: path }: DataDirectory): Promise<string> {
  const known = (await tryReadFile(path))?.trim() ?? ''
  if (TOKEN.test(known)) return known

  const token = createToken()
  await writeFileAtomic(path, `${token}\n`, 0o600)
  return token
}

function hasExpired({ expireAtMs }: User, nowMs: number): boolean {
  return expireAtMs !== null && expireAtMs <= nowMs
}

function unknownUser(name: string): NotFoundError {
  return new NotFoundError(`there is no user ${JSON.stringify(name)}; \`pinset users ls\` lists the users`)
}

function withoutHash({ name, scope, owner, createdMs, expireAtMs, visibility }: StoredUser): User {
  return { name, scope, owner, createdMs, expireAtMs, visibility }
}

function checkUser({ name, scope, owner = ADMIN_OWNER, password, expireAtMs }: NewUser): void {
  checkName(name)
  if (owner !== ADMIN_OWNER) checkName(owner)

  if (password === '') throw new InvalidRequestError('the password must have at least one character')
  if (password !== undefined && Buffer.byteLength(password) > USER_LIMITS.maxPasswordBytes) {
    throw new InvalidRequestError(`the password must have at most ${USER_LIMITS.maxPasswordBytes} bytes`)
  }

  // Clients shorten the path /users/.. before they send it, so nobody could remove this user.
  if (name === '.' || name === '..') throw new InvalidRequestError('the name of a user must not be "." or ".."')
  if (name === LOCAL_USER) {
    throw new InvalidRequestError(
      `"${LOCAL_USER}" is the name of everybody who can read the data directory of a peer; choose another name`,
    )
  }

  if (!SCOPES.includes(scope)) throw new InvalidRequestError(`the scope must be one of ${SCOPES.join(', ')}`)
  if (expireAtMs !== null) checkExpiry('the token', expireAtMs, Date.now())
}

function checkQuota({ name, owner }: User, { maxPins, maxBytes }: QuotaChange): void {
  const limits = [maxPins, maxBytes].filter((limit) => limit !== undefined)
  if (limits.some((limit) => limit !== null && !(Number.isSafeInteger(limit) && limit >= 0))) {
    throw new InvalidRequestError('a limit of a quota must be a whole number from 0')
  }
  if (owner === ADMIN_OWNER && limits.length > 0) {
    throw new InvalidRequestError(
      `the pins of ${name} belong to the administrators, who have no quota; use the scope pin or add, and another owner than ${LOCAL_USER}`,
    )
  }
}

/** A colon marks a reserved owner, and basic authentication cannot send it. */
function checkName(name: string): void {
  checkText('the name of the user', name, USER_LIMITS.maxNameBytes)
  if (name === '' || isReservedOwner(name)) {
    throw new InvalidRequestError('the name of a user must have at least one character, and no colon')
  }
}
