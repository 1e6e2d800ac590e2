/** The pins as rows and the machines as columns. Only the visible rows are in the page. */
import type { MemberStatus } from '@pinset/interface'
import { nameOf, sizeText, visibilityOf } from '@pinset/model'
import type { JSX } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'

import { useApp } from '../app.ts'
import { copyOn } from '../copies.ts'
import type { ListedPin } from '../pin-list.ts'
import { byName, timeText, titleOf } from '../text.ts'
import { Open, StateMark } from './icons.tsx'

/** More machines do not fit beside the names. Their number is shown instead. */
const MAX_COLUMNS = 7
/** Rows above and below the visible ones, so that quick scrolling and the tab key find them. */
const SPARE_ROWS = 8

export function Pins({ onOpen }: { readonly onOpen: (pin: ListedPin) => void }): JSX.Element {
  const { pins, cluster } = useApp()
  const list = pins.pins.value
  const members = byName(cluster.status.value?.members ?? [])
  const [body, { first, last, rowHeight }] = useVisibleRows(list.length)
  const shown = list.slice(first, last)
  const key = shown.map(({ cid }) => cid.toString()).join()
  useEffect(() => pins.show(shown), [key])
  useEffect(() => {
    if (last >= list.length - SPARE_ROWS) void pins.loadMore()
  }, [last, list.length, pins.state.value])
  const isWide = members.length <= MAX_COLUMNS
  return (
    <div
      class="pins"
      role="table"
      aria-label="Pins"
      aria-rowcount={pins.state.value === 'complete' ? list.length + 1 : -1}
      style={{ '--machines': isWide ? members.length : 1 }}
    >
      <div role="rowgroup" class="pins-head">
        <div role="row" class="pin-row" aria-rowindex={1}>
          <span role="columnheader" class="pin-name">
            Name
          </span>
          <span role="columnheader" class="pin-size">
            Size
          </span>
          {isWide ? (
            members.map((member) => (
              <span
                key={member.peerId}
                role="columnheader"
                class={`pin-cell${member.reachable ? '' : ' is-off'}`}
                title={nameOf(member)}
              >
                {nameOf(member)}
              </span>
            ))
          ) : (
            <span role="columnheader" class="pin-cell">
              Copies
            </span>
          )}
          <span role="columnheader" class="pin-open">
            <span class="hidden">Open</span>
          </span>
        </div>
      </div>
      <div role="rowgroup" class="pins-body" ref={body} style={{ height: `${list.length * rowHeight}px` }}>
        {shown.map((pin, at) => (
          <Row
            key={pin.cid.toString()}
            pin={pin}
            position={first + at}
            top={(first + at) * rowHeight}
            members={members}
            isWide={isWide}
            onOpen={onOpen}
          />
        ))}
      </div>
    </div>
  )
}

interface RowProps {
  readonly pin: ListedPin
  readonly position: number
  readonly top: number
  readonly members: readonly MemberStatus[]
  readonly isWide: boolean
  readonly onOpen: (pin: ListedPin) => void
}

function Row({ pin, position, top, members, isWide, onOpen }: RowProps): JSX.Element {
  const { pins, session } = useApp()
  const info = pins.statuses.value.get(pin.cid.toString())
  const copies = members.map((member) => ({ member, copy: copyOn(member, pin, info) }))
  // A removed pin has no visibility.
  const isPublic =
    visibilityOf(pin) === 'public' && info?.peers.some(({ status }) => status.startsWith('unpin')) !== true
  return (
    <div role="row" class="pin-row" aria-rowindex={position + 2} style={{ transform: `translateY(${top}px)` }}>
      <span role="cell" class="pin-name">
        <button type="button" class="pin-title" dir="auto" onClick={() => onOpen(pin)} onKeyDown={moveBetweenRows}>
          {titleOf(pin)}
        </button>
        <span class="pin-more">
          {isPublic && <strong>Public </strong>}
          {pin.timestampMs > 0 && `Added ${timeText(pin.timestampMs)}`}
        </span>
      </span>
      <span role="cell" class="pin-size">
        {sizeText(info?.bytes ?? pin.bytes)}
      </span>
      {isWide ? (
        copies.map(({ member, copy }) => (
          <span key={member.peerId} role="cell" class="pin-cell" title={`${nameOf(member)}: ${copy.text}`}>
            <StateMark mark={copy.mark} share={copy.share} />
            <span class="pin-machine">{nameOf(member)}</span>
            <span class={copy.mark === 'failed' || copy.share !== null ? 'pin-cell-text' : 'hidden'}>
              {copy.share === null ? copy.text : `${Math.floor(copy.share * 100)} %`}
            </span>
          </span>
        ))
      ) : (
        <span role="cell" class="pin-cell">
          {copies.filter(({ copy }) => copy.mark === 'done').length} of{' '}
          {copies.filter(({ copy }) => copy.mark !== 'elsewhere').length}
        </span>
      )}
      <span role="cell" class="pin-open">
        {session.mayRead.value && (
          <a
            href={session.linkTo(pin)}
            target="_blank"
            rel="noopener noreferrer"
            aria-label={`Open ${titleOf(pin)} in a new tab`}
            title="Open in a new tab"
          >
            <Open />
          </a>
        )}
      </span>
    </div>
  )
}

function moveBetweenRows(event: KeyboardEvent): void {
  const step =
    event.key === 'ArrowDown' ? 'nextElementSibling' : event.key === 'ArrowUp' ? 'previousElementSibling' : null
  const row = (event.currentTarget as Element).closest('[role=row]')
  if (step === null || row === null) return
  event.preventDefault()
  row[step]?.querySelector('button')?.focus()
}

interface VisibleRows {
  readonly first: number
  /** Exclusive. */
  readonly last: number
  readonly rowHeight: number
}

/** Finds the rows that are on the screen. All rows have the height `--row` of the style sheet. */
function useVisibleRows(count: number): [{ current: HTMLDivElement | null }, VisibleRows] {
  const body = useRef<HTMLDivElement>(null)
  const [visible, setVisible] = useState<VisibleRows>({ first: 0, last: 0, rowHeight: 60 })
  useLayoutEffect(() => {
    const measure = (): void => {
      if (body.current === null) return
      const rowHeight = Number.parseFloat(getComputedStyle(body.current).getPropertyValue('--row'))
      const { top } = body.current.getBoundingClientRect()
      const first = Math.max(0, Math.floor(-top / rowHeight) - SPARE_ROWS)
      const last = Math.min(count, Math.ceil((innerHeight - top) / rowHeight) + SPARE_ROWS)
      setVisible((before) =>
        before.first === first && before.last === last && before.rowHeight === rowHeight
          ? before
          : { first, last: Math.max(first, last), rowHeight },
      )
    }
    measure()
    addEventListener('scroll', measure, { passive: true })
    addEventListener('resize', measure)
    return () => {
      removeEventListener('scroll', measure)
      removeEventListener('resize', measure)
    }
  }, [count])
  return [body, visible]
}
