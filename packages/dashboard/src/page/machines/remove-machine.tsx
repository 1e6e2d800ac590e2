/** Removes a machine as `pinset peers rm` does: only after other machines have verified copies of its pins. */
import { type MemberStatus, RefusedError } from '@pinset/interface'
import { nameOf, removalText } from '@pinset/model'
import type { JSX } from 'preact'

import { client, cluster, notices } from '../app.ts'
import { type Action, Form, openDialog } from '../parts/dialog.tsx'
import { withCode } from '../parts/elements.tsx'
import { factOf } from '../text.ts'

interface Props {
  readonly member: MemberStatus
}

export function RemoveMachine({ member }: Props): JSX.Element {
  const name = nameOf(member)
  if (member.peerId === cluster.here.value?.peerId) {
    return (
      <Form title={`${name} serves this page`}>
        <p>
          To remove it, open the page of another machine, or run <code>pinset leave</code> on {name}.
        </p>
      </Form>
    )
  }

  const run: Action = async (_, { signal, report }) => {
    try {
      report('Removing: checking the copies')
      for await (const left of client.rmPeer(member.peerId, { signal })) {
        report(left.problem ?? `Removing: ${removalText(left)}`)
      }
      notices.show(`${name} was removed`)
    } catch (error) {
      if (signal.aborted) {
        notices.show(
          'Stopped. Some pins may have moved. If the machine is still listed, run `pinset rebalance` in a minute',
        )
        return
      }
      if (!(error instanceof RefusedError)) throw error

      openDialog(<Refusal member={member} reason={factOf(error)} isLost={await isSilent(member)} />)
    }
  }

  return (
    <Form title={`Remove ${name}?`} action="Remove the machine" isDangerous mayStop run={run}>
      <p>
        {member.reachable
          ? 'First, the other machines get copies of its pins. This can take hours. Keep this dialog open until then.'
          : 'It does not answer, so the other machines replace its copies afterwards. Keep its disk until they have finished.'}
      </p>
      <p>The files stay on the disk of {name}. To join again, it needs a new invitation.</p>
    </Form>
  )
}

/** @param isLost - the machine does not answer. The page forces only such a removal, which cannot cost the quorum. */
function Refusal({
  member,
  reason,
  isLost,
}: Props & { readonly reason: string; readonly isLost: boolean }): JSX.Element {
  const name = nameOf(member)
  const title = `${name} is still needed`
  const warning = <p class="note is-warning">{withCode(reason)}</p>
  if (!isLost) return <Form title={title}>{warning}</Form>

  const force: Action = async (field) => {
    if (field('name') !== name) throw new Error(`type ${name} to confirm`)
    if (!(await isSilent(member))) throw new Error('the machine answers again. Cancel, and remove it without a loss.')

    await client.rmPeer(member.peerId, { force: true })
    notices.show(`${name} was removed`)
  }

  return (
    <Form title={title} action="Remove it anyway" isDangerous run={force}>
      {warning}
      <p>
        Go on only if its disk is gone for good. <b>The cluster loses the content that only {name} has.</b> The pins
        stay, so you can add their files again.
      </p>
      <label>
        To confirm, type the name of the machine
        <input name="name" required autocomplete="off" autocapitalize="off" spellcheck={false} />
      </label>
    </Form>
  )
}

async function isSilent({ peerId }: MemberStatus): Promise<boolean> {
  const { members } = await client.cluster()
  return members.some((member) => member.peerId === peerId && !member.reachable)
}
