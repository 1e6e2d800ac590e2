/** The views of the page. */
import type { JSX } from 'preact'

import { cluster, session, view } from '../app.ts'
import { conditionsOf } from '../machines/conditions.ts'

const TITLES = { files: 'Files', machines: 'Machines', users: 'Users' } as const

export function showFiles(): void {
  if (location.hash !== '') location.hash = ''
}

export function Tabs(): JSX.Element {
  const names = ['files', 'machines', ...(session.may('admin') ? (['users'] as const) : [])] as const
  const current = names.find((name) => name === view.value) ?? 'files'

  return (
    <nav class="tabs" aria-label="Views">
      {names.map((name) => (
        <a key={name} href={name === 'files' ? '#' : `#${name}`} aria-current={name === current ? 'page' : undefined}>
          {TITLES[name]}
          {name === 'machines' && <FailedCount />}
        </a>
      ))}
    </nav>
  )
}

/** The page of a name shows nothing else about the machines. */
function FailedCount(): JSX.Element | null {
  const status = cluster.status.value
  const conditions = status === undefined ? [] : conditionsOf({ status, peers: cluster.peers.value })
  const failed = conditions.filter(({ level }) => level === 'failed').length
  if (failed === 0) return null

  return (
    <span class="tag failed-count">
      {' '}
      {failed} <span class="hidden">failed</span>
    </span>
  )
}
