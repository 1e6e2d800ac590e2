/** The versions of a name, and the buttons that roll back and remove them. */
import { ApiError, type ListedRequest } from '@pinset/client'
import { ADMIN_OWNER, KEEP_ALL, UNDATED, UNNAMED } from '@pinset/interface'
import { bytesText, countText, numberText, ownerToName } from '@pinset/model'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'

import { client, notices, pins, removals, session } from '../../app.ts'
import { Form, openDialog } from '../../parts/dialog.tsx'
import { Button } from '../../parts/elements.tsx'
import { inNewest, type Place, placeToHash } from '../../state/place.ts'
import { allOf, titleOf, versionText } from '../../text.ts'
import { Remove } from '../changes/remove.tsx'
import { versionsToTarget } from '../changes/targets.tsx'
import { Pager, Time } from '../controls.tsx'

/** The page reads the newest versions up to this number. */
export const MAX_VERSIONS = 1000
const PAGE_VERSIONS = 6

export interface VersionProps {
  readonly place: Place
  readonly shown: ListedRequest
  /** The newest first. Pins without a name are the requests of several owners for one CID. */
  readonly versions: readonly ListedRequest[]
}

/** @param others - other requests for the CID of `shown`. */
export function Versions(props: VersionProps & { readonly others: readonly ListedRequest[] }): JSX.Element | null {
  const { place, shown, versions, others } = props
  const [turned, setTurned] = useState({ id: '', page: 0 })
  const wanted = turned.id === shown.id ? turned.page : Math.floor(versions.indexOf(shown) / PAGE_VERSIONS)
  const page = Math.min(wanted, Math.ceil(versions.length / PAGE_VERSIONS) - 1)
  const rows = versions.slice(page * PAGE_VERSIONS, (page + 1) * PAGE_VERSIONS)

  const isNamed = shown.name !== UNNAMED
  const keep = versions[0]?.keep ?? KEEP_ALL
  const otherNames = others.filter(({ name, owner }) => name !== shown.name || (isNamed && owner !== shown.owner))
  const hashOf = (each: ListedRequest): string => {
    if (!isNamed) return placeToHash({ ...place, owner: ownerToName(each.owner) })
    return placeToHash({ ...inNewest(place), version: each === versions[0] ? undefined : each.version })
  }

  return (
    <section class="panel card stack small" aria-labelledby="versions-title">
      <h2 id="versions-title">{isNamed ? 'Versions' : 'Pins without a name'}</h2>
      <ol class="version-list">
        {rows.map((each) => (
          <li key={each.id}>
            <a href={hashOf(each)} aria-current={each === shown}>
              <strong>{isNamed ? `Version ${each.version}` : ownerToName(each.owner)}</strong>{' '}
              <span class="soft">
                {each.createdMs !== UNDATED && <Time ms={each.createdMs} />}
                {each.isPartial && ', partial'}
                {each.successor !== null && ', being replaced'}
              </span>{' '}
              <span class="soft">{each.bytes !== null && bytesText(each.bytes)}</span>
            </a>
          </li>
        ))}
      </ol>
      <Pager
        label="versions"
        first={page * PAGE_VERSIONS}
        count={rows.length}
        total={versions.length}
        onTurn={(step) => setTurned({ id: shown.id, page: page + step })}
      />
      {versions.length === MAX_VERSIONS && (
        <p class="soft">
          These are the newest {numberText(MAX_VERSIONS)}. <code>pinset versions</code> lists all.
        </p>
      )}
      {keep !== KEEP_ALL && <p class="soft">The cluster keeps only the newest {countText(keep, 'version')}.</p>}
      {otherNames.length > 0 && (
        <p class="soft">The same content is also pinned as {allOf(otherNames.map(labelOf))}.</p>
      )}
      {session.may('pin') && <RemoveButtons {...props} isShared={others.length > 0} />}
    </section>
  )
}

function labelOf(request: ListedRequest): string {
  const label = request.name === UNNAMED ? 'a pin without a name' : versionText(request)
  return request.owner === ADMIN_OWNER ? label : `${label} of ${request.owner}`
}

/** One version has an undo. All versions, and the last version of a published name, need a confirmation. */
function RemoveButtons(props: VersionProps & { readonly isShared: boolean }): JSX.Element {
  const { place, shown, versions, isShared } = props
  const { name, version } = shown
  const title = titleOf(shown)
  const domains = pins.findDomains(shown)
  const isLast = versions.length === 1

  const askForAll = (): void =>
    openDialog(<Remove targets={[versionsToTarget(shown, versions)]} onSuccess={() => location.replace('#')} />)
  const removeOne = ({ detail: clicks }: MouseEvent): void => {
    // The second click of a double click would remove the next version, and end the undo of this one.
    if (clicks > 1) return
    if (isLast && domains.length > 0) return askForAll()

    const remark = isShared ? '. Another pin keeps the content' : ''
    removals.remove(shown, isLast || name === UNNAMED ? title : `version ${version} of ${title}`, remark)

    const rest = name === UNNAMED ? { ...place, owner: undefined } : inNewest(place)
    location.replace(isLast ? '#' : placeToHash(rest))
  }

  const label = name === UNNAMED ? 'Remove this pin' : `Remove version ${version}`
  const hasAll = !isLast && name !== UNNAMED && versions.length < MAX_VERSIONS
  return (
    <div class="actions row wraps">
      <Button label={isLast ? 'Remove from all machines' : label} look="small danger" onClick={removeOne} />
      {hasAll && <Button label="Remove all" look="small danger" onClick={askForAll} />}
    </div>
  )
}

/** Says that the shown version is not the newest one, and offers a rollback. */
export function OldVersion({ place, shown, versions }: VersionProps): JSX.Element | null {
  const [newest] = versions
  const { name, owner, version } = shown
  if (newest === undefined || newest === shown || name === UNNAMED) return null

  const newestHash = placeToHash(inNewest(place))
  const rollBack = async (): Promise<void> => {
    try {
      // `newest` is from the moment when the dialog was opened. The rollback fails if the name has other content by
      // now.
      const { request } = await client.rollback(name, { owner, version, ifNewest: newest.cid })
      notices.show(`Version ${request.version} has the content of version ${version}`)
      pins.refresh()
      location.assign(newestHash)
    } catch (error) {
      if (!(error instanceof ApiError && error.code === 'ERR_CONFLICT')) throw error
      throw new Error('the newest version has changed in the meantime, so nothing was rolled back. Look at it first.', {
        cause: error,
      })
    }
  }

  const question = (
    <Form title={`Roll back to version ${version}?`} action="Roll back" run={rollBack}>
      <p>
        This adds a new version with the content of version {version}.{' '}
        {newest.keep === KEEP_ALL
          ? `Version ${newest.version} stays, so you can return to it.`
          : `The cluster then keeps only the newest ${countText(newest.keep, 'version')}.`}
      </p>
    </Form>
  )
  const isSame = newest.cid.equals(shown.cid)

  return (
    <div class="note row wraps spread">
      <p>
        This is an old version. <a href={newestHash}>Version {newest.version}</a> is the newest
        {isSame ? ', and has the same content.' : '.'}
      </p>
      {session.may('pin') && !isSame && (
        <Button label={`Roll back to version ${version}`} look="small" onClick={() => openDialog(question)} />
      )}
    </div>
  )
}
