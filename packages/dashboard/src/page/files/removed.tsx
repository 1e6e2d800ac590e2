/** The versions that were removed in the last 7 days. */
import type { RemovedRequest } from '@pinset/client'
import { UNNAMED, UNNUMBERED } from '@pinset/interface'
import { bytesText, ownerToName } from '@pinset/model'
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'

import { client, notices, session } from '../app.ts'
import { DialogButton } from '../parts/dialog.tsx'
import { Alert } from '../parts/elements.tsx'
import { useReading } from '../parts/hooks.ts'
import { shortId, versionText } from '../text.ts'
import { BringBack } from './changes/bring-back.tsx'
import { type Column, PageHeader, SearchField, Table, Time } from './controls.tsx'
import { RowCheckbox, SelectionBar, useSelection } from './selection.tsx'

const MAX_ROWS = 200

interface Row extends RemovedRequest {
  readonly key: string
  readonly title: string
}

const COLUMNS: readonly Column<Row>[] = [
  {
    title: 'Owner',
    class: '',
    isNeeded: ({ owner }) => owner !== session.user.value.owner,
    cell: ({ owner }) => ownerToName(owner),
  },
  { title: 'Size', class: 'number', cell: ({ bytes }) => bytes !== null && bytesText(bytes) },
  { title: 'Removed', class: '', cell: ({ removedMs }) => <Time ms={removedMs} /> },
  {
    title: <span class="hidden">Action</span>,
    class: 'added',
    isNeeded: () => session.may('pin'),
    cell: (row) => (
      <DialogButton label="Bring back" aria-label={`Bring back ${row.title}`} form={<BringBack items={[row]} />} />
    ),
  },
]

export function Removed(): JSX.Element {
  const [text, setText] = useState('')
  const wanted = text.trim().toLowerCase()
  const { value: rows, error } = useReading((signal) => readRows(wanted, signal), { key: wanted })

  // Completes a removal that still offers its undo, so that the list has it.
  useEffect(() => notices.close(), [])

  return (
    <div class="name-page stack">
      <PageHeader title="Recently removed">
        <p class="soft">A version can come back for 7 days, if a machine still has its content.</p>
      </PageHeader>
      <SearchField label="Find by name or CID" text={text} onChange={setText} />
      <Alert text={error} />
      {rows?.length === 0 && <p class="soft">Nothing {wanted !== '' && 'like this '}was removed in the last 7 days.</p>}
      {rows !== undefined && rows.length > 0 && <RemovedTable rows={rows} />}
      {rows?.length === MAX_ROWS && <p class="soft">The page shows only {MAX_ROWS} versions. Search to find others.</p>}
    </div>
  )
}

function RemovedTable({ rows }: { readonly rows: readonly Row[] }): JSX.Element {
  const selection = useSelection(rows)
  const nameCell = (row: Row): JSX.Element => (
    <div class="row">
      {session.may('pin') && <RowCheckbox {...selection} row={row} title={row.title} />}
      <strong class="cut" dir="auto" title={row.cid.toString()}>
        {row.title}
      </strong>
      {row.isPartial && <span class="tag is-warning">Partial</span>}
    </div>
  )

  return (
    <div>
      <Table class="names" label="Removed versions" rows={rows} name={nameCell} columns={COLUMNS} />
      <SelectionBar {...selection}>
        <DialogButton label="Bring back" form={<BringBack items={selection.selected} />} />
      </SelectionBar>
    </div>
  )
}

/** An imported version may have no fixed number. Then its CID tells it from the other versions. */
function removedText(removed: RemovedRequest): string {
  const { name, version, cid } = removed
  return name !== UNNAMED && version === UNNUMBERED
    ? `${versionText(removed)} (${shortId(cid.toString())})`
    : versionText(removed)
}

/** @param wanted - a part of a name or the beginning of a CID, in lower case. */
async function readRows(wanted: string, signal: AbortSignal): Promise<readonly Row[]> {
  const rows: Row[] = []
  for await (const removed of client.removed({ signal })) {
    const title = removedText(removed)
    if (!title.toLowerCase().includes(wanted) && !removed.cid.toString().toLowerCase().startsWith(wanted)) continue

    rows.push({ ...removed, title, key: `${removed.owner}/${removed.id}` })
    if (rows.length === MAX_ROWS) break
  }
  return rows.sort((a, b) => b.removedMs - a.removedMs)
}
