/** Files and folders that are being added. */
import { bytesText, numberText } from '@pinset/model'
import type { JSX } from 'preact'

import { useApp } from '../app.ts'
import type { Upload } from '../uploads.ts'
import { StateMark } from './icons.tsx'
import { withCode } from './with-code.tsx'

/** A person may add hundreds of photos at once. */
const MAX_WAITING = 3

export function UploadList(): JSX.Element | null {
  const { uploads } = useApp()
  const all = uploads.all.value
  if (all.length === 0) return null
  const later = all.filter(({ state }) => state === 'waiting').slice(MAX_WAITING)
  const shown = all.filter((upload) => !later.includes(upload))
  return (
    <ul class="uploads" aria-label="Being added">
      {shown.map((upload) => (
        <li key={upload.id} class={upload.state === 'failed' ? 'upload upload-failed' : 'upload'}>
          <StateMark
            mark={upload.state === 'failed' ? 'failed' : upload.state === 'waiting' ? 'waiting' : 'arriving'}
            share={upload.state === 'sending' ? upload.sentBytes / Math.max(1, upload.totalBytes) : null}
          />
          <span class="upload-name">{upload.name}</span>
          <span class="upload-text">{withCode(textOf(upload))}</span>
          {upload.state === 'failed' && (
            <button type="button" class="button" onClick={() => uploads.repeat(upload.id)}>
              Try again
            </button>
          )}
          <button type="button" class="button" onClick={() => uploads.cancel(upload.id)}>
            {upload.state === 'failed' ? 'Dismiss' : 'Cancel'}
          </button>
        </li>
      ))}
      {later.length > 0 && (
        <li class="upload">
          <span class="upload-text">{numberText(later.length)} more</span>
          <button type="button" class="button" onClick={() => later.forEach(({ id }) => uploads.cancel(id))}>
            Cancel these
          </button>
        </li>
      )}
    </ul>
  )
}

function textOf({ state, sentBytes, totalBytes, error }: Upload): string {
  if (state === 'waiting') return 'Waiting'
  if (state === 'sending') return `${bytesText(sentBytes)} of ${bytesText(totalBytes)}`
  return state === 'storing' ? 'Saving' : error
}
