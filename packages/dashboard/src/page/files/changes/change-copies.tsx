/** Sets how many machines keep some names. */
import type { ListedRequest } from '@pinset/client'
import { ALL_PEERS } from '@pinset/interface'
import { countText } from '@pinset/model'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'

import { client, cluster } from '../../app.ts'
import { type Action, Form } from '../../parts/dialog.tsx'
import { versionText } from '../../text.ts'
import { runBatch, subjectOf } from './batch.tsx'
import { type ChangeProps, readVersions, type Target, TargetList, writeEach } from './targets.tsx'

/** @param shown - the open version. Its number of copies is chosen at first. */
export function ChangeCopies(props: ChangeProps & { readonly shown?: ListedRequest }): JSX.Element {
  const { targets, onSuccess, shown } = props
  const [chosen, setChosen] = useState(shown?.replicationFactorMax)
  const subject = subjectOf(targets)
  const counts = cluster.members.value.map((_, at) => at + 1)
  const choices = shown?.isSharded === true ? counts : [...counts, ALL_PEERS]

  const run: Action = async (field, task) => {
    const copies = Number(field('copies'))
    const steps = [setCopies.bind(undefined, copies), checkCopies.bind(undefined, copies)]
    const success = `${subject} will be kept on ${copiesText(copies)}`
    await runBatch({ items: targets, steps, success, onSuccess }, task)
  }

  return (
    <Form title={`Copies of ${subject}`} action="Change" mayStop run={run}>
      <TargetList targets={targets} />
      <label>
        Keep each version on
        <select
          name="copies"
          required
          value={chosen ?? ''}
          onChange={({ currentTarget }) => setChosen(Number(currentTarget.value))}
        >
          <option value="" disabled>
            Choose…
          </option>
          {choices.map((copies) => (
            <option key={copies} value={copies}>
              {copiesText(copies)}
            </option>
          ))}
        </select>
      </label>
      <p class="soft">A machine gives up its copy only after the remaining copies are verified.</p>
      {chosen === 1 && <p class="note is-warning">With one copy, a broken disk loses these files.</p>}
    </Form>
  )
}

async function setCopies(copies: number, target: Target, signal: AbortSignal): Promise<void> {
  const change = { replicationFactorMin: copies, replicationFactorMax: copies }
  await writeEach(await readVersions(target, signal), (id) => client.changeRequest(id, change, { signal }))
}

/** @throws {Error} when a version will have another number of copies. */
async function checkCopies(copies: number, target: Target, signal: AbortSignal): Promise<void> {
  for (const version of await readVersions(target, signal)) {
    if (version.replicationFactorMax !== copies) {
      throw new Error(`somebody has added or changed ${versionText(version)} in the meantime. Repeat this.`)
    }
    if (copies === ALL_PEERS || version.isSharded === true) continue

    const kept = version.allocations.length || ALL_PEERS
    if (kept === ALL_PEERS || kept > copies) {
      throw new Error(`it is set, but another pin keeps the content of ${versionText(version)} on ${copiesText(kept)}.`)
    }
  }
}

function copiesText(copies: number): string {
  return copies === ALL_PEERS ? 'all machines' : countText(copies, 'machine')
}
