/** One row for each name. A column that would be empty on this page is left out. */
import type { ListedName } from '@pinset/client'
import { UNDATED, UNNAMED } from '@pinset/interface'
import { bytesText, countText, numberText, ownerToName } from '@pinset/model'
import type { JSX, RenderableProps } from 'preact'

import { cluster, pins, session, statuses } from '../app.ts'
import { type Copies, copiesOf } from '../copies.ts'
import { DialogButton } from '../parts/dialog.tsx'
import { useTask } from '../parts/hooks.ts'
import { StateMark } from '../parts/icons.tsx'
import type { NamePage } from '../state/pin-list.ts'
import { rowToHash } from '../state/place.ts'
import { titleOf } from '../text.ts'
import { ChangeCopies } from './changes/change-copies.tsx'
import { MakePrivate } from './changes/make-private.tsx'
import { Remove } from './changes/remove.tsx'
import { rowToTarget } from './changes/targets.tsx'
import { type Column, Table, Time } from './controls.tsx'
import { RowCheckbox, SelectionBar, useSelection } from './selection.tsx'

interface Row extends ListedName {
  /** The fragment of its address. */
  readonly key: string
  readonly copies: Copies
}

/** The header is hidden on a phone, so some cells have more words there. */
const COLUMNS: readonly Column<Row>[] = [
  {
    title: 'Versions',
    class: 'number versions',
    isNeeded: ({ name, versions }) => name !== UNNAMED && versions > 1,
    cell: ({ name, versions }) =>
      name !== UNNAMED && (
        <span class={versions === 1 ? 'not-on-phone' : ''}>
          {numberText(versions)}
          <span class="on-phone"> versions</span>
        </span>
      ),
  },
  {
    title: 'Size',
    class: 'number',
    isNeeded: ({ bytes }) => bytes !== null,
    cell: ({ bytes }) => bytes !== null && bytesText(bytes),
  },
  {
    title: 'Copies',
    class: 'copy-count',
    cell: ({ copies: { mark, share, text } }) => (
      <span class={`is-${mark}`}>
        <StateMark mark={mark} share={share} /> {text}
      </span>
    ),
  },
  {
    title: 'Last check',
    class: 'not-on-phone',
    isNeeded: ({ copies }) => copies.checkedMs !== undefined,
    cell: ({ copies: { checkedMs } }) => checkedMs !== undefined && <Time ms={checkedMs} />,
  },
  {
    title: 'Added',
    class: 'added',
    isNeeded: ({ createdMs }) => createdMs !== UNDATED,
    cell: ({ createdMs }) => createdMs !== UNDATED && <Time ms={createdMs} />,
  },
]

const OWNER: Column<Row> = { title: 'Owner', class: '', cell: ({ owner }) => ownerToName(owner) }

export function NameTable({ rows: names, isByCid }: Pick<NamePage, 'rows' | 'isByCid'>): JSX.Element {
  const cids = names.map(({ cid }) => cid.toString())
  useTask((signal) => statuses.show(cids, signal), [cids.join()])

  const rows = names.map((name): Row => {
    const info = statuses.all.value.get(name.cid.toString())
    const key = rowToHash(name, isByCid)
    const copies = copiesOf(cluster.members.value, name, info)
    return { ...name, key, bytes: name.bytes ?? info?.bytes ?? null, copies }
  })
  const hasOwners = ['', session.user.value.owner].every((usual) => rows.some(({ owner }) => owner !== usual))
  const columns = hasOwners ? [OWNER, ...COLUMNS] : COLUMNS

  const selection = useSelection(rows)
  const change = {
    targets: selection.selected.map((row) => rowToTarget(row, isByCid)),
    onSuccess: () => selection.select([]),
  }
  const nameCell = (row: Row): JSX.Element => (
    <Name row={row}>{session.may('pin') && <RowCheckbox {...selection} row={row} title={titleOf(row)} />}</Name>
  )

  return (
    <div>
      <Table class="names" label="Pins" rows={rows} name={nameCell} columns={columns} />
      <SelectionBar {...selection}>
        <DialogButton label="Make private" form={<MakePrivate {...change} />} />
        <DialogButton label="Copies" form={<ChangeCopies {...change} />} />
        <DialogButton label="Remove" look="small danger" form={<Remove {...change} />} />
      </SelectionBar>
    </div>
  )
}

function Name({ row, children }: RenderableProps<{ readonly row: Row }>): JSX.Element {
  const [first, ...others] = pins.findDomains(row)
  return (
    <div class="row">
      {children}
      <a class="row-link cut" href={row.key} dir="auto" title={row.name || row.cid.toString()}>
        {titleOf(row)}
      </a>
      {row.visibility === 'public' && <span class="tag">Public</span>}
      {row.isPartial && <span class="tag is-warning">Partial</span>}
      {first !== undefined && (
        <span class={`tag cut ${first.served === null ? 'is-warning' : 'tag-good'}`} title={first.problem}>
          {first.domain}
          {others.length > 0 && ` and ${countText(others.length, 'other')}`}
          {first.served === null && ` ${others.length > 0 ? 'are' : 'is'} not served`}
        </span>
      )}
    </div>
  )
}
