/** Invites a machine, and lists the invitations that still work. Only for administrators. */
import {
  type ClusterStatus,
  type CreatedInvitation,
  type OpenInvitation,
  type PeerId,
  PREPARED_INVITATION,
} from '@pinset/interface'
import { isPrivateAddress, nameOf } from '@pinset/model'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'

import { useApp } from '../app.ts'
import { Copyable, FormDialog } from '../parts/forms.tsx'
import { Plus, StateMark } from '../parts/icons.tsx'
import { usePolling } from '../parts/polling.ts'
import { blocked } from '../summary.ts'
import { DAY_MS, reasonOf, timeText } from '../text.ts'

/** A shell needs no quotes for such a name. */
const NAME_PATTERN = String.raw`[\p{L}\p{N}][\p{L}\p{N}._\-]*`

interface Invited extends CreatedInvitation {
  /** The members at the time of the invitation. */
  readonly before: readonly PeerId[]
}

export function InviteButton({ status }: { readonly status: ClusterStatus }): JSX.Element {
  const [isInviting, setIsInviting] = useState(false)
  return (
    <>
      <button type="button" class="button" disabled={blocked(status) !== null} onClick={() => setIsInviting(true)}>
        <Plus /> Invite a machine
      </button>
      {isInviting && <InviteDialog status={status} onClose={() => setIsInviting(false)} />}
    </>
  )
}

export function OpenInvitations(): JSX.Element | null {
  const { session, notices } = useApp()
  const [open, setOpen] = useState<readonly OpenInvitation[]>([])
  const refresh = usePolling(async (signal) => {
    setOpen(await Array.fromAsync(session.client.invitations({ signal })))
  })
  const revoke = async (invitation: OpenInvitation): Promise<void> => {
    await session.client.rmInvitation(invitation.id).then(
      () => notices.show(`The invitation for ${guestOf(invitation)} does not work any more`),
      (error: unknown) => notices.show(reasonOf(error), { isError: true }),
    )
    refresh()
  }
  if (open.length === 0) return null
  return (
    <ul class="invitations" aria-label="Open invitations">
      {open.map((invitation) => (
        <li key={invitation.id}>
          <StateMark mark="waiting" size={18} />
          <span>
            Invitation for <b dir="auto">{guestOf(invitation)}</b>
            {invitation.name !== PREPARED_INVITATION && `, until ${timeText(invitation.expireAtMs)}`}
          </span>
          {invitation.name !== PREPARED_INVITATION && (
            <button
              type="button"
              class="link"
              aria-label={`Revoke the invitation for ${guestOf(invitation)}`}
              onClick={() => void revoke(invitation)}
            >
              Revoke
            </button>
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

interface InviteProps {
  readonly status: ClusterStatus
  readonly onClose: () => void
}

function InviteDialog({ status, onClose }: InviteProps): JSX.Element {
  const { session } = useApp()
  const [invited, setInvited] = useState<Invited | null>(null)
  const run = async (field: (name: string) => string): Promise<void> => {
    const name = field('name')
    if (status.members.some((member) => member.name === name))
      throw new Error(`the cluster has a machine with the name ${name}. Choose another name`)
    const expireAtMs = Date.now() + Number(field('validMs'))
    const created = await session.client.invite({ name, expireAtMs, mayBeAway: field('mayBeAway') !== '' })
    setInvited({ ...created, before: status.members.map(({ peerId }) => peerId) })
  }
  if (invited === null)
    return (
      <FormDialog title="Invite a machine" action={{ label: 'Create the invitation', run }} onClose={onClose}>
        <InviteFields />
      </FormDialog>
    )
  const { name } = invited.invitation
  const joined = status.members.find((member) => member.name === name && !invited.before.includes(member.peerId))
  return (
    <FormDialog title={joined === undefined ? `Run this on ${name}` : `${nameOf(joined)} has joined`} onClose={onClose}>
      {joined === undefined ? (
        <JoinCommand invited={invited} status={status} />
      ) : (
        <p class="form-state">
          <StateMark mark="done" /> The cluster has {status.members.length} machines now.
        </p>
      )}
    </FormDialog>
  )
}

function InviteFields(): JSX.Element {
  return (
    <>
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
    </>
  )
}

function JoinCommand({ invited, status }: { readonly invited: Invited; readonly status: ClusterStatus }): JSX.Element {
  const { name, expireAtMs } = invited.invitation
  const addresses = status.members.flatMap((member) => member.addresses)
  return (
    <>
      <p>
        Install Pinset on {name}, and paste this command into a terminal there. <b>Keep it secret:</b> whoever has it
        can join, and read or remove all files. You cannot see it again.
      </p>
      <Copyable noun="command" text={`pinset init --name ${name} --join ${invited.token} && pinset start`} />
      {addresses.every(isPrivateAddress) && (
        <p class="soft">
          It works only in the local network. For a machine outside, first forward a port on your router, and set{' '}
          <code>cluster.announce</code>.
        </p>
      )}
      <p class="form-state" role="status">
        <StateMark mark="waiting" /> Waiting for {name}. The command works until {timeText(expireAtMs)}, also if you
        close this dialog.
      </p>
    </>
  )
}
