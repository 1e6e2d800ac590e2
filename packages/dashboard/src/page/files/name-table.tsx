/** One row for each name. A column that would be empty on this page is left out. */
import type { ListedName } from '@pinset/client'
import { bytesText, countText, numberText, ownerToName } from '@pinset/model'
import type { JSX } from 'preact'
import { useEffect } from 'preact/hooks'

import { useApp } from '../app.ts'
import { type Copies, copiesOf } from '../copies.ts'
import { StateMark } from '../parts/icons.tsx'
import { placeOf, placeToHash } from '../state/place.ts'
import { titleOf } from '../text.ts'
import { moveBetweenRows, Time } from './controls.tsx'

interface Row extends ListedName {
  readonly copies: Copies
}

interface Column {
  readonly title: string
  readonly class: string
  readonly isNeeded: (row: Row) => boolean
  readonly cell: (row: Row) => JSX.Element | string | false
}

/** The header is hidden on a phone, so some cells have more words there. */
const COLUMNS: readonly Column[] = [
  {
    title: 'Versions',
    class: 'number versions',
    isNeeded: ({ name, versions }) => name !== '' && versions > 1,
    cell: ({ name, versions }) =>
      name !== '' && (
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
    isNeeded: () => true,
    cell: ({ copies: { mark, share, text } }) => (
      <span class={`is-${mark}`}>
        <StateMark mark={mark} share={share} size={18} /> {text}
      </span>
    ),
  },
  {
    title: 'Last check',
    class: 'not-on-phone',
    isNeeded: ({ copies }) => copies.checkedMs !== null,
    cell: ({ copies: { checkedMs } }) => checkedMs !== null && <Time ms={checkedMs} />,
  },
  {
    title: 'Added',
    class: 'added',
    isNeeded: ({ createdMs }) => createdMs > 0,
    cell: ({ createdMs }) => createdMs > 0 && <Time ms={createdMs} />,
  },
]

const OWNER: Column = { title: 'Owner', class: '', isNeeded: () => true, cell: ({ owner }) => ownerToName(owner) }

interface Props {
  readonly names: readonly ListedName[]
  readonly isByCid: boolean
}

export function NameTable({ names, isByCid }: Props): JSX.Element {
  const { cluster, statuses, session } = useApp()
  const cids = names.map(({ cid }) => cid.toString())
  useEffect(() => statuses.show(cids), [cids.join()])
  const members = cluster.status.value?.members ?? []
  const rows = names.map((name): Row => {
    const info = statuses.all.value.get(name.cid.toString())
    return { ...name, bytes: name.bytes ?? info?.bytes ?? null, copies: copiesOf(members, name, info) }
  })
  const hasOwners = ['', session.owner.value].every((usual) => rows.some(({ owner }) => owner !== usual))
  const columns = [...(hasOwners ? [OWNER] : []), ...COLUMNS.filter(({ isNeeded }) => rows.some(isNeeded))]
  return (
    <table class="file-table names" aria-label="Pins" onKeyDown={moveBetweenRows}>
      <thead>
        <tr>
          <th scope="col">Name</th>
          {columns.map((column) => (
            <th key={column.title} scope="col" class={column.class}>
              {column.title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => {
          const hash = placeToHash(placeOf(row, !isByCid))
          return (
            <tr key={hash}>
              <td class="row-name">
                <div>
                  <a class="row-link" href={hash} dir="auto" title={row.name || row.cid.toString()}>
                    {titleOf(row)}
                  </a>
                  <Badges row={row} />
                </div>
              </td>
              {columns.map((column) => (
                <td key={column.title} class={column.class}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          )
        })}
      </tbody>
    </table>
  )
}

function Badges({ row }: { readonly row: Row }): JSX.Element {
  const { pins } = useApp()
  const [first, ...others] = pins.domains.value.filter(({ name, owner }) => name === row.name && owner === row.owner)
  return (
    <>
      {row.visibility === 'public' && <span class="tag">Public</span>}
      {row.isPartial && <span class="tag tag-warning">Partial</span>}
      {first !== undefined && (
        <span class={`tag ${first.served === null ? 'tag-warning' : 'tag-good'}`} title={first.problem}>
          {first.domain}
          {others.length > 0 && ` and ${countText(others.length, 'other')}`}
          {first.served === null && ` ${others.length > 0 ? 'are' : 'is'} not served`}
        </span>
      )}
    </>
  )
}
