/** The users of the cluster, and the administrator of this machine, whose token is in a file that only its owner can read. */
import { checkExpiry, checkText } from '@pinset/cluster'
import { signatureCode } from '@pinset/endpoints'
import {
  type AbortOptions,
  type AddedUser,
  type Consensus,
  InvalidRequestError,
  LOCAL_USER,
  type NewUser,
  SCOPES,
  type SignedLink,
  type StoredUser,
  type User,
  type Users,
  USER_LIMITS,
} from '@pinset/interface'
import { ownerOfNewUser } from '@pinset/model'
import { hash, randomBytes, timingSafeEqual } from 'node:crypto'

import { type DataDirectory, tryReadFile, writeFileAtomic } from '../repo/data-directory.ts'

const TOKEN_BYTES = 32
const TOKEN = /^pinset_[0-9a-f]{64}$/u

/** With this beginning, programs that look for published secrets can find a token. */
export function createToken(): string {
  return `pinset_${randomBytes(TOKEN_BYTES).toString('hex')}`
}

export class ClusterUsers implements Users {
  readonly #consensus: Pick<Consensus, 'changeSettings' | 'settings'>
  readonly #local: StoredUser

  /** @param localToken - the token of the administrator of this machine. It also counts when the cluster has no quorum. */
  constructor(consensus: Pick<Consensus, 'changeSettings' | 'settings'>, localToken: string) {
    this.#consensus = consensus
    this.#local = {
      name: LOCAL_USER,
      scope: 'admin',
      owner: '',
      createdMs: Date.now(),
      expireAtMs: null,
      tokenHash: hashOf(localToken),
    }
  }

  list(): readonly User[] {
    return this.#consensus.settings().users.map(withoutHash)
  }

  async add(asked: NewUser, options?: AbortOptions): Promise<AddedUser> {
    checkUser(asked)
    const { name, scope, expireAtMs } = asked
    const user: User = { name, scope, owner: ownerOfNewUser(asked), createdMs: Date.now(), expireAtMs }
    const token = createToken()
    const change = { kind: 'add-user', user: { ...user, tokenHash: hashOf(token) } } as const
    const { revision } = await this.#consensus.changeSettings(change, options)
    return { user, token, revision }
  }

  async remove(userName: string, options?: AbortOptions): Promise<{ readonly revision: number }> {
    checkName(userName)
    return await this.#consensus.changeSettings({ kind: 'rm-user', userName }, options)
  }

  authenticate(token: string): User | null {
    const given = hashOf(token)
    return this.#find(({ tokenHash }) => timingSafeEqual(tokenHash, given))
  }

  signerOf(link: SignedLink): User | null {
    const given = Buffer.from(link.code)
    return this.#find(({ tokenHash }) => {
      const code = Buffer.from(signatureCode(tokenHash, link))
      return code.length === given.length && timingSafeEqual(code, given)
    })
  }

  /** Always asks about all users, so the time says nothing about them. */
  #find(isRight: (user: StoredUser) => boolean): User | null {
    const { users } = this.#consensus.settings()
    let user: StoredUser | undefined
    for (const each of [this.#local, ...users]) if (isRight(each)) user = each
    if (user === undefined || (user.expireAtMs !== null && user.expireAtMs <= Date.now())) return null
    return withoutHash(user)
  }
}

/** The token of the administrator of this machine. It stays the same after a restart, because links are signed with it. */
export async function localToken({ token: path }: DataDirectory): Promise<string> {
  const known = (await tryReadFile(path))?.trim() ?? ''
  if (TOKEN.test(known)) return known
  const token = createToken()
  await writeFileAtomic(path, `${token}\n`, 0o600)
  return token
}

function hashOf(token: string): Uint8Array {
  return new Uint8Array(hash('sha256', token, 'buffer'))
}

function withoutHash({ name, scope, owner, createdMs, expireAtMs }: StoredUser): User {
  return { name, scope, owner, createdMs, expireAtMs }
}

function checkUser({ name, scope, owner = '', expireAtMs }: NewUser): void {
  checkName(name)
  if (owner !== '') checkName(owner)
  // Clients shorten the path /users/.. before they send it, so nobody could remove this user.
  if (name === '.' || name === '..') throw new InvalidRequestError('the name of a user must not be "." or ".."')
  if (name === LOCAL_USER)
    throw new InvalidRequestError(
      `"${LOCAL_USER}" is the name of everybody who can read the data directory of a peer; choose another name`,
    )
  if (!SCOPES.includes(scope)) throw new InvalidRequestError(`the scope must be one of ${SCOPES.join(', ')}`)
  if (expireAtMs !== null) checkExpiry('the token', expireAtMs, Date.now())
}

/** Basic authentication cannot send a name with a colon. */
function checkName(name: string): void {
  checkText('the name of the user', name, USER_LIMITS.maxNameBytes)
  if (name === '' || name.includes(':'))
    throw new InvalidRequestError('the name of a user must have at least one character, and no colon')
}
