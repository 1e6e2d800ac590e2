/** Removes names, but only the versions that the person has seen. */
import { NotFoundError } from '@pinset/interface'
import { countText, sumBy } from '@pinset/model'
import type { JSX } from 'preact'

import { client, removals } from '../../app.ts'
import { type Action, Form } from '../../parts/dialog.tsx'
import { runBatch, subjectOf } from './batch.tsx'
import { type ChangeProps, DomainWarning, readVersions, type Target, TargetList, writeEach } from './targets.tsx'

export function Remove({ targets, onSuccess }: ChangeProps): JSX.Element {
  const subject = subjectOf(targets)
  const count = sumBy(targets, ({ versions }) => versions)
  const action = `Remove ${countText(count, 'version')}`
  const success = `${subject} ${targets.length === 1 ? 'was' : 'were'} removed`
  const run: Action = (_, task) => runBatch({ items: targets, steps: [remove], success, onSuccess }, task)

  return (
    <Form title={`Remove ${subject}?`} action={action} isDangerous mayStop run={run}>
      <TargetList targets={targets} />
      <p>
        For 7 days, you can bring the versions back under “Recently removed”. But a machine that needs room may delete
        their content earlier.
      </p>
      <DomainWarning targets={targets} />
    </Form>
  )
}

async function remove(target: Target, signal: AbortSignal): Promise<void> {
  const versions = (await readVersions(target, signal)).filter(({ id }) => !removals.has(id))
  const seen = versions.filter(({ createdMs }) => createdMs <= target.createdMs)
  // An import adds versions with old dates.
  if (seen.length > target.versions) throw new Error('it has more versions now, so none was removed. Look at it first.')

  let missing = 0
  const countMissing = (error: unknown): void => {
    if (!(error instanceof NotFoundError)) throw error
    missing += 1
  }
  await writeEach(seen, (id) => client.rmRequest(id, { signal }).catch(countMissing))

  if (missing > 0) throw new Error(`somebody has renamed or removed ${countText(missing, 'version')} in the meantime.`)
  if (seen.length < versions.length) {
    throw new Error('somebody has added a version in the meantime. Only the older versions were removed.')
  }
}
