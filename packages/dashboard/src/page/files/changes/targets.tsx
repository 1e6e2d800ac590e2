/** The requests to which a dialog applies. The list of names and the page of a name share their dialogs. */
import type { ListedName, ListedRequest, RequestFilters } from '@pinset/client'
import { UNNAMED } from '@pinset/interface'
import { countText } from '@pinset/model'
import type { JSX } from 'preact'

import { client, pins } from '../../app.ts'
import { allOf, reasonOf, shortId, titleOf } from '../../text.ts'

const MAX_TITLES = 10

/** A name, as the person has seen it. */
export interface Target extends Pick<ListedName, 'name' | 'owner' | 'versions' | 'createdMs'> {
  readonly title: string
  readonly filters: Pick<RequestFilters, 'name' | 'owner' | 'cid'>
}

export interface ChangeProps {
  readonly targets: readonly Target[]
  readonly onSuccess?: () => void
}

/** @param isByCid - the row represents only the versions with its CID. */
export function rowToTarget(row: ListedName, isByCid: boolean): Target {
  const { name, owner, cid } = row
  const title = titleOf(row)

  if (name === UNNAMED) {
    const scope = row.versions > 1 ? ` (${row.versions} pins, of all owners)` : ''
    return { ...row, title: `${title}${scope}`, filters: { name, cid } }
  }
  if (isByCid) return { ...row, title: `${title} (only ${shortId(cid.toString())})`, filters: { name, owner, cid } }
  return { ...row, title, filters: { name, owner } }
}

/** All versions of the open name. For a pin without a name, only the requests of its owner. */
export function versionsToTarget(shown: ListedRequest, versions: readonly ListedRequest[]): Target {
  const { name, owner, cid } = shown
  const own = versions.filter((each) => each.owner === owner)
  const { createdMs } = own[0] ?? shown

  const filters = { name, owner, cid: name === UNNAMED ? cid : undefined }
  return { name, owner, createdMs, versions: own.length, title: titleOf(shown), filters }
}

/**
 * @returns the present requests of the target, the newest first.
 * @throws {Error} when there is none.
 */
export async function readVersions({ filters }: Target, signal: AbortSignal): Promise<readonly ListedRequest[]> {
  const versions = await Array.fromAsync(client.requests({ ...filters, consistency: 'linearizable', signal }))
  if (versions.length === 0) throw new Error('somebody has renamed or removed it in the meantime')
  return versions
}

/**
 * Writes the oldest version first. So a failure leaves the newest version as it was, and a website never falls back to
 * an old version.
 *
 * @throws {Error} at the first failure. Its message says how many versions are done.
 */
export async function writeEach(
  versions: readonly ListedRequest[],
  write: (id: string) => Promise<unknown>,
): Promise<void> {
  for (const [done, { id }] of versions.toReversed().entries()) {
    try {
      await write(id)
    } catch (cause) {
      if (done === 0) throw cause
      throw new Error(`done for ${done} of ${versions.length} versions. At the next one: ${reasonOf(cause)}`, { cause })
    }
  }
}

/** Names the targets, because the dialog hides the list. Shows nothing for a single target. */
export function TargetList({ targets }: ChangeProps): JSX.Element | null {
  if (targets.length === 1) return null

  const titles = targets.slice(0, MAX_TITLES).map(({ title }) => title)
  if (targets.length > MAX_TITLES) titles.push(countText(targets.length - MAX_TITLES, 'other'))
  return <p class="soft">{allOf(titles)}</p>
}

export function DomainWarning({ targets }: ChangeProps): JSX.Element | null {
  const domains = new Set(targets.flatMap((target) => pins.findDomains(target)).map(({ domain }) => domain))
  if (domains.size === 0) return null

  return <p class="note is-warning">Visitors of {allOf([...domains])} will no longer get this content.</p>
}
