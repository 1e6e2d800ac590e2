/** The folders and files of one version. */
import type { ListedRequest } from '@pinset/client'
import { type IpfsLink, NotFoundError } from '@pinset/interface'
import { bytesText } from '@pinset/model'
import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'

import { session } from '../../app.ts'
import type { Copies } from '../../copies.ts'
import { useTask } from '../../parts/hooks.ts'
import { Icon } from '../../parts/icons.tsx'
import { isAddressable, type Place, placeToHash, segmentsOf } from '../../state/place.ts'
import { readable, titleOf } from '../../text.ts'
import { type Archive, type Content, downloadUrlOf, inFolder, pageUrlOf, siteUrlOf } from '../content-urls.ts'
import { FolderTable } from './folder-table.tsx'
import { type Listing, useListing } from './listing.ts'
import { Preview } from './preview.tsx'
import { Message, Unreadable } from './unreadable.tsx'

/** https://github.com/multiformats/multicodec */
const RAW = 0x55
const DAG_PB = 0x70

interface Props {
  readonly place: Place
  readonly pin: ListedRequest
  readonly copies: Copies
}

/** @param isDirect - the cluster keeps only the first block. */
export function Browser({ isDirect, ...props }: Props & { readonly isDirect: boolean }): JSX.Element {
  const { cid, name } = props.pin
  const root = { pin: props.pin, path: '', name: name || cid.toString() }

  if (!session.may('read')) {
    return (
      <Message title="You cannot open files">
        Your token can only add. Ask an administrator for the scope “pin”.
      </Message>
    )
  }
  if (isDirect && cid.code !== RAW) {
    return (
      <Message title="Only the first block is kept">
        This is a direct pin. To keep and browse all of its files, pin the CID again with the mode “recursive”.
      </Message>
    )
  }
  if (cid.code === RAW || cid.code === DAG_PB) return <Tree {...props} />

  return (
    <Message title="This is not a file or a folder" action={<DownloadButton content={root} format="car" />}>
      It is other IPFS data. A CAR file has all of its blocks.
    </Message>
  )
}

function Tree({ place, pin, copies }: Props): JSX.Element {
  const { cid } = pin
  const { path = '' } = place
  const [clicks, setClicks] = useState(0)
  const attempt = `${clicks} ${copies.complete}`
  const listing = useListing(cid, path, attempt)
  const { entries, state, error } = listing

  const folder = { pin, path, name: place.path?.split('/').at(-1) ?? (pin.name || cid.toString()) }
  // The API lists a file as its own only entry.
  const isFilePin = place.path === undefined && entries[0]?.cid.equals(cid) === true
  const file = isFilePin ? entries[0] : entries.find((entry) => entry.name === place.file && isFile(entry))
  const content = file === undefined || isFilePin ? folder : inFolder(folder, file)
  const unreadable = (error: unknown): JSX.Element => (
    <Unreadable error={error} copies={copies} onRetry={() => setClicks(clicks + 1)} />
  )

  const isFolder = !isFilePin && place.file === undefined && (entries.length > 0 || state === 'complete')
  const isWrongPath = error instanceof NotFoundError && segmentsOf(place).length > 0
  const isUnreadable = (state === 'failed' && !isWrongPath) || (state === 'reading' && !isFolder)
  const isWebsite = isFolder && entries.some(({ name }) => name === 'index.html')
  const siteUrl = siteUrlOf(folder)

  return (
    <>
      <div class="browser-bar row wraps">
        <Breadcrumbs place={isFilePin ? { ...place, file: undefined } : place} title={titleOf(pin)} />
        {file !== undefined && <span class="soft">{bytesText(file.contentBytes)}</span>}
        <div class="actions row wraps">
          {isWebsite && (
            <a class="button small" href={siteUrl ?? pageUrlOf(folder)} target="_blank" rel="noopener noreferrer">
              <Icon name="open" /> Open the site
            </a>
          )}
          {isFolder && <DownloadButton content={content} format="tar" />}
          {!isFolder && file !== undefined && <DownloadButton content={content} />}
        </div>
      </div>
      {isWebsite && siteUrl === undefined && (
        <p class="soft">A site with absolute paths, such as a Vite build, works only at a published domain.</p>
      )}
      {file !== undefined && !isFilePin && <Neighbours place={place} entries={entries} />}
      {file !== undefined && (
        <Preview
          key={`${file.cid.toString()} ${content.path}`}
          content={content}
          bytes={file.contentBytes}
          attempt={attempt}
          unreadable={unreadable}
        />
      )}
      {(isFolder || (file !== undefined && !isFilePin)) && (
        // The table keeps its filter and its page while a file is open.
        <FolderTable key={path} place={place} folder={folder} listing={listing} isHidden={!isFolder} />
      )}
      {file === undefined && (isUnreadable ? unreadable(error) : !isFolder && <Absent place={place} />)}
    </>
  )
}

