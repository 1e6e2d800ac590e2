/** Small parts that the list of names, the versions and the file browser share. */
import { numberText } from '@pinset/model'
import type { JSX } from 'preact'

import { timeText } from '../text.ts'

interface PagerProps {
  /** What the pages have, such as `names`. */
  readonly label: string
  /** The position of the first row, from 0. */
  readonly first: number
  readonly count: number
  /** Null: not known. */
  readonly total: number | null
  readonly hasNext?: boolean
  readonly onTurn: (step: 1 | -1) => void
}

/** Shows nothing if there is only one page. Put it directly after its list, because it scrolls to the top of that element. */
export function Pager({
  label,
  first,
  count,
  total,
  hasNext = first + count < (total ?? 0),
  onTurn,
}: PagerProps): JSX.Element | null {
  if (first === 0 && !hasNext) return null
  // A disabled button would lose the focus.
  const button = (text: string, step: 1 | -1, isPossible: boolean): JSX.Element => (
    <button
      type="button"
      class="button"
      aria-disabled={!isPossible}
      onClick={({ currentTarget }) => {
        if (!isPossible) return
        onTurn(step)
        const list = currentTarget.closest('nav')?.previousElementSibling
        if (list && list.getBoundingClientRect().top < 0) list.scrollIntoView()
      }}
    >
      {text}
    </button>
  )
  return (
    <nav class="pager" aria-label={`Pages of ${label}`}>
      <span class="soft" aria-live="polite">
        {numberText(first + 1)}–{numberText(first + count)}
        {total === null ? ', sorted by name' : ` of ${numberText(total)}`}
      </span>
      {button('Previous', -1, first > 0)}
      {button('Next', 1, hasNext)}
    </nav>
  )
}

/** A short time. Its tooltip has the exact time. */
export function Time({ ms }: { readonly ms: number }): JSX.Element {
  return <time title={new Date(ms).toLocaleString()}>{timeText(ms)}</time>
}

/** The arrow keys move between the links of a table. */
export function moveBetweenRows(event: KeyboardEvent): void {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key]
  const links = [...(event.currentTarget as Element).querySelectorAll<HTMLElement>('.row-link')]
  const at = links.indexOf(event.target as HTMLElement)
  if (step === undefined || at === -1) return
  event.preventDefault()
  links[at + step]?.focus()
}
