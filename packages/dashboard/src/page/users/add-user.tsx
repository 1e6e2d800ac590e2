/** Adds a user, and shows the token once. */
import type { AddedUser, Scope } from '@pinset/interface'
import { parseBytes } from '@pinset/model'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'

import { client } from '../app.ts'
import { Copyable } from '../parts/copy.tsx'
import { type Field, Form, openDialog } from '../parts/dialog.tsx'
import { DAY_MS } from '../text.ts'

export const SCOPE_NAMES: Readonly<Record<Scope, { readonly name: string; readonly detail: string }>> = {
  pin: { name: 'Own files', detail: 'Adds, reads and removes only their own files.' },
  add: { name: 'Only add', detail: 'For backups and build jobs. Cannot read or remove files.' },
  read: { name: 'Read everything', detail: 'Sees the files of all users, and changes nothing.' },
  admin: { name: 'Administrator', detail: 'Changes all files, machines and users.' },
}

export function AddUser({ onAdded }: { readonly onAdded: () => void }): JSX.Element {
  const [scope, setScope] = useState('pin')

  const run = async (field: Field): Promise<void> => {
    const maxBytes = field('maxBytes') === '' ? undefined : parseBytes(field('maxBytes'))
    if (maxBytes !== undefined && !Number.isSafeInteger(maxBytes)) {
      throw new Error('write the quota like 10 GB or 500 MB, or leave it empty')
    }

    const expireAtMs = field('days') === '' ? null : Date.now() + Number(field('days')) * DAY_MS
    const added = await client.addUser({ name: field('name'), scope: scope as Scope, maxBytes, expireAtMs })
    openDialog(<Token {...added} />)
    onAdded()
  }

  return (
    <Form title="Add a user" action="Add the user" run={run}>
      <label>
        Name of the person or program
        <input name="name" required maxLength={64} autocomplete="off" autocapitalize="off" />
      </label>
      <fieldset>
        <legend>Scope</legend>
        {Object.entries(SCOPE_NAMES).map(([value, { name, detail }]) => (
          <label key={value} class="choice">
            <input type="radio" name="scope" value={value} checked={value === scope} onChange={() => setScope(value)} />
            <span>
              {name} <small>{detail}</small>
            </span>
          </label>
        ))}
      </fieldset>
      <div class="form-pair">
        <label>
          The token expires
          <select name="days">
            <option value="">never</option>
            <option value={30}>in 30 days</option>
            <option value={365}>in a year</option>
          </select>
        </label>
        {(scope === 'pin' || scope === 'add') && (
          <label>
            Quota (optional)
            <input name="maxBytes" placeholder="such as 10 GB" autocomplete="off" />
          </label>
        )}
      </div>
    </Form>
  )
}

function Token({ user: { name }, token }: AddedUser): JSX.Element {
  return (
    <Form title={`The token of ${name}`}>
      <p>
        <b>Copy the token now.</b> Nobody can see it again.
      </p>
      <Copyable noun="token" text={token} />
      <p class="soft">
        With it, {name} can sign in to this page from another computer, if the API is open to it. The command{' '}
        <code>pinset</code> takes it from <code>PINSET_TOKEN</code>.
      </p>
    </Form>
  )
}
