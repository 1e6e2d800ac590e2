/** The page shows one dialog at a time. It has a form. */
import { computed, signal } from '@preact/signals'
import type { JSX, RenderableProps } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'

import { cluster } from '../app.ts'
import { reasonOf } from '../text.ts'
import { Alert, Button, type ButtonProps } from './elements.tsx'
import { StateMark } from './icons.tsx'

const content = signal<JSX.Element>()
/** The form whose action runs. */
const submitted = signal<JSX.Element>()
const isBusy = computed(() => submitted.value === content.value)

/**
 * @param form - a `Form`, or a component that shows one. Its props stay as they are now, so it acts on what the person
 *   has seen.
 */
export function openDialog(form: JSX.Element): void {
  content.value = form
}

export function closeDialog(): void {
  content.value = undefined
}

// The dialog belongs to the view that has opened it.
addEventListener('hashchange', closeDialog)

export function Dialog(): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null)
  const isOpen = content.value !== undefined
  useLayoutEffect(() => (isOpen ? dialog.current?.showModal() : dialog.current?.close()), [isOpen])

  return (
    <dialog
      ref={dialog}
      aria-labelledby="dialog-title"
      // The response may have a token that nobody can read again.
      onCancel={(event) => isBusy.value && event.preventDefault()}
      // This event comes late, so the next dialog may be open already.
      onClose={({ currentTarget }) => currentTarget.open || closeDialog()}
    >
      {content.value}
    </dialog>
  )
}

/** Opens the form of a change. It is disabled while the cluster cannot be changed. */
export function DialogButton({ form, ...props }: ButtonProps & { readonly form: JSX.Element }): JSX.Element {
  return <Button look="small" {...props} disabled={cluster.isBlocked.value} onClick={() => openDialog(form)} />
}

/** The text in a field of the form, without spaces around it. */
export type Field = (name: string) => string

export interface Task {
  /** Aborted when the dialog closes. */
  readonly signal: AbortSignal
  /** Shows the progress until the action ends. */
  readonly report: (text: string) => void
}

/** Afterwards the dialog closes, unless the action has opened its next step. The person sees the error if it throws. */
export type Action = (field: Field, task: Task) => Promise<void>

interface FormProps {
  readonly title: string
  /** The text of the button for `run`. Missing: the dialog only shows something. */
  readonly action?: string
  readonly isDangerous?: boolean
  /** `run` may take long, and ends with its signal. */
  readonly mayStop?: boolean
  readonly run?: Action
}

export function Form(props: RenderableProps<FormProps>): JSX.Element {
  const { title, action, isDangerous = false, mayStop = false, run, children } = props
  const form = useRef<HTMLFormElement>(null)
  const [error, setError] = useState<string>()
  const [progress, setProgress] = useState<string>()
  const [shown] = useState(() => new AbortController())

  useLayoutEffect(() => () => shown.abort(), [])
  // The next step of a dialog replaces the control that has the focus.
  useLayoutEffect(() => form.current?.querySelector<HTMLElement>('input, select, button')?.focus(), [title])

  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    if (isBusy.value) return

    const step = content.value
    const fields = new FormData(event.currentTarget as HTMLFormElement)
    const field: Field = (name) => ((fields.get(name) as string | null) ?? '').trim()
    submitted.value = step
    setError(undefined)

    try {
      await run?.(field, { signal: shown.signal, report: setProgress })
      if (content.value === step) closeDialog()
    } catch (cause) {
      setError(reasonOf(cause))
    }

    setProgress(undefined)
    if (submitted.value === step) submitted.value = undefined
  }

  return (
    <form ref={form} onSubmit={(event) => void submit(event)}>
      <h2 id="dialog-title">{title}</h2>
      {children}
      <Alert text={error} />
      {progress !== undefined && (
        <p class="row" role="status">
          <StateMark mark="arriving" /> {progress}
        </p>
      )}
      <div class="form-buttons row wraps">
        {isBusy.value && mayStop ? (
          <Button label="Stop" onClick={closeDialog} />
        ) : (
          <Button label={action === undefined ? 'Done' : 'Cancel'} disabled={isBusy.value} onClick={closeDialog} />
        )}
        {action !== undefined && (
          <button type="submit" class={`button primary${isDangerous ? ' destroys' : ''}`} aria-disabled={isBusy.value}>
            {action}
          </button>
        )}
      </div>
    </form>
  )
}
