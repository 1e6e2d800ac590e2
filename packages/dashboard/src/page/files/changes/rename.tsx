/** Gives all versions of the open name another name. */
import type { ListedRequest } from '@pinset/client'
import type { JSX } from 'preact'

import { client, notices, pins } from '../../app.ts'
import { type Action, Form } from '../../parts/dialog.tsx'
import { type Place, placeToHash } from '../../state/place.ts'
import { readable } from '../../text.ts'

export function Rename({ place, shown }: { readonly place: Place; readonly shown: ListedRequest }): JSX.Element {
  const { name, owner } = shown

  const run: Action = async (field) => {
    const next = field('name')
    if (next === name) return

    await client.rename(name, next, { owner })
    notices.show(`${readable(name)} is now ${readable(next)}`)
    pins.refresh()
    location.replace(placeToHash({ ...place, name: next }))
  }

  return (
    <Form title={`Rename ${readable(name)}`} action="Rename" run={run}>
      <label>
        New name
        <input
          name="name"
          required
          defaultValue={name}
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          onFocus={({ currentTarget }) => currentTarget.select()}
        />
      </label>
      <p>Its versions, settings and domains stay. Links that you have shared stop working.</p>
    </Form>
  )
}
