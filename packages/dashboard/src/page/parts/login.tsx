/** Asks for the name and the token of a user when the peer needs them. */
import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'

import { useApp } from '../app.ts'
import { Logo } from './icons.tsx'

export function Login(): JSX.Element {
  const { session } = useApp()
  const dialog = useRef<HTMLDialogElement>(null)
  const [name, setName] = useState(session.credentials.value?.name ?? '')
  const [token, setToken] = useState('')
  const wasRefused = session.credentials.value !== null
  useEffect(() => dialog.current?.showModal(), [])
  return (
    <dialog ref={dialog} class="login" aria-labelledby="login-title" onCancel={(event) => event.preventDefault()}>
      <form
        onSubmit={(event) => {
          event.preventDefault()
          session.signIn({ name: name.trim(), token: token.trim() })
        }}
      >
        <Logo size={36} />
        <h1 id="login-title">Sign in to this cluster</h1>
        <p class="soft">
          You need the token of a user. On a machine of the cluster, <code>pinset users add NAME</code> creates one.
        </p>
        {wasRefused && (
          <p class="error" role="alert">
            This name and token do not fit, or the token has expired.
          </p>
        )}
        <label>
          Name
          <input
            value={name}
            autocomplete="username"
            required
            onInput={(event) => setName(event.currentTarget.value)}
          />
        </label>
        <label>
          Token or password
          <input
            type="password"
            value={token}
            autocomplete="current-password"
            autofocus={wasRefused}
            required
            onInput={(event) => setToken(event.currentTarget.value)}
          />
        </label>
        <button type="submit" class="button primary">
          Sign in
        </button>
        <p class="soft">The page forgets the token when you close this tab.</p>
      </form>
    </dialog>
  )
}
