/** The entries of one folder, in pages. */
import type { IpfsLink } from '@pinset/interface'
import { bytesText, countText, numberText } from '@pinset/model'
import type { JSX } from 'preact'
import { useMemo, useState } from 'preact/hooks'

import { useApp } from '../../app.ts'
import { Download, File, Folder, Search } from '../../parts/icons.tsx'
import { isAddressable, type Place, placeToHash } from '../../state/place.ts'
import { readable } from '../../text.ts'
import { moveBetweenRows, Pager } from '../controls.tsx'
import { type Content, downloadLinkTo } from '../links.ts'
import { type Listing, MAX_ENTRIES } from './listing.ts'
import { Message } from './unreadable.tsx'

const PAGE_ENTRIES = 100
/** A smaller folder needs no filter. */
const MIN_FILTERED = 10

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
  const rows = found.slice(first, first + PAGE_ENTRIES)
  const hasSizes = rows.some(({ kind }) => kind !== 'directory')
  return (
    <>
      {(entries.length >= MIN_FILTERED || text !== '') && (
        <div class="folder-filter">
          <label class="search">
            <Search />
            <input
              type="search"
              value={text}
              placeholder="Filter this folder"
              aria-label="Filter this folder"
              autocomplete="off"
              spellcheck={false}
              onInput={({ currentTarget }) => setView({ text: currentTarget.value, page: 0 })}
            />
          </label>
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
        <table class="file-table entries" aria-label="Files in this folder" onKeyDown={moveBetweenRows}>
          <thead>
            <tr>
              <th scope="col">Name</th>
              {hasSizes && (
                <th scope="col" class="number">
                  Size
                </th>
              )}
              <th scope="col">
                <span class="hidden">Download</span>
              </th>
            </tr>
          </thead>
          <tbody>
            {rows.map((entry, at) => (
              <Entry key={first + at} place={place} folder={folder} entry={entry} hasSizes={hasSizes} />
            ))}
          </tbody>
        </table>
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

const OTHER_KINDS = { directory: '', symlink: 'Symbolic link', unknown: 'Not a file' }

function Entry(
  props: Pick<Props, 'place' | 'folder'> & { readonly entry: IpfsLink; readonly hasSizes: boolean },
): JSX.Element {
  const { place, folder, entry, hasSizes } = props
  const { session } = useApp()
  const { name, kind, contentBytes } = entry
  const isFolder = kind === 'directory'
  const opens = (isFolder || kind === 'file') && isAddressable(name)
  const path = folder.path === '' ? name : `${folder.path}/${name}`
  const title = readable(name)
  return (
    <tr>
      <td class="row-name">
        <div>
          {isFolder ? <Folder /> : <File />}
          {opens ? (
            <a
              class="row-link"
              href={placeToHash(isFolder ? { ...place, path } : { ...place, file: name })}
              dir="auto"
              title={title}
            >
              {title}
            </a>
          ) : (
            <span class="soft" dir="auto">
              {title}
            </span>
          )}
        </div>
      </td>
      {hasSizes && <td class="number">{kind === 'file' ? bytesText(contentBytes) : OTHER_KINDS[kind]}</td>}
      <td class="row-action">
        {opens && (
          <a
            href={downloadLinkTo(session, { cid: folder.cid, path, name }, isFolder ? 'tar' : undefined)}
            download=""
            aria-label={`Download ${title}`}
            title="Download"
          >
            <Download />
          </a>
        )}
      </td>
    </tr>
  )
}
