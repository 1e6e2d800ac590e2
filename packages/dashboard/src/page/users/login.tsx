/** Asks for the token of a user when the peer needs one. Only a password also needs a name. */
import { LOCAL_USER } from '@pinset/interface'
import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'

import { session } from '../app.ts'
import { Alert, Button } from '../parts/elements.tsx'
import { Icon } from '../parts/icons.tsx'

export function Login(): JSX.Element {
  const refused = session.credentials.value
  const dialog = useRef<HTMLDialogElement>(null)
  const [hasPassword, setHasPassword] = useState(refused !== null && refused.name !== '')
  useEffect(() => dialog.current?.showModal(), [])
  useEffect(() => dialog.current?.querySelector('input')?.focus(), [hasPassword])
  return (
    <dialog ref={dialog} class="login" aria-labelledby="login-title" onCancel={(event) => event.preventDefault()}>
      <form
        onSubmit={(event) => {
          event.preventDefault()
          const fields = new FormData(event.currentTarget)
          const text = (name: string): string => (fields.get(name) as string | null) ?? ''
          session.signIn({ name: text('name').trim(), token: hasPassword ? text('password') : text('token').trim() })
        }}
      >
        <Icon name="logo" size={36} />
        <h1 id="login-title">Sign in to this cluster</h1>
        <p class="soft">
          Ask an administrator for a token. On a machine of the cluster, <code>pinset users add NAME</code> creates one.
        </p>
        <p class="soft">
          If you run this peer, open <code>sign-in.html</code> in its data directory, or paste the text of{' '}
          <code>local.token</code>.
        </p>
        {refused !== null && (
          <Alert
            text={`This ${refused.name === '' ? 'token' : 'name or password'} is wrong, or it is no longer valid.`}
          />
        )}
        {refused !== null && session.refusal.value !== '' && <p class="soft">The peer says: {session.refusal.value}</p>}
        {hasPassword && (
          <label>
            Name
            <input name="name" defaultValue={refused?.name ?? ''} autocomplete="username" required />
          </label>
        )}
        <label key={hasPassword}>
          {hasPassword ? 'Password' : 'Token'}
          <input name={hasPassword ? 'password' : 'token'} type="password" autocomplete="current-password" required />
        </label>
        <button type="submit" class="button primary">
          Sign in
        </button>
        <Button
          label={`I have a ${hasPassword ? 'token' : 'password'}`}
          look="link"
          onClick={() => setHasPassword(!hasPassword)}
        />
        {session.user.value.name === LOCAL_USER && (
          <Button label="Cancel" look="link" onClick={() => session.signOut()} />
        )}
        <p class="soft">The page forgets you when you close this tab.</p>
      </form>
    </dialog>
  )
}
