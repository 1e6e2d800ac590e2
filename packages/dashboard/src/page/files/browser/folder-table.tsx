/** The entries of one folder, in pages. */
import type { IpfsLink } from '@pinset/interface'
import { bytesText, countText, numberText } from '@pinset/model'
import type { JSX } from 'preact'
import { useMemo, useState } from 'preact/hooks'

import { Icon } from '../../parts/icons.tsx'
import { isAddressable, type Place, placeToHash } from '../../state/place.ts'
import { readable } from '../../text.ts'
import { type Content, downloadUrlOf, inFolder } from '../content-urls.ts'
import { type Column, Pager, SearchField, Table } from '../controls.tsx'
import { type Listing, MAX_ENTRIES } from './listing.ts'
import { Message } from './unreadable.tsx'

const PAGE_ENTRIES = 100
/** A smaller folder needs no filter. */
const MIN_FILTERED = 10

const OTHER_KINDS = { directory: '', symlink: 'Symbolic link', unknown: 'Not a file' }

interface Row extends IpfsLink {
  readonly key: number
  readonly content: Content
  /** Opens the entry. Undefined: a browser cannot open it. */
  readonly hash: string | undefined
}

const COLUMNS: readonly Column<Row>[] = [
  {
    title: 'Size',
    class: 'number',
    isNeeded: ({ kind }) => kind !== 'directory',
    cell: ({ kind, contentBytes }) => (kind === 'file' ? bytesText(contentBytes) : OTHER_KINDS[kind]),
  },
  { title: <span class="hidden">Download</span>, class: 'row-action', cell: downloadCell },
]

interface Props {
  readonly place: Place
  readonly folder: Content
  readonly listing: Listing
  readonly isHidden: boolean
}

export function FolderTable({ place, folder, listing: { entries, state }, isHidden }: Props): JSX.Element | null {
  const [{ text, page }, setView] = useState({ text: '', page: 0 })
  const wanted = text.trim().toLowerCase()
  const found = useMemo(() => entries.filter(({ name }) => name.toLowerCase().includes(wanted)), [entries, wanted])
  if (isHidden) return null
  if (entries.length === 0) return <Message title="This folder is empty" />

  // Another version may have fewer entries.
  const first = page * PAGE_ENTRIES < found.length ? page * PAGE_ENTRIES : 0
  const rows = found.slice(first, first + PAGE_ENTRIES).map((entry, at): Row => {
    const { name, kind } = entry
    const content = inFolder(folder, entry)
    const opens = (kind === 'directory' || kind === 'file') && isAddressable(name)
    const target = kind === 'directory' ? { ...place, path: content.path } : { ...place, file: name }
    return { ...entry, key: first + at, content, hash: opens ? placeToHash(target) : undefined }
  })

  return (
    <>
      {(entries.length >= MIN_FILTERED || text !== '') && (
        <div class="folder-filter row">
          <SearchField label="Filter this folder" text={text} onChange={(typed) => setView({ text: typed, page: 0 })} />
          <span class="soft">
            {countText(entries.length, 'entry', 'entries')}
            {state === 'reading' && ' so far…'}
          </span>
        </div>
      )}
      {state === 'limited' && (
        <p class="note">The page shows only {numberText(MAX_ENTRIES)} entries of a folder. The download has all.</p>
      )}
      {rows.length === 0 ? (
        <p class="soft">Nothing in this folder has “{text.trim()}” in its name.</p>
      ) : (
        <Table class="entries" label="Files in this folder" rows={rows} name={nameCell} columns={COLUMNS} />
      )}
      <Pager
        label="this folder"
        first={first}
        count={rows.length}
        total={found.length}
        onTurn={(step) => setView({ text, page: first / PAGE_ENTRIES + step })}
      />
      {rows.some(({ name }) => !isAddressable(name)) && (
        <p class="soft">
          A browser cannot open an entry whose name does not fit into a URL. Use <code>pinset get</code> for it.
        </p>
      )}
    </>
  )
}

function nameCell({ name, kind, hash }: Row): JSX.Element {
  const title = readable(name)
  return (
    <div class="row">
      <Icon name={kind === 'directory' ? 'folder' : 'file'} />
      {hash === undefined ? (
        <span class="cut" dir="auto">
          {title}
        </span>
      ) : (
        <a class="row-link cut" href={hash} dir="auto" title={title}>
          {title}
        </a>
      )}
    </div>
  )
}

function downloadCell({ name, kind, content, hash }: Row): JSX.Element | null {
  if (hash === undefined) return null
  const href = downloadUrlOf(content, kind === 'directory' ? 'tar' : undefined)
  return (
    <a href={href} download="" aria-label={`Download ${readable(name)}`} title="Download">
      <Icon name="download" />
    </a>
  )
}
