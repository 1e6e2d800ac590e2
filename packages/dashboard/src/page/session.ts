/** The connection to the peer that has sent this page, and the credentials of the person who uses it. */
import { createClient } from '@pinset/client'
import { PAGE_TOKEN_PREFIX, type Permission, SIGN_IN_FRAGMENT, type User } from '@pinset/interface'
import { attempt, includesScope } from '@pinset/model'
import { type ReadonlySignal, type Signal, signal } from '@preact/signals'

export interface Credentials {
  /** Only a password needs a name. Empty: `token` is a token. */
  readonly name: string
  readonly token: string
}

/** The browser forgets this when the tab is closed. One host may serve several clusters below different paths. */
const STORAGE_KEY = `pinset-credentials ${location.pathname}`

/** Everybody reads the signals of a part, but only the part changes them. */
export type Part<Class> = {
  readonly [Key in keyof Class]: Class[Key] extends Signal<infer Value> ? ReadonlySignal<Value> : Class[Key]
}

class Session {
  readonly credentials = signal(attempt(saved) ?? null)
  /** True if the peer has refused a request because it needs other credentials, or the person wants to sign in. */
  readonly isLocked = signal(false)
  /** The message with which the peer has refused the credentials. Empty: there is none. */
  readonly refusal = signal('')
  /** The name is empty until the peer has said who this person is. An empty owner means the administrators. */
  readonly user = signal<Pick<User, 'name' | 'owner' | 'scope'>>({ name: '', owner: '', scope: 'pin' })
  /** The person has a page token, but the peer would also show content without it. */
  readonly isTokenOptional = signal(false)

  /** Takes the token of `sign-in.html` out of the address. With other tokens, any link could change the user. */
  constructor() {
    if (!location.hash.startsWith(`${SIGN_IN_FRAGMENT}${PAGE_TOKEN_PREFIX}`)) return

    const token = location.hash.slice(SIGN_IN_FRAGMENT.length)
    history.replaceState(null, '', location.pathname)
    this.signIn({ name: '', token })
  }

  get #hasPageToken(): boolean {
    return this.credentials.value?.token.startsWith(PAGE_TOKEN_PREFIX) === true
  }

  /** `read`: open content, and make links to it. `pin`: remove pins. `admin`: invite machines and manage users. */
  may(permission: Permission): boolean {
    return includesScope(this.user.value.scope, permission)
  }

  /** Asks the peer what this person may do. */
  async askScope(): Promise<void> {
    try {
      await this.#replacePassword()
      if (this.#hasPageToken) {
        const response = await fetch(`${client.url}/version`, { method: 'HEAD', credentials: 'omit' })
        this.isTokenOptional.value = response.ok
      }
      this.user.value = await client.me()
    } catch {
      // The peer still refuses what this person may not do.
    }
  }

  askForToken(): void {
    this.isLocked.value = true
  }

  signIn(credentials: Credentials): void {
    sessionStorage.setItem(STORAGE_KEY, JSON.stringify(credentials))
    this.credentials.value = credentials
    this.isLocked.value = false
  }

  /** Loads the page again, so that the next person sees nothing of this one. */
  signOut(): void {
    sessionStorage.removeItem(STORAGE_KEY)
    location.reload()
  }

  authorization(): Readonly<Record<string, string>> {
    const credentials = this.credentials.value
    if (credentials === null) return {}
    // `fetch` throws for a header with characters outside of Latin-1. No token has them.
    if (credentials.name === '') return { authorization: `Bearer ${credentials.token.replaceAll(/[^!-~]/gu, '?')}` }
    const bytes = new TextEncoder().encode(`${credentials.name}:${credentials.token}`)
    return { authorization: `Basic ${btoa(String.fromCharCode(...bytes))}` }
  }

  /** Call this with the status of every response. */
  responded(status: number): void {
    if (status !== 401) return

    this.isLocked.value = true
    // The peer has restarted. The page goes on without a token, if the peer allows that.
    if (this.#hasPageToken) this.signOut()
  }

  /** Links are signed with the token. And the browser need not keep a password. */
  async #replacePassword(): Promise<void> {
    const given = this.credentials.value
    if (given === null || given.token.startsWith('pinset_')) return
    const token = await client.token()
    if (token !== '' && token !== given.token && this.credentials.value === given) this.signIn({ name: '', token })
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
    if (response.status === 401) this.refusal.value = (await readMessage(response.clone())) ?? ''
    this.responded(response.status)
    return response
  }
}

/** The message in the body of a failed response. */
export async function readMessage(response: Response): Promise<string | undefined> {
  return ((await response.json().catch(() => null)) as { readonly message?: string } | null)?.message
}

function saved(): Credentials | null {
  return JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? 'null') as Credentials | null
}

export const session: Part<Session> = new Session()
// A reverse proxy may serve the peer below a path, such as /pinset/.
export const client = createClient({
  url: new URL('.', location.href).href,
  fetch: (url, init) => session.fetch(url, init),
})
