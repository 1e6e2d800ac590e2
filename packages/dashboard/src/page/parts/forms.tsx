/** Dialogs with a form. */
import type { JSX, RenderableProps } from 'preact'
import { useEffect, useId, useRef, useState } from 'preact/hooks'

import { useApp } from '../app.ts'
import { reasonOf } from '../text.ts'
import { withCode } from './with-code.tsx'

interface FormDialogProps {
  readonly title: string
  /** Missing: the dialog only shows something. The person sees the error if `run` throws. */
  readonly action?: {
    readonly label: string
    readonly isDangerous?: boolean
    run(field: (name: string) => string): Promise<void>
  }
  readonly onClose: () => void
}

export function FormDialog({ title, action, onClose, children }: RenderableProps<FormDialogProps>): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null)
  const titleId = useId()
  const [error, setError] = useState('')
  const [isBusy, setIsBusy] = useState(false)
  useEffect(() => {
    const opener = document.activeElement
    dialog.current?.showModal()
    // The browser returns the focus only if a dialog is closed before it is removed.
    return () => void (opener instanceof HTMLElement && queueMicrotask(() => opener.focus()))
  }, [])
  // The next step of a dialog replaces the control that has the focus.
  useEffect(() => dialog.current?.querySelector<HTMLElement>('input, button')?.focus(), [title])
  const submit = async (form: HTMLFormElement): Promise<void> => {
    const fields = new FormData(form)
    setIsBusy(true)
    setError('')
    await action
      ?.run((name) => ((fields.get(name) as string | null) ?? '').trim())
      .catch((cause) => setError(reasonOf(cause)))
    setIsBusy(false)
  }
  return (
    <dialog
      ref={dialog}
      class="form-dialog"
      aria-labelledby={titleId}
      // The response may have a token that nobody can read again.
      onCancel={(event) => isBusy && event.preventDefault()}
      onClose={onClose}
    >
      <form
        onSubmit={(event) => {
          event.preventDefault()
          if (!isBusy) void submit(event.currentTarget)
        }}
      >
        <h2 id={titleId}>{title}</h2>
        {children}
        {error !== '' && (
          <p class="error" role="alert">
            {withCode(error)}
          </p>
        )}
        <div class="form-buttons">
          <button type="button" class="button" disabled={isBusy} onClick={onClose}>
            {action === undefined ? 'Done' : 'Cancel'}
          </button>
          {action !== undefined && (
            <button
              type="submit"
              class={`button primary${action.isDangerous ? ' destroys' : ''}`}
              aria-disabled={isBusy}
            >
              {action.label}
            </button>
          )}
        </div>
      </form>
    </dialog>
  )
}

/** A token or a command, with a button that copies it. @param noun - such as `token`. */
export function Copyable({ text, noun }: { readonly text: string; readonly noun: string }): JSX.Element {
  const app = useApp()
  return (
    <div class="copyable">
      <button type="button" class="button primary" onClick={() => void app.copy(text, `The ${noun} is copied`)}>
        Copy the {noun}
      </button>
      <textarea readOnly aria-label={`The ${noun}`} value={text} onFocus={(event) => event.currentTarget.select()} />
    </div>
  )
}
