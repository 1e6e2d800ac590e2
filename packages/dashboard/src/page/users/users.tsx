/** The view "Users": who has a token, and how much they store. Only for administrators. */
import { ADMIN_OWNER, type UserWithUsage } from '@pinset/interface'
import { numberText, usageText } from '@pinset/model'
import type { JSX } from 'preact'

import { client, cluster, notices, session } from '../app.ts'
import { Form, openDialog } from '../parts/dialog.tsx'
import { Alert, Button } from '../parts/elements.tsx'
import { useReading } from '../parts/hooks.ts'
import { timeText } from '../text.ts'
import { AddUser, SCOPE_NAMES } from './add-user.tsx'

/** A cluster can have 100,000 users. */
const MAX_USERS = 500
const REFRESH_MS = 15_000

export function Users(): JSX.Element {
  const { value: users, error, refresh } = useReading(readUsers, { everyMs: REFRESH_MS })
  const add = (): void => openDialog(<AddUser onAdded={refresh} />)
  return (
    <section class="view" aria-labelledby="users-title">
      <div class="view-top row wraps spread">
        <h2 id="users-title">Users</h2>
        <Button label="Add a user" icon="plus" disabled={cluster.isBlocked.value} onClick={add} />
      </div>
      <Alert text={error} />
      {users?.length === 0 && (
        <p class="soft">There are no users yet. People and programs on other computers need the token of a user.</p>
      )}
      {users !== undefined && users.length > 0 && (
        <ul class="rows card">
          {users.slice(0, MAX_USERS).map((user) => (
            <User key={user.name} user={user} users={users} onRemoved={refresh} />
          ))}
        </ul>
      )}
      {users !== undefined && users.length > MAX_USERS && (
        <p class="soft">
          These are the first {numberText(MAX_USERS)} users. <code>pinset users ls</code> lists all.
        </p>
      )}
    </section>
  )
}

async function readUsers(signal: AbortSignal): Promise<readonly UserWithUsage[]> {
  const found = []
  for await (const user of client.users({ signal })) {
    found.push(user)
    if (found.length > MAX_USERS) break
  }
  return found
}

interface UserProps {
  readonly user: UserWithUsage
  readonly users: readonly UserWithUsage[]
  readonly onRemoved: () => void
}

function User(props: UserProps): JSX.Element {
  const { user } = props
  const { name, scope, owner, expireAtMs } = user
  const hasOwnPins = scope === 'pin' || scope === 'add'
  const facts = [
    hasOwnPins && owner !== name && `Shares the pins of ${owner === ADMIN_OWNER ? 'the administrators' : owner}`,
    hasOwnPins && owner !== ADMIN_OWNER && usageText(user),
    expireAtMs !== null && `${expireAtMs <= Date.now() ? 'Expired' : 'Expires'} ${timeText(expireAtMs)}`,
  ]

  return (
    <li class="user">
      <h3 dir="auto">{name}</h3>
      <p>{SCOPE_NAMES[scope].name}</p>
      <p class="soft small">{facts.filter(Boolean).join(' · ')}</p>
      <Button
        label="Remove"
        look="small danger"
        aria-label={`Remove ${name}`}
        disabled={cluster.isBlocked.value}
        onClick={() => openDialog(<RemoveUser {...props} />)}
      />
    </li>
  )
}

function RemoveUser({ user: { name, owner, pins }, users, onRemoved }: UserProps): JSX.Element {
  const others = users.filter((other) => other.owner === name && other.name !== name).map((other) => other.name)
  const run = async (): Promise<void> => {
    await client.rmUser(name)
    notices.show(`${name} was removed`)
    onRemoved()
  }

  return (
    <Form title={`Remove ${name}?`} action="Remove the user" isDangerous run={run}>
      <p>
        The token of {name} stops working at once, and so do the links that {name} has shared.
      </p>
      {owner === name && pins > 0 && <p>The files stay. A new user with this name gets them.</p>}
      {others.length > 0 && <p>These users keep their access to the files: {others.join(', ')}.</p>}
      {name === session.user.value.name && (
        <p class="error">You are signed in as this user, so you lose your access.</p>
      )}
    </Form>
  )
}
