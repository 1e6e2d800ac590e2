/** Invites a machine, and lists the invitations that still work. Only for administrators. */
import { type CreatedInvitation, type OpenInvitation, type PeerId, PREPARED_INVITATION } from '@pinset/interface'
import { isPrivateAddress, nameOf } from '@pinset/model'
import type { JSX } from 'preact'

import { client, cluster, notices } from '../app.ts'
import { Copyable } from '../parts/copy.tsx'
import { type Field, Form, openDialog } from '../parts/dialog.tsx'
import { Button } from '../parts/elements.tsx'
import { useReading } from '../parts/hooks.ts'
import { StateMark } from '../parts/icons.tsx'
import { DAY_MS, timeText } from '../text.ts'

/** A shell needs no quotes for such a name. */
const NAME_PATTERN = String.raw`[\p{L}\p{N}][\p{L}\p{N}._\-]*`
const REFRESH_MS = 3000

export function OpenInvitations(): JSX.Element | null {
  const read = (signal: AbortSignal): Promise<OpenInvitation[]> => Array.fromAsync(client.invitations({ signal }))
  const { value: open = [], refresh } = useReading(read, { everyMs: REFRESH_MS })

  const revoke = async (invitation: OpenInvitation): Promise<void> => {
    const message = `The invitation for ${guestOf(invitation)} does not work any more`
    await notices.report(client.rmInvitation(invitation.id), message)
    refresh()
  }
  if (open.length === 0) return null

  return (
    <ul class="invitations stack" aria-label="Open invitations">
      {open.map((invitation) => (
        <li key={invitation.id} class="row">
          <StateMark mark="waiting" />
          <span class="grow">
            Invitation for <b dir="auto">{guestOf(invitation)}</b>
            {invitation.name !== PREPARED_INVITATION && `, until ${timeText(invitation.expireAtMs)}`}
          </span>
          {invitation.name !== PREPARED_INVITATION && (
            <Button
              label="Revoke"
              look="link"
              aria-label={`Revoke the invitation for ${guestOf(invitation)}`}
              onClick={() => void revoke(invitation)}
            />
          )}
        </li>
      ))}
    </ul>
  )
}

function guestOf({ name }: OpenInvitation): string {
  if (name === PREPARED_INVITATION) return 'machines with the prepared secret'
  return name === '' ? 'any machine' : name
}

async function invite(field: Field): Promise<void> {
  const name = field('name')
  const members = cluster.members.value
  if (members.some((member) => member.name === name)) {
    throw new Error(`the cluster has a machine with the name ${name}. Choose another name`)
  }

  const expireAtMs = Date.now() + Number(field('validMs'))
  const created = await client.invite({ name, expireAtMs, mayBeAway: field('mayBeAway') !== '' })
  openDialog(<JoinCommand {...created} before={members.map(({ peerId }) => peerId)} />)
}

export function Invite(): JSX.Element {
  return (
    <Form title="Invite a machine" action="Create the invitation" run={invite}>
      <label>
        Name of the new machine
        <input
          name="name"
          required
          maxLength={63}
          pattern={NAME_PATTERN}
          title="Letters, digits, dots, hyphens and underscores, such as attic-2"
          autocomplete="off"
          autocapitalize="off"
        />
      </label>
      <label>
        The invitation works once, within
        <select name="validMs">
          <option value={DAY_MS}>a day</option>
          <option value={DAY_MS / 24}>an hour</option>
          <option value={7 * DAY_MS}>a week</option>
        </select>
      </label>
      <label class="choice">
        <input type="checkbox" name="mayBeAway" />
        <span>
          It may be off for weeks <small>For a laptop. The cluster does not rely on such a machine.</small>
        </span>
      </label>
    </Form>
  )
}

/** @param before - the members at the time of the invitation. */
function JoinCommand(props: CreatedInvitation & { readonly before: readonly PeerId[] }): JSX.Element {
  const { invitation, token, before } = props
  const { name, expireAtMs } = invitation
  const members = cluster.members.value
  const joined = members.find((member) => member.name === name && !before.includes(member.peerId))
  if (joined !== undefined) {
    return (
      <Form title={`${nameOf(joined)} has joined`}>
        <p class="row">
          <StateMark mark="done" size={22} /> The cluster has {members.length} machines now.
        </p>
      </Form>
    )
  }

  return (
    <Form title={`Run this on ${name}`}>
      <p>
        Install Pinset on {name}, and paste this command into a terminal there. <b>Keep it secret:</b> whoever has it
        can join, and read or remove all files. You cannot see it again.
      </p>
      <Copyable noun="command" text={`pinset up --name ${name} ${token}`} />
      <p class="soft">
        For a container, set <code>PINSET_JOIN</code> to the last word of this command, and <code>PINSET_NAME</code> to
        the name.
      </p>
      {members.every(({ addresses }) => addresses.every(isPrivateAddress)) && (
        <p class="soft">
          It works only in the local network. For a machine outside, first forward a port on your router, and set{' '}
          <code>cluster.announce</code>.
        </p>
      )}
      <p class="row" role="status">
        <StateMark mark="waiting" size={22} /> Waiting for {name}. The command works until {timeText(expireAtMs)}, also
        if you close this dialog.
      </p>
    </Form>
  )
}
