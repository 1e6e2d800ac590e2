/** Selects rows of a table. Only rows on the present page can be selected, so no action reaches a hidden row. */
import type { JSX, RenderableProps } from 'preact'
import { useLayoutEffect, useState } from 'preact/hooks'

import { Button } from '../parts/elements.tsx'

interface Selection<Row> {
  readonly all: readonly Row[]
  readonly selected: readonly Row[]
  readonly select: (rows: readonly Row[]) => void
}

export function useSelection<Row extends { readonly key: string }>(all: readonly Row[]): Selection<Row> {
  const [keys, setKeys] = useState<ReadonlySet<string>>(new Set())
  const selected = all.filter(({ key }) => keys.has(key))
  const select = (rows: readonly Row[]): void => setKeys(new Set(rows.map(({ key }) => key)))

  // A row that has left the page is not selected when it returns.
  useLayoutEffect(() => {
    if (selected.length < keys.size) select(selected)
  })
  return { all, selected, select }
}

interface CheckboxProps<Row> extends Selection<Row> {
  readonly row: Row
  readonly title: string
}

export function RowCheckbox<Row>({ row, title, selected, select }: CheckboxProps<Row>): JSX.Element {
  const isSelected = selected.includes(row)
  const toggle = (): void => select(isSelected ? selected.filter((other) => other !== row) : [...selected, row])

  return (
    <label class="row-choice">
      <input type="checkbox" aria-label={`Select ${title}`} checked={isSelected} onChange={toggle} />
    </label>
  )
}

/** The children are the buttons for the selected rows. Shows nothing without such rows. */
export function SelectionBar<Row>(props: RenderableProps<Selection<Row>>): JSX.Element | null {
  const { all, selected, select, children } = props
  if (selected.length === 0) return null

  return (
    <div class="selection card row wraps spread small" role="group" aria-label="Selected rows">
      <div class="row">
        <strong aria-live="polite">{selected.length} selected</strong>
        <Button label={`Select all ${all.length}`} look="link" onClick={() => select(all)} />
        <Button label="Clear" look="link" onClick={() => select([])} />
      </div>
      <div class="row wraps">{children}</div>
    </div>
  )
}
