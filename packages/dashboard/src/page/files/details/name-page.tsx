/** One name: the files of one version, all versions, the copies, and who gets the content. */
import type { ListedRequest } from '@pinset/client'
import { ADMIN_OWNER, type Pin, UNDATED, UNNAMED, UNNUMBERED } from '@pinset/interface'
import { bytesText, isReservedOwner, ownerToName } from '@pinset/model'
import type { JSX } from 'preact'

import { client, cluster, removals, session, statuses } from '../../app.ts'
import { copiesOf } from '../../copies.ts'
import { DialogButton } from '../../parts/dialog.tsx'
import { Alert } from '../../parts/elements.tsx'
import { useReading, useTask } from '../../parts/hooks.ts'
import { UploadList } from '../../parts/uploads.tsx'
import { inNewest, type Place, placeToHash } from '../../state/place.ts'
import { readable, titleOf } from '../../text.ts'
import { Browser } from '../browser/browser.tsx'
import { Rename } from '../changes/rename.tsx'
import { PageHeader, Time } from '../controls.tsx'
import { CopyList } from './copy-list.tsx'
import { Sharing } from './sharing.tsx'
import { MAX_VERSIONS, OldVersion, type VersionProps, Versions } from './versions.tsx'

/** A CID may have the requests of thousands of owners. */
const MAX_OTHERS = 20

export function NamePage({ place }: { readonly place: Place }): JSX.Element {
  // The API has empty texts for a pin without a name, and for the administrators.
  const { name = UNNAMED, owner = ADMIN_OWNER, cid } = place
  const { value, error } = useReading(async (signal) => {
    const selection = name === UNNAMED ? { cid } : { name, owner }
    const requests = await Array.fromAsync(client.requests({ ...selection, limit: MAX_VERSIONS, signal }))
    return requests.filter((request) => request.name === name)
  })

  const versions = value?.filter(({ id }) => !removals.has(id)) ?? []
  const shown = versions.find((each) => isAt(place, each))
  const title = cid === undefined ? readable(name) : titleOf({ name, cid })
  const mayRename = session.may('pin') && name !== UNNAMED && !isReservedOwner(owner)

  return (
    <div class="name-page stack">
      <PageHeader title={title}>
        {shown !== undefined && (
          <div class="row spread">
            <Facts shown={shown} />
            {mayRename && <DialogButton label="Rename" form={<Rename place={place} shown={shown} />} />}
          </div>
        )}
      </PageHeader>
      <UploadList />
      <Alert text={error} />
      {value !== undefined && shown === undefined && <Missing place={place} hasVersions={versions.length > 0} />}
      {shown !== undefined && <Version place={place} shown={shown} versions={versions} />}
    </div>
  )
}

function isAt(place: Place, { cid, version, owner, name }: ListedRequest): boolean {
  if (name === UNNAMED) return place.owner === undefined || place.owner === ownerToName(owner)
  return (place.version ?? version) === version && cid.equals(place.cid ?? cid)
}

function Version({ place, shown, versions }: VersionProps): JSX.Element {
  const cid = shown.cid.toString()
  useTask((signal) => statuses.show([cid], signal), [cid])

  const readContent = async (signal: AbortSignal): Promise<{ pin: Pin; requests: ListedRequest[] }> => ({
    pin: (await client.get(cid, { signal })).pin,
    requests: await Array.fromAsync(client.requests({ cid, limit: MAX_OTHERS, signal })),
  })
  const { value: content } = useReading(readContent, { key: cid })

  const others = content?.requests.filter(({ id }) => id !== shown.id && !removals.has(id)) ?? []
  const copies = copiesOf(cluster.members.value, shown, statuses.all.value.get(cid))
  const isDirect = shown.mode === 'direct' && content?.pin.mode !== 'recursive'

  return (
    <div class="name-columns">
      <div class="stack">
        <OldVersion place={place} shown={shown} versions={versions} />
        {shown.isPartial && (
          <p class="note is-warning">This version is partial. Some files could not be read when it was added.</p>
        )}
        <section class="browser card" aria-label="Content">
          <Browser place={place} pin={shown} copies={copies} isDirect={isDirect} />
        </section>
      </div>
      <div class="stack">
        <Versions place={place} shown={shown} versions={versions} others={others} />
        <CopyList shown={shown} versions={versions} />
        <Sharing place={place} shown={shown} versions={versions} />
      </div>
    </div>
  )
}

function Facts({ shown }: { readonly shown: ListedRequest }): JSX.Element {
  const { version, createdMs, owner, expireAtMs } = shown
  const bytes = shown.bytes ?? statuses.all.value.get(shown.cid.toString())?.bytes
  return (
    <p class="facts soft">
      {version !== UNNUMBERED && <span>Version {version}</span>}
      {bytes !== undefined && <span>{bytesText(bytes)}</span>}
      {createdMs !== UNDATED && (
        <span>
          Added <Time ms={createdMs} />
        </span>
      )}
      {owner !== ADMIN_OWNER && owner !== session.user.value.owner && <span>Owner: {ownerToName(owner)}</span>}
      {expireAtMs !== null && (
        <span>
          Kept until <Time ms={expireAtMs} />
        </span>
      )}
    </p>
  )
}

function Missing({ place, hasVersions }: { readonly place: Place; readonly hasVersions: boolean }): JSX.Element {
  if (!hasVersions) return <p class="note">This is not pinned. Perhaps it was removed, or the address is wrong.</p>
  return (
    <p class="note">
      There is no such version. <a href={placeToHash(inNewest(place))}>Show the newest version</a>
    </p>
  )
}
