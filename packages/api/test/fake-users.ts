/** The users of `FakeCluster`. */
import { decryptSignedUrl } from '@pinset/endpoints'
import {
  type AddedUser,
  LOCAL_USER,
  type NewUser,
  NotFoundError,
  type QuotaChange,
  type User,
  type Users,
} from '@pinset/interface'
import { ownerOfNewUser } from '@pinset/model'
import { hash } from 'node:crypto'

/** As the token in the data directory of a peer. */
export const LOCAL_TOKEN = `pinset_${'1'.repeat(64)}`
const LOCAL: User = { name: LOCAL_USER, scope: 'admin', owner: '', createdMs: 0, expireAtMs: null }

export class FakeUsers implements Users {
  readonly #enter: (method: string, details: object) => Promise<void>
  readonly #nextRevision: () => number
  readonly byToken = new Map<string, User>()
  isLocalOnly = false

  constructor(enter: (method: string, details: object) => Promise<void>, nextRevision: () => number) {
    this.#enter = enter
    this.#nextRevision = nextRevision
  }

  get count(): number {
    return this.byToken.size
  }

  find(name: string): User | undefined {
    return this.list().find((user) => user.name === name)
  }

  async setQuota(name: string, quota: QuotaChange): ReturnType<Users['setQuota']> {
    await this.#enter('setQuota', { name, ...quota })
    const user = this.find(name)
    if (user === undefined) throw new NotFoundError(`there is no user ${name}`)
    return { user, revision: this.#nextRevision() }
  }

  /** These users have no passwords. */
  async tokenOfPassword(): Promise<null> {
    return null
  }

  list(): readonly User[] {
    return [...this.byToken.values()]
  }

  async add(asked: NewUser): Promise<AddedUser> {
    const { name, scope, expireAtMs } = asked
    await this.#enter('addUser', { name, scope, expireAtMs })
    const user: User = { name, scope, owner: ownerOfNewUser(asked), createdMs: 1_700_000_000_000, expireAtMs }
    const token = `token-of-${name}`
    this.byToken.set(token, user)
    return { user, token, revision: this.#nextRevision() }
  }

  async remove(name: string): Promise<{ readonly revision: number }> {
    await this.#enter('rmUser', { name })
    if (!this.byToken.delete(`token-of-${name}`)) throw new NotFoundError(`there is no user ${name}`)
    return { revision: this.#nextRevision() }
  }

  authenticate(token: string): User | null {
    return token === LOCAL_TOKEN ? LOCAL : (this.byToken.get(token) ?? null)
  }

  openSignedUrl(signature: Uint8Array, name: string): ReturnType<Users['openSignedUrl']> {
    for (const [token, signer] of this.byToken) {
      const signedUrl = decryptSignedUrl(hash('sha256', token, 'buffer'), signature, name)
      if (signedUrl !== undefined) return { ...signedUrl, signer }
    }
    return null
  }

  async localSigningKey(): Promise<Uint8Array> {
    const { token } = await this.add({ name: 'local-links', scope: 'read', expireAtMs: null })
    return hash('sha256', token, 'buffer')
  }
}
