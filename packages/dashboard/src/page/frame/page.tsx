/** The whole page. */
import { nameOf } from '@pinset/model'
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'

import { useApp } from '../app.ts'
import { chosenFromDrop, droppedItems } from '../chosen-files.ts'
import type { Mark } from '../copies.ts'
import { Files } from '../files/files.tsx'
import { MachineBar } from '../machines/machine-bar.tsx'
import { Machines } from '../machines/machines.tsx'
import { Logo, StateMark } from '../parts/icons.tsx'
import { Toast } from '../parts/toast.tsx'
import { withCode } from '../parts/with-code.tsx'
import { CONNECTING, othersText, summaryOf, type Summary, type Tone } from '../summary.ts'
import { homeText } from '../text.ts'
import { Login } from '../users/login.tsx'
import { Users } from '../users/users.tsx'
import { showFiles, Tabs, useTab } from './tabs.tsx'

export function Page(): JSX.Element {
  const { cluster, session, place } = useApp()
  const tab = useTab()
  return (
    <>
      <header class="top">
        <a class="brand" href="./">
          <Logo /> Pinset
        </a>
        <Tabs />
        <Connection />
      </header>
      <main class={cluster.contact.value === 'lost' ? 'is-old' : ''}>
        {(place.value === null || cluster.contact.value !== 'live') && <Headline />}
        {tab === 'machines' && <Machines />}
        {tab === 'users' && <Users />}
        {tab === 'files' && cluster.status.value !== null && place.value === null && <MachineBar />}
        {tab === 'files' && cluster.status.value !== null && <Files />}
      </main>
      <DropArea />
      <Toast />
      {cluster.contact.value !== 'lost' && session.isLocked.value && <Login />}
    </>
  )
}

/** The machine that serves this page, and the person who has signed in. */
function Connection(): JSX.Element {
  const { cluster, session, notices } = useApp()
  const status = cluster.status.value
  const here = status?.members.find(({ peerId }) => peerId === status.peerId)
  const credentials = session.credentials.value
  return (
    <p class="connection">
      {here !== undefined && <span>Connected to {nameOf(here)}</span>}
      {status?.visibility === 'public' && session.mayPin.value && (
        <span
          class="badge"
          title="Every IPFS node that knows the CID can get them. To change that: pinset cluster set visibility private"
        >
          New files are public
        </span>
      )}
      {!session.mayPin.value && (
        <span
          class="badge"
          title="You can look at everything, but not change it. An administrator can give you more rights."
        >
          Read only
        </span>
      )}
      {credentials !== null && (
        <button
          type="button"
          class="plain"
          onClick={() => {
            notices.close()
            session.signOut()
          }}
        >
          Sign out {session.userName.value}
        </button>
      )}
    </p>
  )
}

const TONE_MARKS: Readonly<Record<Tone, Mark>> = {
  good: 'done',
  busy: 'arriving',
  warning: 'failed',
  problem: 'failed',
}

function Headline(): JSX.Element {
  const { pins } = useApp()
  const summary = useSummary()
  useEffect(() => {
    document.title = `${summary.title} – Pinset`
  }, [summary.title])
  return (
    <section class={`headline tone-${summary.tone}`} aria-live="polite">
      <StateMark mark={TONE_MARKS[summary.tone]} size={44} />
      <div>
        <h1>{summary.title}</h1>
        <p>
          {withCode(summary.detail)}{' '}
          {summary.isAboutPins === true && pins.filter.value.kind !== 'incomplete' && (
            <button
              type="button"
              class="link"
              onClick={() => {
                showFiles()
                pins.find({ kind: 'incomplete', onlyWithoutCopy: summary.tone === 'problem' })
              }}
            >
              Show which
            </button>
          )}
        </p>
      </div>
    </section>
  )
}

function useSummary(): Summary {
  const { cluster } = useApp()
  const status = cluster.status.value
  if (cluster.contact.value === 'lost') {
    const here = status?.members.find(({ peerId }) => peerId === status.peerId)
    return {
      tone: 'problem',
      title: `${here === undefined ? 'This machine' : nameOf(here)} does not answer`,
      detail: `This page needs it to show the cluster. Start it again with \`pinset start\`, and the page continues by itself.${othersText(status)}`,
    }
  }
  if (status === null) return CONNECTING
  return summaryOf({ status, peers: cluster.peers.value, copies: cluster.copies.value })
}

function DropArea(): JSX.Element | null {
  const { uploads, session, cluster } = useApp()
  const [isOver, setIsOver] = useState(false)
  useEffect(() => {
    const over = (event: DragEvent): void => {
      if (event.dataTransfer?.types.includes('Files') !== true) return
      event.preventDefault()
      if (session.mayPin.value) setIsOver(true)
      else event.dataTransfer.dropEffect = 'none'
    }
    const leave = (event: DragEvent): void => {
      if (event.relatedTarget === null) setIsOver(false)
    }
    const drop = (event: DragEvent): void => {
      event.preventDefault()
      setIsOver(false)
      if (event.dataTransfer === null || !session.mayPin.value) return
      const items = droppedItems(event.dataTransfer)
      if (items.length > 0) showFiles()
      void chosenFromDrop(items).then((chosen) => uploads.add(chosen))
    }
    addEventListener('dragover', over)
    addEventListener('dragleave', leave)
    addEventListener('drop', drop)
    return () => {
      removeEventListener('dragover', over)
      removeEventListener('dragleave', leave)
      removeEventListener('drop', drop)
    }
  }, [])
  const status = cluster.status.value
  return isOver ? <div class="drop-area">Drop to keep it{status !== null && ` on ${homeText(status)}`}</div> : null
}
