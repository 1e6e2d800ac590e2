/** Copies texts to the clipboard. */
import type { JSX } from 'preact'

import { notices } from '../app.ts'
import { Button } from './elements.tsx'

/**
 * A token or a command, with a button that copies it.
 *
 * @param noun - such as `token`.
 */
export function Copyable({ text, noun }: { readonly text: string; readonly noun: string }): JSX.Element {
  return (
    <div class="copyable">
      <Button label={`Copy the ${noun}`} look="primary" onClick={() => copy(text, `The ${noun} is copied`)} />
      <textarea readOnly aria-label={`The ${noun}`} value={text} onFocus={(event) => event.currentTarget.select()} />
    </div>
  )
}

export function copy(text: string, message: string): void {
  void notices.report(writeClipboard(text), message)
}

/**
 * Browsers offer `navigator.clipboard` only to HTTPS pages and to pages of the same machine. Some refuse it after a
 * request.
 */
async function writeClipboard(text: string): Promise<void> {
  const writing = navigator.clipboard?.writeText(text).then(() => true)
  if (await writing?.catch(() => false)) return

  const focused = document.activeElement
  const field = document.createElement('textarea')
  field.value = text
  const parent = document.querySelector('dialog[open]') ?? document.body
  parent.append(field)

  field.select()
  const isCopied = document.execCommand('copy')
  field.remove()
  if (focused instanceof HTMLElement) focused.focus()

  if (!isCopied) throw new Error(`The browser did not allow copying. Copy this: ${text}`)
}
