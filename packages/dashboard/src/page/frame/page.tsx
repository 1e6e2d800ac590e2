/** The whole page. */
import { nameOf } from '@pinset/model'
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'

import { cluster, notices, pins, session, uploads, view } from '../app.ts'
import { chosenFromDrop } from '../chosen-files.ts'
import { Files } from '../files/files.tsx'
import { MachineBar } from '../machines/machine-bar.tsx'
import { Machines } from '../machines/machines.tsx'
import { Problems } from '../machines/problems.tsx'
import { Dialog } from '../parts/dialog.tsx'
import { Button, withCode } from '../parts/elements.tsx'
import { useTask } from '../parts/hooks.ts'
import { Icon, StateMark } from '../parts/icons.tsx'
import { Toast } from '../parts/toast.tsx'
import { CONNECTING, findHold, othersText, summaryOf, type Summary } from '../summary.ts'
import { homeText } from '../text.ts'
import { Login } from '../users/login.tsx'
import { Users } from '../users/users.tsx'
import { showFiles, Tabs } from './tabs.tsx'

export function Page(): JSX.Element {
  const status = cluster.status.value
  const isOverview = view.value === 'list'
  const hasOwnHeading = view.value === 'name' || view.value === 'removed'
  const hold = status === undefined ? undefined : findHold(status)

  return (
    <>
      <header class="top row spread">
        <a class="brand row" href="#">
          <Icon name="logo" size={26} /> Pinset
        </a>
        <Tabs />
        <Connection />
      </header>
      <main class={cluster.contact.value === 'lost' ? 'is-old' : ''}>
        {(!hasOwnHeading || status === undefined || cluster.contact.value !== 'live') && <Headline />}
        {!isOverview && hold !== undefined && <Problems problems={[hold]} />}
        {view.value === 'machines' && status !== undefined && <Machines status={status} />}
        {view.value === 'users' && <Users />}
        {isOverview && status !== undefined && <MachineBar status={status} />}
        {isOverview && <Problems problems={status?.problems ?? []} />}
        {(isOverview || hasOwnHeading) && status !== undefined && <Files />}
      </main>
      <DropArea />
      <Dialog />
      <Toast />
      {session.isLocked.value && !isPortInDoubt() && <Login />}
    </>
  )
}

/** Another program may have the port of a peer that has stopped. Then the page must not ask for a token. */
function isPortInDoubt(): boolean {
  return cluster.contact.value === 'lost' || session.hasPeerStopped.value
}

/** The machine that serves this page, and the person who has signed in. */
function Connection(): JSX.Element {
  const here = cluster.here.value
  const isConnected = here !== undefined && cluster.contact.value === 'live'
  const maySignIn = isConnected && session.token.value === undefined && !session.isLocked.value
  const signOut = (): void => {
    if (uploads.isBusy && !confirm('Sign out, and cancel the uploads?')) return

    notices.close()
    session.signOut()
  }

  return (
    <p class="connection row soft small">
      {here !== undefined && <span class="cut">Connected to {nameOf(here)}</span>}
      {cluster.status.value?.visibility === 'public' && session.may('add') && (
        <span
          class="tag"
          title="Every IPFS node that knows the CID can get them. To change that: pinset cluster set visibility private"
        >
          New files are public
        </span>
      )}
      {!session.may('add') && (
        <span
          class="tag"
          title="You can look at everything, but not change it. An administrator can give you more rights."
        >
          Read only
        </span>
      )}
      {maySignIn && <Button label="Sign in" look="plain" onClick={() => session.askForToken()} />}
      {session.token.value !== undefined && (
        <Button label={`Sign out ${session.user.value.name}`} look="plain" onClick={signOut} />
      )}
    </p>
  )
}

const TONE_MARKS = { good: 'done', busy: 'arriving', warning: 'failed', problem: 'failed' } as const

function Headline(): JSX.Element {
  const summary = summarize()
  useEffect(() => {
    document.title = `${summary.title} – Pinset`
  }, [summary.title])

  const showWhich = (): void => {
    showFiles()
    pins.find({ kind: 'incomplete', onlyWithoutCopy: summary.tone === 'problem' })
  }

  return (
    <section class={`headline tone-${summary.tone}`} aria-live="polite">
      <StateMark mark={TONE_MARKS[summary.tone]} size={34} />
      <div>
        <h1>{summary.title}</h1>
        <p class="soft">
          {withCode(summary.detail)}{' '}
          {summary.isAboutPins === true && pins.filter.value.kind !== 'incomplete' && (
            <Button label="Show which" look="link" onClick={showWhich} />
          )}
        </p>
      </div>
    </section>
  )
}

function summarize(): Summary {
  if (session.isLocked.value && isPortInDoubt()) {
    return {
      tone: 'warning',
      title: 'Sign in again',
      detail:
        'The peer has stopped or restarted. First make sure that it runs. Then open `sign-in.html` in its data directory, or reload this page.',
    }
  }

  const status = cluster.status.value
  if (cluster.contact.value === 'lost') {
    const here = cluster.here.value
    return {
      tone: 'problem',
      title: `${here === undefined ? 'This machine' : nameOf(here)} does not answer`,
      detail: `This page needs it to show the cluster. Start its peer again, and the page continues by itself.${othersText(status)}`,
    }
  }
  if (status === undefined) return CONNECTING
  return summaryOf({
    status,
    peers: cluster.peers.value,
    copies: cluster.copies.value,
    departures: cluster.departures.value,
  })
}

function DropArea(): JSX.Element | null {
  const [isOver, setIsOver] = useState(false)
  useTask((signal) => {
    const over = (event: DragEvent): void => {
      if (event.dataTransfer?.types.includes('Files') !== true) return
      event.preventDefault()
      if (session.may('add')) setIsOver(true)
      else event.dataTransfer.dropEffect = 'none'
    }

    const leave = (event: DragEvent): void => {
      if (event.relatedTarget === null) setIsOver(false)
    }

    const drop = (event: DragEvent): void => {
      event.preventDefault()
      setIsOver(false)
      if (event.dataTransfer === null || !session.may('add')) return
      if (event.dataTransfer.types.includes('Files')) showFiles()
      void chosenFromDrop(event.dataTransfer).then((chosen) => uploads.add(chosen))
    }

    addEventListener('dragover', over, { signal })
    addEventListener('dragleave', leave, { signal })
    addEventListener('drop', drop, { signal })
  })

  const status = cluster.status.value
  return isOver ? <div class="drop-area">Drop to keep it{status !== undefined && ` on ${homeText(status)}`}</div> : null
}