function Absent({ place }: Pick<Props, 'place'>): JSX.Element {
  return (
    <Message title="Not in this version">
      This version has no “{readable(place.file ?? place.path ?? '/')}”.{' '}
      <a href={placeToHash({ ...place, path: undefined, file: undefined })}>Show what it has</a>
    </Message>
  )
}

function isFile({ kind, name }: IpfsLink): boolean {
  return kind === 'file' && isAddressable(name)
}

function Breadcrumbs({ place, title }: { readonly place: Place; readonly title: string }): JSX.Element {
  const names = [title, ...segmentsOf(place)]
  const current = useRef<HTMLElement>(null)

  // The link that had the focus is gone.
  useEffect(() => {
    if (document.activeElement === document.body || document.activeElement?.checkVisibility() === false) {
      current.current?.focus()
    }
  }, [place.path, place.file])

  return (
    <nav class="breadcrumbs" aria-label="Folders">
      <ol>
        {names.map((name, depth) => (
          <li key={depth}>
            {depth === names.length - 1 ? (
              <strong ref={current} tabIndex={-1} aria-current="page" dir="auto">
                {readable(name)}
              </strong>
            ) : (
              <a
                href={placeToHash({ ...place, path: segmentsOf(place).slice(0, depth).join('/'), file: undefined })}
                dir="auto"
              >
                {readable(name)}
              </a>
            )}
          </li>
        ))}
      </ol>
    </nav>
  )
}

function DownloadButton({ content, format }: { readonly content: Content; readonly format?: Archive }): JSX.Element {
  return (
    <a class="button small primary" href={downloadUrlOf(content, format)} download="">
      <Icon name="download" /> Download{format !== undefined && ` as .${format}`}
    </a>
  )
}

/** Links to the previous and the next file of the folder. The arrow keys follow them. */
function Neighbours({ place, entries }: Pick<Props, 'place'> & Pick<Listing, 'entries'>): JSX.Element | null {
  const files = entries.filter(isFile)
  const at = files.findIndex(({ name }) => name === place.file)
  const hashAt = (step: number): string | undefined => {
    const name = files[at + step]?.name
    return name === undefined ? undefined : placeToHash({ ...place, file: name })
  }
  const [previous, next] = [hashAt(-1), hashAt(1)]

  const press = ({ key, target, altKey, metaKey, ctrlKey, shiftKey }: KeyboardEvent): void => {
    const hash = { ArrowLeft: previous, ArrowRight: next }[key]
    const isTaken = (target as Element).closest('input, select, audio, video, dialog, pre') !== null
    const hasModifier = altKey || metaKey || ctrlKey || shiftKey
    if (hash !== undefined && !isTaken && !hasModifier) location.assign(hash)
  }
  useTask((signal) => addEventListener('keydown', press, { signal }), [previous, next])

  if (files.length < 2) return null
  const link = (hash: string | undefined, text: string): JSX.Element | false =>
    hash !== undefined && (
      <a class="button small" href={hash}>
        {text}
      </a>
    )

  return (
    <nav class="pager row small" aria-label="Files of this folder">
      <span class="soft grow">
        {at + 1} of {files.length}
      </span>
      {link(previous, 'Previous file')}
      {link(next, 'Next file')}
    </nav>
  )
}
