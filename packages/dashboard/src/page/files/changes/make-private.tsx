/** Makes names private, and then checks that no other pin publishes their content. */
import type { ContentVisibility } from '@pinset/interface'
import { visibilityOf } from '@pinset/model'
import type { JSX } from 'preact'

import { client, cluster } from '../../app.ts'
import { type Action, Form } from '../../parts/dialog.tsx'
import { allOf, versionText } from '../../text.ts'
import { runBatch, subjectOf } from './batch.tsx'
import { type ChangeProps, DomainWarning, readVersions, type Target, TargetList, writeEach } from './targets.tsx'

export function MakePrivate({ targets, onSuccess }: ChangeProps): JSX.Element {
  const subject = subjectOf(targets)
  const [verb, pronoun] = targets.length === 1 ? ['is', 'it'] : ['are', 'them']
  const success = cluster.hasKubo.value
    ? `${subject} ${verb} set to private, but a public folder may still contain ${pronoun}`
    : `${subject} ${verb} private`
  const run: Action = (_, task) =>
    runBatch({ items: targets, steps: [makePrivate, checkPrivate], success, onSuccess }, task)

  return (
    <Form title={`Make ${subject} private?`} action="Make private" mayStop run={run}>
      <TargetList targets={targets} />
      <p>
        Each version will need a token or a link. Other IPFS nodes keep what they have fetched, and parts that another
        public pin has stay public.
      </p>
      <DomainWarning targets={targets} />
      {cluster.hasKubo.value && (
        <p class="note is-warning">
          A machine with a Kubo still gives it to every IPFS node that can reach it. A public folder may also still
          contain it, and such a machine cannot tell. Check your public folders yourself.
        </p>
      )}
    </Form>
  )
}

async function makePrivate(target: Target, signal: AbortSignal): Promise<void> {
  // The newest version may be private already, but its change also sets the visibility of the name.
  const versions = (await readVersions(target, signal)).filter((each, at) => at === 0 || each.visibility !== 'private')
  await writeEach(versions, (id) => client.changeRequest(id, { visibility: 'private' }, { signal }))
}

/** @throws {Error} when a version is still public, or may be. */
async function checkPrivate(target: Target, signal: AbortSignal): Promise<void> {
  const unchecked = new Set<string>()
  for (const version of await readVersions(target, signal)) {
    const found = await client.visibility(version.cid, { consistency: 'linearizable', signal })
    if (found.visibility === 'public') {
      throw new Error(`the content of ${versionText(version)} is still public. ${await explainPublic(found, signal)}`)
    }
    for (const name of found.uncheckedPeers ?? []) unchecked.add(name)
  }

  // A repeat would not help with a Kubo, so the form and its final message warn of it.
  for (const { name, ipfs } of cluster.peers.value.values()) {
    if (ipfs?.servesEverybody === true) unchecked.delete(name)
  }
  if (unchecked.size > 0) {
    throw new Error(
      `it is set to private, but ${allOf([...unchecked])} could not be asked whether a public folder contains it. Repeat this later.`,
    )
  }
}

async function explainPublic({ reason, publicPin: cid }: ContentVisibility, signal: AbortSignal): Promise<string> {
  const requests = cid === undefined ? [] : await Array.fromAsync(client.requests({ cid, signal }))
  const other = requests.find((request) => visibilityOf(request) === 'public')
  const relation = reason === 'parent' ? 'contains it' : 'has the same content'

  if (other === undefined) return `A public pin of another owner ${relation}. Ask an administrator to make it private.`
  return `The public pin ${versionText(other)} ${relation}. Make that pin private too.`
}
