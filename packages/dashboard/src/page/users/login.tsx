/** Asks for the token of a user when the peer needs one. Only a password also needs a name. */
import { LOCAL_USER, UnauthorizedError } from '@pinset/interface'
import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'

import { session } from '../app.ts'
import { Alert, Button, withCode } from '../parts/elements.tsx'
import { Icon } from '../parts/icons.tsx'
import { reasonOf, fullSentence } from '../text.ts'

interface Failure {
  readonly text: string
  readonly detail?: string | undefined
}

export function Login(): JSX.Element {
  const hasRefusedToken = session.token.value !== undefined
  const mayCancel = hasRefusedToken || session.user.value.name === LOCAL_USER
  const dialog = useRef<HTMLDialogElement>(null)
  const [hasPassword, setHasPassword] = useState(false)
  const [failure, setFailure] = useState<Failure | undefined>(
    hasRefusedToken ? { text: wrongText(false), detail: session.refusal.value } : undefined,
  )
  useEffect(() => dialog.current?.showModal(), [])
  useEffect(() => dialog.current?.querySelector('input')?.focus(), [hasPassword])

  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    const fields = new FormData(event.currentTarget as HTMLFormElement)
    const text = (name: string): string => (fields.get(name) as string | null) ?? ''

    setFailure(undefined)
    try {
      await session.signIn({
        name: text('name').trim() || undefined,
        token: hasPassword ? text('password') : text('token').trim(),
      })
    } catch (error) {
      dialog.current?.querySelector<HTMLInputElement>('[type=password]')?.select()
      const isWrong = error instanceof UnauthorizedError
      setFailure(isWrong ? { text: wrongText(hasPassword), detail: error.message } : { text: reasonOf(error) })
    }
  }

  // A page cannot always prevent that Escape closes a dialog.
  const onClose = (): void => (mayCancel ? session.cancelSignIn() : dialog.current?.showModal())

  return (
    <dialog ref={dialog} class="login" aria-labelledby="login-title" onClose={onClose}>
      <form onSubmit={(event) => void submit(event)}>
        <Icon name="logo" size={36} />
        <h1 id="login-title">Sign in to this cluster</h1>
        <p class="soft">
          Ask an administrator for a token. On a machine of the cluster, <code>pinset users add NAME</code> creates one.
        </p>
        <p class="soft">
          If you run this peer, open <code>sign-in.html</code> in its data directory, or paste the text of{' '}
          <code>local.token</code>.
        </p>
        <Alert text={failure?.text} />
        {failure?.detail !== undefined && <p class="soft">{withCode(fullSentence(failure.detail))}</p>}
        {hasPassword && (
          <label>
            Name
            <input name="name" autocomplete="username" required />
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
        {mayCancel && <Button label="Cancel" look="link" onClick={() => session.cancelSignIn()} />}
        <p class="soft">The page forgets you when you close this tab.</p>
      </form>
    </dialog>
  )
}

function wrongText(hasPassword: boolean): string {
  return `This ${hasPassword ? 'name or password' : 'token'} is wrong, or it is no longer valid.`
}
