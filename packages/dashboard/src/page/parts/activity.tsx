/** What has happened since the page was opened. */
import type { JSX } from 'preact'

import type { Happening } from '../activity.ts'
import { useApp } from '../app.ts'
import type { Mark } from '../copies.ts'
import { timeText } from '../text.ts'
import { Crown, StateMark } from './icons.tsx'

const MARKS: Readonly<Record<Exclude<Happening['kind'], 'leader'>, Mark>> = {
  on: 'done',
  off: 'off',
  added: 'done',
  removed: 'elsewhere',
  failed: 'failed',
}

export function Activity(): JSX.Element {
  const { activity } = useApp()
  const happenings = activity.happenings.value
  return (
    <section class={happenings.length === 0 ? 'activity activity-empty' : 'activity'} aria-label="Activity">
      <h2>Activity</h2>
      {happenings.length === 0 ? (
        <p class="soft">Changes appear here as they happen.</p>
      ) : (
        <ol aria-live="polite">
          {happenings.map(({ id, timeMs, kind, text }) => (
            <li key={id}>
              {kind === 'leader' ? <Crown size={16} /> : <StateMark mark={MARKS[kind]} size={16} />}
              <span>{text}</span>
              <time>{timeText(timeMs)}</time>
            </li>
          ))}
        </ol>
      )}
    </section>
  )
}
