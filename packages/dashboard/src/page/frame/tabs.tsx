/** The views of the page. The fragment of the address names the view, so the buttons "back" and "reload" work. */
import { signal } from '@preact/signals'
import type { JSX } from 'preact'

import { useApp } from '../app.ts'
import { conditionsOf } from '../machines/conditions.ts'

const TITLES = { files: 'Files', machines: 'Machines', users: 'Users' } as const

type Tab = keyof typeof TITLES

const fragment = signal(location.hash)
addEventListener('hashchange', () => (fragment.value = location.hash))

export function useTab(): Tab {
  const { session } = useApp()
  if (fragment.value === '#machines') return 'machines'
  return fragment.value === '#users' && session.isAdmin.value ? 'users' : 'files'
}

export function showFiles(): void {
  if (location.hash !== '') location.hash = ''
}

export function Tabs(): JSX.Element {
  const { session } = useApp()
  const current = useTab()
  const tabs: readonly Tab[] = session.isAdmin.value ? ['files', 'machines', 'users'] : ['files', 'machines']
  return (
    <nav class="tabs" aria-label="Views">
      {tabs.map((tab) => (
        <a key={tab} href={tab === 'files' ? '#' : `#${tab}`} aria-current={tab === current ? 'page' : undefined}>
          {TITLES[tab]}
          {tab === 'machines' && <FailedCount />}
        </a>
      ))}
    </nav>
  )
}

/** The page of a name shows nothing else about the machines. */
function FailedCount(): JSX.Element | null {
  const { cluster } = useApp()
  const status = cluster.status.value
  const conditions = status === null ? [] : conditionsOf({ status, peers: cluster.peers.value })
  const failed = conditions.filter(({ level }) => level === 'failed').length
  if (failed === 0) return null
  return (
    <span class="failed-count">
      {' '}
      {failed} <span class="hidden">failed</span>
    </span>
  )
}
