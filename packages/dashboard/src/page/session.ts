/** The connection to the peer that has sent this page, and the credentials of the person who uses it. */
import { createClient } from '@pinset/client'
import {
  ADMIN_OWNER,
  type CurrentUser,
  PAGE_TOKEN_PREFIX,
  type Permission,
  SIGN_IN_FRAGMENT,
  UnauthorizedError,
} from '@pinset/interface'
import { attempt, includesScope } from '@pinset/model'
import { batch, type ReadonlySignal, type Signal, signal } from '@preact/signals'

interface Credentials {
  /** Only a password needs a name. */
  readonly name?: string | undefined
  /** A token, or the password of this name. */
  readonly token: string
}

/** The browser forgets this when the tab is closed. One host may serve several clusters below different paths. */
const STORAGE_KEY = `pinset-token ${location.pathname}`

const UNKNOWN_USER: Pick<CurrentUser, 'name' | 'owner' | 'scope' | 'seesAllOwners'> = {
  name: '',
  owner: ADMIN_OWNER,
  scope: 'pin',
  seesAllOwners: false,
}

/** Everybody reads the signals of a part, but only the part changes them. */
export type Part<Class> = {
  readonly [Key in keyof Class]: Class[Key] extends Signal<infer Value> ? ReadonlySignal<Value> : Class[Key]
}

class Session {
  /** Undefined: nobody has signed in. */
  readonly token = signal(attempt(() => sessionStorage.getItem(STORAGE_KEY)) ?? undefined)
  /** True if the peer has refused a request because it needs other credentials, or the person wants to sign in. */
  readonly isLocked = signal(false)
  /** The message with which the peer has refused the credentials. */
  readonly refusal = signal<string>()
  /** The name is empty until the peer has said who this person is. An empty owner means the administrators. */
  readonly user = signal(UNKNOWN_USER)
  /** The person has a page token, but the peer would also show content without it. */
  readonly isTokenOptional = signal(false)
  /** The page token was refused. So the peer has stopped, and another program may have its port now. */
  readonly hasPeerStopped = signal(false)
  /** Grows with each sign-out. The page then forgets all that it has read. */
  readonly signOuts = signal(0)
  /** Aborted at the sign-out, so that the next person sees no late response. */
  #requests = new AbortController()

  /**
   * `sign-in.html` opens this page with a page token in the address. Signs in with it, and removes it from the address.
   * Tokens of users are ignored there. Otherwise, a user could send a link that signs its reader in as this user.
   */
  constructor() {
    if (!location.hash.startsWith(`${SIGN_IN_FRAGMENT}${PAGE_TOKEN_PREFIX}`)) return

    const token = location.hash.slice(SIGN_IN_FRAGMENT.length)
    history.replaceState(null, '', location.pathname)
    this.#useToken(token)
  }

  get #hasPageToken(): boolean {
    return this.token.value?.startsWith(PAGE_TOKEN_PREFIX) === true
  }

  /** `read`: open content, and make links to it. `pin`: remove pins. `admin`: invite machines and manage users. */
  may(permission: Permission): boolean {
    return includesScope(this.user.value.scope, permission)
  }

  /** Asks the peer what this person may do. */
  async askScope(): Promise<void> {
    try {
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
    this.hasPeerStopped.value = false
    this.isLocked.value = true
  }

  /** Goes on without a token. */
  cancelSignIn(): void {
    if (this.token.value === undefined) this.isLocked.value = false
    else this.signOut()
  }

  /**
   * Lets the peer check the credentials. The browser keeps only the token, never a password.
   *
   * @throws {UnauthorizedError} when the credentials are wrong.
   */
  async signIn(credentials: Credentials): Promise<void> {
    const headers = { authorization: authorizationOf(credentials) }
    const candidate = createClient({
      url: client.url,
      fetch: (url, init) => fetch(url, { ...init, headers, credentials: 'omit' }),
    })
    const token = await candidate.token({ signal: this.#requests.signal })

    // A peer that needs no token ignores a made-up one, and returns it unchanged.
    if (!token.startsWith('pinset_')) throw new UnauthorizedError('no user has these credentials')
    this.#useToken(token)
  }

  /**
   * Must not reload the page. If the peer has stopped, the browser would run the page of whoever has taken the port,
   * and that page could steal later tokens.
   */
  signOut(): void {
    sessionStorage.removeItem(STORAGE_KEY)
    this.#requests.abort()
    this.#requests = new AbortController()

    batch(() => {
      this.token.value = undefined
      this.user.value = UNKNOWN_USER
      this.refusal.value = undefined
      this.isTokenOptional.value = false
      this.isLocked.value = false
      this.signOuts.value += 1
    })
  }

  authorization(): Readonly<Record<string, string>> {
    const token = this.token.value
    return token === undefined ? {} : { authorization: authorizationOf({ token }) }
  }

  /** Call this with the status of every response. */
  responded(status: number): void {
    if (status !== 401) return

    if (this.#hasPageToken) {
      // The page goes on without a token, if the peer allows that.
      this.hasPeerStopped.value = true
      this.signOut()
    } else {
      this.isLocked.value = true
    }
  }

  /** Sends the credentials too. The sign-out aborts the request, unless it has `keepalive`. */
  async fetch(input: RequestInfo | URL, init: RequestInit = {}): Promise<Response> {
    const sentToken = this.token.value
    const signals = [init.signal ?? [], init.keepalive === true ? [] : this.#requests.signal].flat()
    const response = await fetch(input, {
      ...init,
      headers: { ...(init.headers as Record<string, string>), ...this.authorization() },
      // Otherwise, some browsers open a login window of their own.
      credentials: 'omit',
      signal: AbortSignal.any(signals),
    })

    if (response.status === 401) this.refusal.value = await readMessage(response.clone())
    if (this.token.value === sentToken) this.responded(response.status)
    return response
  }

  #useToken(token: string): void {
    sessionStorage.setItem(STORAGE_KEY, token)
    this.token.value = token
    this.isLocked.value = false
  }
}

/** The message in the body of a failed response. */
export async function readMessage(response: Response): Promise<string | undefined> {
  return ((await response.json().catch(() => null)) as { readonly message?: string } | null)?.message
}

function authorizationOf({ name, token }: Credentials): string {
  // `fetch` throws for a header with characters outside of Latin-1. No token has them.
  if (name === undefined) return `Bearer ${token.replaceAll(/[^!-~]/gu, '?')}`

  const bytes = new TextEncoder().encode(`${name}:${token}`)
  return `Basic ${btoa(String.fromCharCode(...bytes))}`
}

export const session: Part<Session> = new Session()
// A reverse proxy may serve the peer below a path, such as /pinset/.
export const client = createClient({
  url: new URL('.', location.href).href,
  fetch: (url, init) => session.fetch(url, init),
})
/** Its requests go on when the person signs out or closes the page. */
export const keepaliveClient = createClient({
  url: client.url,
  fetch: (url, init) => session.fetch(url, { ...init, keepalive: true }),
})
