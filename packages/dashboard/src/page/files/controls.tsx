/** Small parts that the list of names, the versions and the file browser share. */
import { numberText } from '@pinset/model'
import type { ComponentChildren, JSX, RenderableProps } from 'preact'
import { useEffect, useRef } from 'preact/hooks'

import { Button } from '../parts/elements.tsx'
import { Icon } from '../parts/icons.tsx'
import { timeText } from '../text.ts'

/** The top of a view that the list of names leads to. Its heading gets the focus. */
export function PageHeader({ title, children }: RenderableProps<{ readonly title: string }>): JSX.Element {
  const heading = useRef<HTMLHeadingElement>(null)
  useEffect(() => {
    document.title = `${title} – Pinset`
    scrollTo(0, 0)
    heading.current?.focus({ preventScroll: true })
  }, [])

  return (
    <header>
      <a class="back soft" href="#">
        <Icon name="back" size={16} /> All files
      </a>
      <h1 ref={heading} tabIndex={-1}>
        <bdi>{title}</bdi>
      </h1>
      {children}
    </header>
  )
}

interface PagerProps {
  /** What the pages have, such as `names`. */
  readonly label: string
  /** The position of the first row, from 0. */
  readonly first: number
  readonly count: number
  /** Undefined: not known. */
  readonly total: number | undefined
  readonly hasNext?: boolean
  readonly onTurn: (step: 1 | -1) => void
}

/**
 * Shows nothing if there is only one page. Put it directly after its list, because it scrolls to the top of that
 * element.
 */
export function Pager(props: PagerProps): JSX.Element | null {
  const { label, first, count, total, hasNext = first + count < (total ?? 0), onTurn } = props
  if (first === 0 && !hasNext) return null

  const turn = ({ target }: MouseEvent, step: 1 | -1): void => {
    onTurn(step)
    const list = (target as Element).closest('nav')?.previousElementSibling
    if (list && list.getBoundingClientRect().top < 0) list.scrollIntoView()
  }

  // A disabled button would lose the focus.
  return (
    <nav class="pager row small" aria-label={`Pages of ${label}`}>
      <span class="soft grow" aria-live="polite">
        {numberText(first + 1)}–{numberText(first + count)}
        {total === undefined ? ', sorted by name' : ` of ${numberText(total)}`}
      </span>
      <Button
        label="Previous"
        look="small"
        aria-disabled={first === 0}
        onClick={(event) => first > 0 && turn(event, -1)}
      />
      <Button label="Next" look="small" aria-disabled={!hasNext} onClick={(event) => hasNext && turn(event, 1)} />
    </nav>
  )
}

interface SearchProps {
  readonly label: string
  readonly text: string
  /** The id of the form that the Enter key submits. */
  readonly form?: string
  readonly onChange: (text: string) => void
}

export function SearchField({ label, text, form, onChange }: SearchProps): JSX.Element {
  return (
    <label class="search soft">
      <Icon name="search" />
      <input
        type="search"
        form={form}
        value={text}
        placeholder={label}
        aria-label={label}
        autocomplete="off"
        spellcheck={false}
        onInput={(event) => onChange(event.currentTarget.value)}
      />
    </label>
  )
}

export interface Column<Row> {
  readonly title: ComponentChildren
  readonly class: string
  /** The column is left out if no row needs it. Missing: all rows need it. */
  readonly isNeeded?: (row: Row) => boolean
  readonly cell: (row: Row) => ComponentChildren
}

interface TableProps<Row> {
  readonly class: string
  readonly label: string
  readonly rows: readonly Row[]
  /** The first cell of a row. */
  readonly name: (row: Row) => JSX.Element
  readonly columns: readonly Column<Row>[]
}

export function Table<Row extends { readonly key: string | number }>(props: TableProps<Row>): JSX.Element {
  const { rows, name } = props
  const columns = props.columns.filter(({ isNeeded }) => isNeeded === undefined || rows.some(isNeeded))
  return (
    <table class={`file-table small ${props.class}`} aria-label={props.label} onKeyDown={moveBetweenRows}>
      <thead>
        <tr>
          <th scope="col">Name</th>
          {columns.map((column, at) => (
            <th key={at} scope="col" class={column.class}>
              {column.title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr key={row.key}>
            <td class="row-name">{name(row)}</td>
            {columns.map((column, at) => (
              <td key={at} class={column.class}>
                {column.cell(row)}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  )
}

/** A short time. Its tooltip has the exact time. */
export function Time({ ms }: { readonly ms: number }): JSX.Element {
  return <time title={new Date(ms).toLocaleString()}>{timeText(ms)}</time>
}

/** The arrow keys, Home and End move between the links of a table, or between its checkboxes. */
function moveBetweenRows(event: KeyboardEvent): void {
  const selector = event.target instanceof HTMLInputElement ? 'input' : '.row-link'
  const controls = [...(event.currentTarget as Element).querySelectorAll<HTMLElement>(selector)]
  const at = controls.indexOf(event.target as HTMLElement)
  const next = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: controls.length - 1 }[event.key]
  if (next === undefined || at === -1) return

  event.preventDefault()
  controls[next]?.focus()
}
