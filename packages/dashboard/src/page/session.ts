/** The connection to the peer that has sent this page, and the credentials of the person who uses it. */
import { createClient, type PinsetClient } from '@pinset/client'
import { includesScope } from '@pinset/model'
import { type ReadonlySignal, signal } from '@preact/signals'

export interface Credentials {
  /** Only a password needs a name. Empty: `token` is a token. */
  readonly name: string
  readonly token: string
}

/** The browser forgets this when the tab is closed. One host may serve several clusters below different paths. */
const STORAGE_KEY = `pinset-credentials ${location.pathname}`

export class Session {
  readonly client: PinsetClient
  readonly #credentials = signal(saved())
  readonly #isLocked = signal(false)
  readonly #refusal = signal('')
  readonly #mayPin = signal(true)
  readonly #mayRemove = signal(true)
  readonly #mayRead = signal(true)
  readonly #isAdmin = signal(false)
  readonly #userName = signal('')
  readonly #owner = signal('')

  constructor(url: string) {
    this.client = createClient({ url, fetch: (input, init) => this.fetch(input, init) })
  }

  get credentials(): ReadonlySignal<Credentials | null> {
    return this.#credentials
  }

  /** True if the peer has refused a request because it needs other credentials. */
  get isLocked(): ReadonlySignal<boolean> {
    return this.#isLocked
  }

  /** The message with which the peer has refused the credentials. Empty: there is none. */
  get refusal(): ReadonlySignal<string> {
    return this.#refusal
  }

  /** Whether this person may add pins. */
  get mayPin(): ReadonlySignal<boolean> {
    return this.#mayPin
  }

  /** Whether this person may remove pins. */
  get mayRemove(): ReadonlySignal<boolean> {
    return this.#mayRemove
  }

  /** Whether this person may open content, and make links to it. */
  get mayRead(): ReadonlySignal<boolean> {
    return this.#mayRead
  }

  /** Whether this person may invite machines and manage users. */
  get isAdmin(): ReadonlySignal<boolean> {
    return this.#isAdmin
  }

  /** Empty: not known yet. */
  get userName(): ReadonlySignal<string> {
    return this.#userName
  }

  /** The owner of this person's pins. Empty: the administrators, or not known yet. */
  get owner(): ReadonlySignal<string> {
    return this.#owner
  }

  /** Asks the peer what this person may do. */
  async askScope(): Promise<void> {
    try {
      await this.#replacePassword()
      const { name, scope, owner } = await this.client.me()
      this.#owner.value = owner
      this.#userName.value = name
      this.#isAdmin.value = includesScope(scope, 'admin')
      this.#mayPin.value = includesScope(scope, 'add')
      this.#mayRemove.value = includesScope(scope, 'pin')
      this.#mayRead.value = includesScope(scope, 'read')
    } catch {
      // The peer still refuses what this person may not do.
    }
  }

  signIn(credentials: Credentials): void {
    sessionStorage.setItem(STORAGE_KEY, JSON.stringify(credentials))
    this.#credentials.value = credentials
    this.#isLocked.value = false
  }

  /** Loads the page again, so that the next person sees nothing of this one. */
  signOut(): void {
    sessionStorage.removeItem(STORAGE_KEY)
    location.reload()
  }

  authorization(): Readonly<Record<string, string>> {
    const credentials = this.#credentials.value
    if (credentials === null) return {}
    // `fetch` throws for a header with characters outside of Latin-1. No token has them.
    if (credentials.name === '') return { authorization: `Bearer ${credentials.token.replaceAll(/[^!-~]/gu, '?')}` }
    const bytes = new TextEncoder().encode(`${credentials.name}:${credentials.token}`)
    return { authorization: `Basic ${btoa(String.fromCharCode(...bytes))}` }
  }

  /** Call this with the status of every response. */
  responded(status: number): void {
    if (status === 401) this.#isLocked.value = true
  }

  /** Links are signed with the token. And the browser need not keep a password. */
  async #replacePassword(): Promise<void> {
    const given = this.#credentials.value
    if (given === null || given.token.startsWith('pinset_')) return
    const token = await this.client.token()
    if (token !== '' && token !== given.token && this.#credentials.value === given) this.signIn({ name: '', token })
  }

  async fetch(input: RequestInfo | URL, init: RequestInit = {}): Promise<Response> {
    const headers = { ...(init.headers as Record<string, string>), ...this.authorization() }
    const response = await fetch(input, {
      ...init,
      headers,
      // Otherwise, some browsers open a login window of their own.
      credentials: 'omit',
      // A pin is also removed when the person closes the page at once.
      keepalive: init.method === 'DELETE',
    })
    if (response.status === 401) {
      const body = (await response
        .clone()
        .json()
        .catch(() => null)) as { readonly message?: string } | null
      this.#refusal.value = body?.message ?? ''
    }
    this.responded(response.status)
    return response
  }
}

function saved(): Credentials | null {
  try {
    return JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? 'null') as Credentials | null
  } catch {
    return null
  }
}
