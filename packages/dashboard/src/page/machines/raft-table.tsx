/** The members with their places in the Raft log. The members are asked only while this table is shown. */
import type { ClusterStatus, MemberLog } from '@pinset/interface'
import { nameOf, numberText } from '@pinset/model'
import type { JSX } from 'preact'

import { client } from '../app.ts'
import { useReading } from '../parts/hooks.ts'

const LOG_TITLES = ['Role', 'Term', 'Log index', 'Lag', 'Last snapshot']

export function RaftTable(props: { readonly status: ClusterStatus; readonly everyMs: number }): JSX.Element {
  const { status, everyMs } = props
  const { value, error } = useReading((signal) => Array.fromAsync(client.memberLogs({ signal })), { everyMs })
  const logs = error === undefined ? value : undefined
  const members = status.members.toSorted((a, b) => nameOf(a).localeCompare(nameOf(b), undefined, { numeric: true }))

  return (
    <section class="raft">
      <h2 id="raft-title" class="view-top row">
        Raft
      </h2>
      <div class="card small" role="group" aria-labelledby="raft-title" tabIndex={0}>
        <table aria-labelledby="raft-title">
          <thead>
            <tr>
              {['Machine', ...LOG_TITLES, 'Address', 'Peer id'].map((title) => (
                <th key={title} scope="col">
                  {title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {members.map((member) => (
              <tr key={member.peerId}>
                <th scope="row" dir="auto">
                  {nameOf(member)}
                </th>
                <LogCells log={logs?.find(({ peerId }) => peerId === member.peerId)} isRead={logs !== undefined} />
                <td class="raft-id">{member.addresses[0]?.replace(`/p2p/${member.peerId}`, '')}</td>
                <td class="raft-id">{member.peerId}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <p class="soft small">
        Lag counts the committed entries that a machine has not applied yet. Its last snapshot replaces the log up to
        that index.
      </p>
    </section>
  )
}

function LogCells({ log, isRead }: { readonly log: MemberLog | undefined; readonly isRead: boolean }): JSX.Element {
  if (log === undefined) {
    return (
      <td class="soft" colSpan={LOG_TITLES.length}>
        {isRead ? 'no response' : 'not known'}
      </td>
    )
  }

  return (
    <>
      <td>{log.role}</td>
      <td>{numberText(log.term)}</td>
      <td>{numberText(log.lastIndex)}</td>
      <td>{numberText(log.lag)}</td>
      <td>{log.snapshotIndex === null ? 'none' : numberText(log.snapshotIndex)}</td>
    </>
  )
}
