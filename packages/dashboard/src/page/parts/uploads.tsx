/** Files and folders that are being added. */
import { bytesText, numberText } from '@pinset/model'
import type { JSX } from 'preact'

import { uploads } from '../app.ts'
import type { Upload } from '../uploads.ts'
import { Form, openDialog } from './dialog.tsx'
import { Button, withCode } from './elements.tsx'
import { StateMark } from './icons.tsx'

/** A person may add hundreds of photos at once. */
const MAX_WAITING = 3

export function UploadList(): JSX.Element | null {
  const all = uploads.all.value
  if (all.length === 0) return null
  const later = all.filter(({ state }) => state === 'waiting').slice(MAX_WAITING)
  const shown = all.filter((upload) => !later.includes(upload))
  return (
    <ul class="uploads" aria-label="Being added">
      {shown.map((upload) => (
        <li key={upload.id} class={upload.state === 'failed' ? 'upload row wraps is-warning' : 'upload row wraps'}>
          <StateMark
            mark={upload.state === 'failed' ? 'failed' : upload.state === 'waiting' ? 'waiting' : 'arriving'}
            share={upload.state === 'sending' ? upload.sentBytes / Math.max(1, upload.totalBytes) : null}
            size={22}
          />
          <strong>{upload.chosen.name}</strong>
          <span class="soft grow">{withCode(textOf(upload))}</span>
          {upload.state === 'failed' && <Choices upload={upload} />}
          <Button label={upload.state === 'failed' ? 'Dismiss' : 'Cancel'} onClick={() => uploads.remove(upload)} />
        </li>
      ))}
      {later.length > 0 && (
        <li class="upload row wraps">
          <span class="soft grow">{numberText(later.length)} more</span>
          <Button label="Cancel these" onClick={() => later.forEach((upload) => uploads.remove(upload))} />
        </li>
      )}
    </ul>
  )
}

function Choices({ upload }: { readonly upload: Upload }): JSX.Element {
  const { obstacle } = upload
  if (obstacle === undefined) return <Button label="Try again" onClick={() => uploads.repeat(upload)} />

  const question = (
    <Form
      title="Choose another name"
      action="Add"
      run={async (field) => uploads.repeat(upload, { name: field('name') })}
    >
      <label>
        New name
        <input name="name" required autocapitalize="off" spellcheck={false} />
      </label>
    </Form>
  )
  return (
    <>
      <Button label="Choose another name" onClick={() => openDialog(question)} />
      {obstacle !== 'secrets' && (
        <Button
          label={`${obstacle === 'public' ? 'Publish' : 'Add'} as the next version`}
          onClick={() => uploads.repeat(upload, { isConfirmed: true })}
        />
      )}
    </>
  )
}

function textOf({ state, sentBytes, totalBytes, error }: Upload): string {
  if (state === 'waiting') return 'Waiting'
  if (state === 'sending') return `${bytesText(sentBytes)} of ${bytesText(totalBytes)}`
  return state === 'storing' ? 'Saving' : error
}
