/** The files of the cluster: the list of names, one open name, or the removed versions. */
import type { JSX } from 'preact'
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks'

import { ipfsAddressIn } from '../address.ts'
import { cluster, pins, place, removals, session, view } from '../app.ts'
import { AddButtons } from '../parts/add-buttons.tsx'
import { Alert, Button } from '../parts/elements.tsx'
import { useTask } from '../parts/hooks.ts'
import { UploadList } from '../parts/uploads.tsx'
import { type Filter, MAX_INCOMPLETE, PAGE_ROWS } from '../state/pin-list.ts'
import { type Place, placeToHash } from '../state/place.ts'
import { homeText } from '../text.ts'
import { repeat } from '../together.ts'
import { Pager } from './controls.tsx'
import { NamePage } from './details/name-page.tsx'
import { Finder } from './finder.tsx'
import { NameTable } from './name-table.tsx'
import { Removed } from './removed.tsx'

/** For domains, and for pins that become complete. Neither changes the pinset. */
const REFRESH_MS = 10_000

export function Files(): JSX.Element {
  const last = useRef<Place | undefined>(undefined)
  const refresh = (): void => (pins.filter.value.kind === 'incomplete' ? pins.refresh() : pins.refreshDomains())
  useTask((signal) => repeat(REFRESH_MS, refresh, signal))

  if (view.value === 'removed') return <Removed />
  if (place.value === undefined) return <Names closed={last.current} />

  last.current = place.value
  const { name, owner, cid } = last.current
  return <NamePage key={name === undefined ? cid?.toString() : `${owner}/${name}`} place={place.value} />
}

/** @param closed - the name that was open before. Its row gets the focus. */
function Names({ closed }: { readonly closed: Place | undefined }): JSX.Element {
  useEffect(() => pins.show(), [])
  const page = pins.page.value
  useLayoutEffect(() => {
    const hash = closed && placeToHash({ name: closed.name, owner: closed.owner, cid: closed.cid })
    for (const link of document.querySelectorAll<HTMLAnchorElement>('.row-link')) {
      if (link.hash === hash) link.focus()
    }
  }, [page === undefined])

  const names = page?.rows.filter(({ id, versions }) => versions > 1 || !removals.has(id)) ?? []
  const isEmpty = page?.filter.kind === 'everything' && page.number === 0 && names.length === 0
  const wasEmpty = useRef(false)
  // The text for an empty list stays while the person pastes the first CID.
  if (page?.filter.kind === 'everything' || names.length > 0) wasEmpty.current = isEmpty
  return (
    <section class="files stack" aria-label="Files and folders">
      {wasEmpty.current && <Nothing />}
      <Finder isFirst={wasEmpty.current} />
      <UploadList />
      <Alert text={pins.error.value}>
        <Button label="Try again" look="link" onClick={() => pins.refresh()} />
      </Alert>
      {page === undefined && pins.error.value === undefined && <p class="soft late">Reading the list…</p>}
      {page !== undefined && names.length === 0 && <NothingFound filter={page.filter} />}
      {page !== undefined && names.length > 0 && <NameTable rows={names} isByCid={page.isByCid} />}
      {page !== undefined && (
        <Pager
          label="pins"
          first={page.number * PAGE_ROWS}
          count={page.rows.length}
          total={page.total}
          hasNext={page.hasNext}
          onTurn={(step) => pins.turn(step)}
        />
      )}
      {page?.filter.kind === 'incomplete' && (page.total ?? 0) >= MAX_INCOMPLETE && (
        <p class="soft">
          There may be more. <code>pinset status</code> lists them.
        </p>
      )}
      <p class="small">
        <a class="link" href="#removed">
          Recently removed
        </a>
      </p>
    </section>
  )
}

function Nothing(): JSX.Element {
  const status = cluster.status.value
  const mayAdd = session.may('add')
  return (
    <div class="nothing stack centered">
      <h2>{mayAdd ? 'Add the first file or folder' : 'Nothing is pinned yet'}</h2>
      {!mayAdd && <p class="soft">You can look at everything here, but not add files.</p>}
      {mayAdd && <p class="for-mouse soft">You can also drop it anywhere on this page.</p>}
      {mayAdd && status !== undefined && status.members.length > 1 && (
        <p class="soft">It is kept on {homeText(status)}, so you still have it if a disk breaks.</p>
      )}
      {mayAdd && <AddButtons />}
    </div>
  )
}

function NothingFound({ filter }: { readonly filter: Filter }): JSX.Element | null {
  if (filter.kind === 'everything') return null
  if (filter.kind === 'incomplete') return <p class="soft">Every pin is complete.</p>
  return ipfsAddressIn(filter.text) === undefined ? <p class="soft">No pin has “{filter.text}” in its name.</p> : null
}
