/** Pictures of the page. Each has its own shape, so nobody needs to tell colours apart. */
import type { JSX } from 'preact'

import type { Mark } from '../copies.ts'

type Props = { readonly size?: number }

function icon(size: number, paths: JSX.Element | readonly JSX.Element[]): JSX.Element {
  return (
    <svg class="icon" width={size} height={size} viewBox="0 0 24 24" aria-hidden="true">
      {paths}
    </svg>
  )
}

const line = {
  fill: 'none',
  stroke: 'currentColor',
  'stroke-width': 2,
  'stroke-linecap': 'round',
  'stroke-linejoin': 'round',
} as const

export const Logo = ({ size = 26 }: Props): JSX.Element =>
  icon(size, [
    <path key="lines" d="M12 7 6 17h12z" {...line} />,
    <circle key="a" cx="12" cy="6" r="4" fill="currentColor" />,
    <circle key="b" cx="5.5" cy="17.5" r="4" fill="currentColor" />,
    <circle key="c" cx="18.5" cy="17.5" r="4" fill="currentColor" />,
  ])

export const Search = ({ size = 18 }: Props): JSX.Element =>
  icon(size, [<circle key="c" cx="11" cy="11" r="6.5" {...line} />, <path key="p" d="m16 16 4.5 4.5" {...line} />])

export const Plus = ({ size = 18 }: Props): JSX.Element => icon(size, <path d="M12 5v14M5 12h14" {...line} />)

export const Folder = ({ size = 18 }: Props): JSX.Element =>
  icon(
    size,
    <path
      d="M3.5 6.5A1.5 1.5 0 0 1 5 5h4.5l2 2.5H19A1.5 1.5 0 0 1 20.5 9v8.5A1.5 1.5 0 0 1 19 19H5a1.5 1.5 0 0 1-1.5-1.5z"
      {...line}
    />,
  )

export const File = ({ size = 18 }: Props): JSX.Element =>
  icon(
    size,
    <path
      d="M13.5 3.5h-6A1.5 1.5 0 0 0 6 5v14a1.5 1.5 0 0 0 1.5 1.5h9A1.5 1.5 0 0 0 18 19V8zM13 4v4.5h4.5"
      {...line}
    />,
  )

export const Download = ({ size = 18 }: Props): JSX.Element =>
  icon(size, <path d="M12 4.5V15m-4.5-4 4.5 4.5 4.5-4.5M5 19.5h14" {...line} />)

export const Back = ({ size = 16 }: Props): JSX.Element => icon(size, <path d="m14 6-6 6 6 6" {...line} />)

export const Open = ({ size = 18 }: Props): JSX.Element =>
  icon(
    size,
    <path
      d="M13.5 5H19v5.5M19 5l-8 8M10 6H6.5A1.5 1.5 0 0 0 5 7.5v10A1.5 1.5 0 0 0 6.5 19h10a1.5 1.5 0 0 0 1.5-1.5V14"
      {...line}
    />,
  )

export const Close = ({ size = 20 }: Props): JSX.Element => icon(size, <path d="m6 6 12 12M18 6 6 18" {...line} />)

export const Crown = ({ size = 14 }: Props): JSX.Element =>
  icon(size, <path d="M4 18h16l1.2-10-5.2 3.6L12 5l-4 6.6L2.8 8z" fill="currentColor" />)

/** The state of something as a small picture. @param share - how much has arrived, from 0 to 1, if this is known. */
export function StateMark({
  mark,
  share = null,
  size = 22,
}: {
  readonly mark: Mark
  readonly share?: number | null
  readonly size?: number
}): JSX.Element {
  return (
    <svg
      class={`mark mark-${mark}${mark === 'arriving' && share === null ? ' mark-turning' : ''}`}
      width={size}
      height={size}
      viewBox="0 0 24 24"
      aria-hidden="true"
    >
      {SHAPES[mark](share)}
    </svg>
  )
}

const CIRCUMFERENCE = 2 * Math.PI * 8.5

const SHAPES: Readonly<Record<Mark, (share: number | null) => JSX.Element | readonly JSX.Element[]>> = {
  done: () => [
    <circle key="disc" cx="12" cy="12" r="10" fill="currentColor" />,
    <path key="check" class="mark-inside" d="m7.5 12.4 3 3 6-6.4" {...line} stroke-width="2.4" />,
  ],
  arriving: (share) => [
    <circle key="track" cx="12" cy="12" r="8.5" fill="none" stroke="currentColor" stroke-width="3" opacity=".25" />,
    <circle
      key="arc"
      class="mark-arc"
      cx="12"
      cy="12"
      r="8.5"
      fill="none"
      stroke="currentColor"
      stroke-width="3"
      transform="rotate(-90 12 12)"
      stroke-dasharray={`${CIRCUMFERENCE * Math.max(0.04, share ?? 0.3)} ${CIRCUMFERENCE}`}
    />,
  ],
  waiting: () => (
    <circle cx="12" cy="12" r="8.5" fill="none" stroke="currentColor" stroke-width="2.4" stroke-dasharray="2.2 4.475" />
  ),
  failed: () => [
    <path
      key="triangle"
      d="M12 2.8 22.4 21H1.6z"
      fill="currentColor"
      stroke="currentColor"
      stroke-width="1.6"
      stroke-linejoin="round"
    />,
    <path key="sign" class="mark-inside" d="M12 9v5.4M12 17.8v.1" {...line} stroke-width="2.4" />,
  ],
  off: () => [
    <circle key="ring" cx="12" cy="12" r="8.5" fill="none" stroke="currentColor" stroke-width="2" />,
    <path key="bar" d="m6.2 6.2 11.6 11.6" {...line} />,
  ],
  elsewhere: () => <path d="M8 12h8" {...line} />,
  unknown: () => <circle cx="12" cy="12" r="3" fill="currentColor" />,
}
