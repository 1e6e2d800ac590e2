/** Files and folders that are being added. */
import { bytesText, numberText } from '@pinset/model'
import type { JSX } from 'preact'

import { uploads } from '../app.ts'
import type { Obstacle, Upload } from '../uploads.ts'
import { Form, openDialog } from './dialog.tsx'
import { Button, withCode } from './elements.tsx'
import { StateMark } from './icons.tsx'

/** A person may add hundreds of photos at once. */
const MAX_WAITING = 3
const MARKS = { waiting: 'waiting', sending: 'arriving', storing: 'arriving', failed: 'failed' } as const

export function UploadList(): JSX.Element | null {
  const all = uploads.all.value
  if (all.length === 0) return null

  const later = all.filter(({ state }) => state.kind === 'waiting').slice(MAX_WAITING)
  const shown = all.filter((upload) => !later.includes(upload))
  return (
    <ul class="uploads" aria-label="Being added">
      {shown.map((upload) => (
        <UploadRow key={upload.id} upload={upload} />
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

function UploadRow({ upload }: { readonly upload: Upload }): JSX.Element {
  const { state, chosen, totalBytes } = upload
  const hasFailed = state.kind === 'failed'
  const share = state.kind === 'sending' ? state.sentBytes / Math.max(1, totalBytes) : undefined

  return (
    <li class={hasFailed ? 'upload row wraps is-warning' : 'upload row wraps'}>
      <StateMark mark={MARKS[state.kind]} share={share} size={22} />
      <strong>{chosen.name}</strong>
      <span class="soft grow">{withCode(textOf(upload))}</span>
      {hasFailed && <Choices upload={upload} obstacle={state.obstacle} />}
      <Button label={hasFailed ? 'Dismiss' : 'Cancel'} onClick={() => uploads.remove(upload)} />
    </li>
  )
}

function Choices(props: { readonly upload: Upload; readonly obstacle: Obstacle['kind'] | undefined }): JSX.Element {
  const { upload, obstacle } = props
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

function textOf({ state, totalBytes }: Upload): string {
  switch (state.kind) {
    case 'waiting':
      return 'Waiting'
    case 'sending':
      return `${bytesText(state.sentBytes)} of ${bytesText(totalBytes)}`
    case 'storing':
      return 'Saving'
    case 'failed':
      return state.reason
  }
}
