import type { JSX } from 'preact'
import { useRef } from 'preact/hooks'

import { cluster, uploads } from '../app.ts'
import { chosenFromInput } from '../chosen-files.ts'
import { Button } from './elements.tsx'

export function AddButtons(): JSX.Element {
  const disabled = cluster.isBlocked.value
  const files = useRef<HTMLInputElement>(null)
  const folder = useRef<HTMLInputElement>(null)
  const add = ({ currentTarget: input }: { readonly currentTarget: HTMLInputElement }): void => {
    uploads.add(chosenFromInput(input.files ?? []))
    input.value = ''
  }

  return (
    <div class="add-buttons row wraps">
      <Button label="Add files" icon="plus" look="primary" disabled={disabled} onClick={() => files.current?.click()} />
      <Button label="Add a folder" icon="folder" disabled={disabled} onClick={() => folder.current?.click()} />
      <input ref={files} type="file" multiple hidden aria-label="Files to add" onChange={add} />
      <input ref={folder} type="file" {...{ webkitdirectory: true }} hidden aria-label="Folder to add" onChange={add} />
    </div>
  )
}
