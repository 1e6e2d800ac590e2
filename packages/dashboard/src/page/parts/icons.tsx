/**
 * Pictures of the page. Each has its own shape, so nobody needs to tell colours apart. `base.css` has their colours and
 * lines.
 */
import type { JSX } from 'preact'

import type { Mark } from '../copies.ts'

/** The paths of the lines of an icon, and of its filled areas. */
const ICONS = {
  back: { line: 'm14 6-6 6 6 6' },
  close: { line: 'm6 6 12 12M18 6 6 18' },
  crown: { area: 'M4 18h16l1.2-10-5.2 3.6L12 5l-4 6.6L2.8 8z' },
  download: { line: 'M12 4.5V15m-4.5-4 4.5 4.5 4.5-4.5M5 19.5h14' },
  file: { line: 'M13.5 3.5h-6A1.5 1.5 0 0 0 6 5v14a1.5 1.5 0 0 0 1.5 1.5h9A1.5 1.5 0 0 0 18 19V8zM13 4v4.5h4.5' },
  folder: {
    line: 'M3.5 6.5A1.5 1.5 0 0 1 5 5h4.5l2 2.5H19A1.5 1.5 0 0 1 20.5 9v8.5A1.5 1.5 0 0 1 19 19H5a1.5 1.5 0 0 1-1.5-1.5z',
  },
  logo: { line: 'M12 7 6 17h12z', area: circle(12, 6, 4) + circle(5.5, 17.5, 4) + circle(18.5, 17.5, 4) },
  open: {
    line: 'M13.5 5H19v5.5M19 5l-8 8M10 6H6.5A1.5 1.5 0 0 0 5 7.5v10A1.5 1.5 0 0 0 6.5 19h10a1.5 1.5 0 0 0 1.5-1.5V14',
  },
  plus: { line: 'M12 5v14M5 12h14' },
  search: { line: `${circle(11, 11, 6.5)}M16 16l4.5 4.5` },
}

export type IconName = keyof typeof ICONS

export function Icon({ name, size = 18 }: { readonly name: IconName; readonly size?: number }): JSX.Element {
  const { line, area }: { readonly line?: string; readonly area?: string } = ICONS[name]
  return (
    <svg class="icon" width={size} height={size} viewBox="0 0 24 24" aria-hidden="true">
      <path d={line} />
      <path d={area} class="area" />
    </svg>
  )
}

interface MarkProps {
  readonly mark: Mark
  /** How much has arrived, from 0 to 1, if this is known. */
  readonly share?: number | undefined
  readonly size?: number
}

/** The state of something as a small picture. */
export function StateMark({ mark, share, size = 18 }: MarkProps): JSX.Element {
  const turning = mark === 'arriving' && share === undefined ? ' mark-turning' : ''
  return (
    <svg class={`mark mark-${mark}${turning}`} width={size} height={size} viewBox="0 0 24 24" aria-hidden="true">
      {mark === 'done' && <path d={circle(12, 12, 10)} class="area" />}
      {mark === 'done' && <path d="m7.5 12.4 3 3 6-6.4" class="mark-inside" />}
      {mark === 'failed' && <path d="M12 2.8 22.4 21H1.6z" fill="currentColor" stroke-width="1.6" />}
      {mark === 'failed' && <path d="M12 9v5.4M12 17.8v.1" class="mark-inside" />}
      {mark === 'arriving' && <path d={RING} stroke-width="3" opacity=".25" />}
      {mark === 'arriving' && <path d={RING} class="mark-arc" stroke-dasharray={arcDashes(share ?? 0.3)} />}
      {mark === 'waiting' && <path d={RING} stroke-width="2.4" stroke-linecap="butt" stroke-dasharray="2.2 4.475" />}
      {mark === 'off' && <path d={`${RING}M6.2 6.2l11.6 11.6`} />}
      {mark === 'elsewhere' && <path d="M8 12h8" />}
      {mark === 'unknown' && <path d={circle(12, 12, 3)} class="area" />}
    </svg>
  )
}

const RING = circle(12, 12, 8.5)
const RING_LENGTH = 2 * Math.PI * 8.5

function arcDashes(share: number): string {
  return `${RING_LENGTH * Math.max(0.04, share)} ${RING_LENGTH}`
}

/** A path that begins at the top, and runs clockwise. */
function circle(x: number, y: number, radius: number): string {
  const arc = `a${radius} ${radius} 0 0 1`
  return `M${x} ${y - radius}${arc} 0 ${2 * radius}${arc} 0 ${-2 * radius}z`
}
