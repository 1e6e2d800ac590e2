/** The invitations of `FakeCluster`. */
import {
  type CreatedInvitation,
  type Invitation,
  type Invitations,
  NotFoundError,
  type OpenInvitation,
} from '@pinset/interface'

export class FakeInvitations implements Invitations {
  readonly #enter: (method: string, details: object) => Promise<void>
  #open: readonly OpenInvitation[] = []

  constructor(enter: (method: string, details: object) => Promise<void>) {
    this.#enter = enter
  }

  list(): readonly OpenInvitation[] {
    return this.#open
  }

  async create({ name, expireAtMs, mayBeAway }: Omit<Invitation, 'createdMs'>): Promise<CreatedInvitation> {
    await this.#enter('invite', { name, expireAtMs, mayBeAway })
    const id = String(this.#open.length + 1).padStart(8, '0')
    const invitation = { id, name, expireAtMs, mayBeAway, createdMs: 1_700_000_000_000 }
    this.#open = [...this.#open, invitation]
    return { invitation, token: 'pinset1abc', revision: 1 }
  }

  async remove(invited: string): Promise<{ readonly revision: number }> {
    await this.#enter('rmInvitation', { invited })
    const others = this.#open.filter(({ id, name }) => id !== invited && name !== invited)
    if (others.length === this.#open.length) throw new NotFoundError(`there is no open invitation "${invited}"`)
    this.#open = others
    return { revision: 1 }
  }
}
