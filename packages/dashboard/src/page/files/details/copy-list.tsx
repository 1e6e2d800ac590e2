/** The copies of a pin on each machine, and why a copy has failed. */
import type { Pin, ShardCounts } from '@pinset/interface'
import { nameOf, shardsText } from '@pinset/model'
import type { JSX } from 'preact'

import { client, cluster, notices, session, statuses } from '../../app.ts'
import { copyOn } from '../../copies.ts'
import { DialogButton } from '../../parts/dialog.tsx'
import { Button, withCode } from '../../parts/elements.tsx'
import { useReading } from '../../parts/hooks.ts'
import { StateMark } from '../../parts/icons.tsx'
import { byName, readable, sentence, titleOf } from '../../text.ts'
import { ChangeCopies } from '../changes/change-copies.tsx'
import { versionsToTarget } from '../changes/targets.tsx'
import { Time } from '../controls.tsx'
import type { VersionProps } from './versions.tsx'

/** The search for missing files may take some seconds. */
const MISSING_FILES_MS = 60_000

export function CopyList({ shown, versions }: Pick<VersionProps, 'shown' | 'versions'>): JSX.Element {
  const info = statuses.all.value.get(shown.cid.toString())
  const copies = byName(cluster.members.value)
    .map((member) => ({ member, ...copyOn(member, shown, info) }))
    .filter(({ mark }) => mark !== 'elsewhere')
    .sort((a, b) => Number(a.mark === 'done') - Number(b.mark === 'done'))

  const reasons = copies.flatMap(({ reason }) => (reason === undefined ? [] : sentence(reason)))
  const sharedReason = reasons.length > 1 && new Set(reasons).size === 1 ? reasons[0] : undefined
  const recover = (): void => void notices.report(client.recover(shown.cid), `Trying ${titleOf(shown)} again`)

  return (
    <section class="panel card stack small" aria-labelledby="copies-title">
      <h2 id="copies-title">Copies</h2>
      {info?.shards && <p class="soft">Each machine keeps only parts: {shardsText(info.shards)}.</p>}
      {info?.shards && session.may('read') && <MissingFiles cid={shown.cid} missing={info.shards.missing} />}
      <ul class="copy-list">
        {copies.map(({ member, mark, share, text, reason, checkedMs }) => (
          <li key={member.peerId}>
            <StateMark mark={mark} share={share} />
            <strong dir="auto">{nameOf(member)}</strong>
            <span class="soft">
              {text}
              {checkedMs !== undefined && (
                <>
                  , checked <Time ms={checkedMs} />
                </>
              )}
            </span>
            {reason !== undefined && sharedReason === undefined && <p class="reason">{withCode(sentence(reason))}</p>}
          </li>
        ))}
      </ul>
      {sharedReason !== undefined && <p class="reason">{withCode(sharedReason)}</p>}
      {session.may('pin') && (
        <div class="actions row wraps">
          {reasons.length > 0 && <Button label="Try again now" look="small" onClick={recover} />}
          <DialogButton
            label="Change copies"
            form={<ChangeCopies targets={[versionsToTarget(shown, versions)]} shown={shown} />}
          />
        </div>
      )}
    </section>
  )
}

/** Names the files in the shards that no running machine has. */
function MissingFiles({ cid, missing }: Pick<Pin, 'cid'> & Pick<ShardCounts, 'missing'>): JSX.Element | null {
  const read = async (signal: AbortSignal): Promise<readonly string[] | undefined> => {
    if (missing.length === 0) return undefined
    return (await client.status(cid, { missingPaths: true, signal })).shards?.missingPaths
  }
  const { value: paths = [] } = useReading(read, { key: [cid, ...missing].join(), everyMs: MISSING_FILES_MS })
  if (paths.length === 0) return null

  return (
    <div class="note is-warning stack">
      <strong id="missing-title">Missing, wholly or in part</strong>
      <ul aria-labelledby="missing-title">
        {paths.map((path) => (
          <li key={path}>{readable(path)}</li>
        ))}
      </ul>
      <p>
        More files may be missing. Start the machines that are off, or add the files again. <code>pinset get</code>{' '}
        saves the rest.
      </p>
    </div>
  )
}
