/** The view "Users": who has a token, and how much they store. Only for administrators. */
import type { UserWithUsage } from '@pinset/interface'
import { numberText, usageText } from '@pinset/model'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'

import { useApp } from '../app.ts'
import { FormDialog } from '../parts/forms.tsx'
import { Plus } from '../parts/icons.tsx'
import { usePolling } from '../parts/polling.ts'
import { blocked } from '../summary.ts'
import { reasonOf, timeText } from '../text.ts'
import { AddUser, SCOPE_NAMES } from './add-user.tsx'

/** A cluster can have 100,000 users. */
const MAX_USERS = 500
const REFRESH_MS = 15_000

export function Users(): JSX.Element {
  const { session, cluster } = useApp()
  const [users, setUsers] = useState<readonly UserWithUsage[] | null>(null)
  const [error, setError] = useState('')
  const [dialog, setDialog] = useState<'add' | UserWithUsage | null>(null)
  const refresh = usePolling(async (signal) => {
    try {
      const found = []
      for await (const user of session.client.users({ signal })) if (found.push(user) > MAX_USERS) break
      setUsers(found)
      setError('')
    } catch (cause) {
      setError(reasonOf(cause))
    }
  }, REFRESH_MS)
  const status = cluster.status.value
  const isBlocked = status === null || blocked(status) !== null
  const close = (): void => {
    setDialog(null)
    refresh()
  }
  return (
    <section class="view" aria-labelledby="users-title">
      <div class="view-top">
        <h2 id="users-title">Users</h2>
        <button type="button" class="button" disabled={isBlocked} onClick={() => setDialog('add')}>
          <Plus /> Add a user
        </button>
      </div>
      {error !== '' && (
        <p class="error" role="alert">
          {error}
        </p>
      )}
      {users?.length === 0 && (
        <p class="soft">There are no users yet. People and programs on other computers need the token of a user.</p>
      )}
      {users !== null && users.length > 0 && (
        <ul class="rows">
          {users.slice(0, MAX_USERS).map((user) => (
            <User key={user.name} user={user} isBlocked={isBlocked} onRemove={() => setDialog(user)} />
          ))}
        </ul>
      )}
      {users !== null && users.length > MAX_USERS && (
        <p class="soft">
          These are the first {numberText(MAX_USERS)} users. <code>pinset users ls</code> lists all.
        </p>
      )}
      {dialog === 'add' && <AddUser onClose={close} />}
      {dialog !== 'add' && dialog !== null && <RemoveUser user={dialog} users={users ?? []} onClose={close} />}
    </section>
  )
}

interface UserProps {
  readonly user: UserWithUsage
  readonly isBlocked: boolean
  readonly onRemove: () => void
}

function User({ user, isBlocked, onRemove }: UserProps): JSX.Element {
  const { name, scope, owner, expireAtMs } = user
  const hasOwnPins = scope === 'pin' || scope === 'add'
  const facts = [
    hasOwnPins && owner !== name && `Shares the pins of ${owner || 'the administrators'}`,
    hasOwnPins && owner !== '' && usageText(user),
    expireAtMs !== null && `${expireAtMs <= Date.now() ? 'Expired' : 'Expires'} ${timeText(expireAtMs)}`,
  ]
  return (
    <li class="user">
      <h3 dir="auto">{name}</h3>
      <p>{SCOPE_NAMES[scope].name}</p>
      <p class="soft">{facts.filter(Boolean).join(' · ')}</p>
      <button type="button" class="button danger" aria-label={`Remove ${name}`} disabled={isBlocked} onClick={onRemove}>
        Remove
      </button>
    </li>
  )
}

interface RemoveProps {
  readonly user: UserWithUsage
  readonly users: readonly UserWithUsage[]
  readonly onClose: () => void
}

function RemoveUser({ user: { name, owner, pins }, users, onClose }: RemoveProps): JSX.Element {
  const { session, notices } = useApp()
  const others = users.filter((other) => other.owner === name && other.name !== name).map((other) => other.name)
  const run = async (): Promise<void> => {
    await session.client.rmUser(name)
    notices.show(`${name} was removed`)
    onClose()
  }
  return (
    <FormDialog
      title={`Remove ${name}?`}
      action={{ label: 'Remove the user', isDangerous: true, run }}
      onClose={onClose}
    >
      <p>
        The token of {name} stops working at once, and so do the links that {name} has shared.
      </p>
      {owner === name && pins > 0 && <p>The files stay. A new user with this name gets them.</p>}
      {others.length > 0 && <p>These users keep their access to the files: {others.join(', ')}.</p>}
      {name === session.userName.value && <p class="error">You are signed in as this user, so you lose your access.</p>}
    </FormDialog>
  )
}
