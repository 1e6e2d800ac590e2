/** Everything about one pin: where its copies are, why one has failed, and what the person can do with it. */
import type { ListedRequest, Pin } from '@pinset/interface'
import { nameOf, ownerToName } from '@pinset/model'
import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'

import { useApp } from '../app.ts'
import { copyOn } from '../copies.ts'
import type { ListedPin } from '../pin-list.ts'
import { byName, reasonOf, sentence, timeText, titleOf } from '../text.ts'
import { Close, Open, StateMark } from './icons.tsx'
import { withCode } from './with-code.tsx'

export function PinDetails({ pin, onClose }: { readonly pin: ListedPin; readonly onClose: () => void }): JSX.Element {
  const app = useApp()
  const dialog = useRef<HTMLDialogElement>(null)
  useEffect(() => dialog.current?.showModal(), [])
  const [days, setDays] = useState(7)
  const cid = pin.cid.toString()
  const mayRead = app.session.mayRead.value
  return (
    <dialog
      ref={dialog}
      class="details"
      aria-labelledby="details-title"
      onClose={onClose}
      onClick={({ target }) => target === dialog.current && dialog.current?.close()}
    >
      <div class="details-inside">
        <header>
          <h2 id="details-title" dir="auto">
            {titleOf(pin)}
          </h2>
          <button type="button" class="plain" aria-label="Close" onClick={() => dialog.current?.close()}>
            <Close />
          </button>
        </header>
        <div class="details-actions">
          {mayRead && (
            <>
              <a class="button primary" href={app.session.linkTo(pin)} target="_blank" rel="noopener noreferrer">
                <Open /> Open
              </a>
              <button type="button" class="button" onClick={() => void app.copyLink(pin, days)}>
                Copy link
              </button>
            </>
          )}
          <button type="button" class="button" onClick={() => void app.copy(cid, 'CID copied')}>
            Copy CID
          </button>
        </div>
        {mayRead && app.session.credentials.value !== null && <LinkLifetime days={days} onChange={setDays} />}
        <Copies pin={pin} />
        <Facts pin={pin} />
        <Requests pin={pin} onRemove={() => dialog.current?.close()} />
      </div>
    </dialog>
  )
}

/** A CID may have the requests of thousands of owners. */
const MAX_REQUESTS = 20

/** A CID stays while a request wants it. Each button removes one request, and names it if it is not the person's only one. */
function Requests({ pin, onRemove }: { readonly pin: ListedPin; readonly onRemove: () => void }): JSX.Element | null {
  const app = useApp()
  const [found, setFound] = useState({ requests: [] as readonly ListedRequest[], reader: '' })
  useEffect(() => {
    const reading = new AbortController()
    const { signal } = reading
    const read = async (): Promise<void> => {
      const { client } = app.session
      const requests = []
      for await (const request of client.requests({ cid: pin.cid, limit: MAX_REQUESTS, signal })) requests.push(request)
      setFound({ requests, reader: (await client.me({ signal })).owner })
    }
    read().catch((error: unknown) => signal.aborted || app.notices.show(reasonOf(error), { isError: true }))
    return () => reading.abort()
  }, [])
  if (!app.session.mayRemove.value) return null
  const { requests, reader } = found
  const isLast = requests.length === 1
  return (
    <>
      {requests.length > 1 && <p class="soft">Several pins keep this content. It stays until all are removed.</p>}
      {requests.map((request) => {
        const { id, name, version, owner } = request
        const isPlain = isLast && owner === reader
        const label = name === '' ? 'the pin without a name' : `${name}@${version}`
        const title = isPlain ? titleOf(request) : owner === reader ? label : `${label} of ${ownerToName(owner)}`
        const remove = (): void => {
          onRemove()
          app.unpin(request, title, isLast)
        }
        return (
          <button key={id} type="button" class="button danger" onClick={remove}>
            {isPlain ? 'Remove from all machines' : `Remove ${title}`}
          </button>
        )
      })}
    </>
  )
}

const LIFETIMES = { 1: 'a day', 7: 'a week', 30: 'a month', 365: 'a year' }

/** The link also works for people who have no token. */
function LinkLifetime({
  days,
  onChange,
}: {
  readonly days: number
  readonly onChange: (days: number) => void
}): JSX.Element {
  return (
    <label class="soft">
      Whoever gets the link can see this for{' '}
      <select value={days} onChange={({ currentTarget }) => onChange(Number(currentTarget.value))}>
        {Object.entries(LIFETIMES).map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    </label>
  )
}

/** The statuses have no event for "nothing has come yet". */
const REFRESH_MS = 5000

function Copies({ pin }: { readonly pin: ListedPin }): JSX.Element {
  const app = useApp()
  const { pins, cluster, session } = app
  useEffect(() => {
    const timer = setInterval(() => pins.refresh(), REFRESH_MS)
    return () => clearInterval(timer)
  }, [])
  const info = pins.statuses.value.get(pin.cid.toString())
  const members = byName(cluster.status.value?.members ?? [])
  const copies = members.map((member) => ({ member, ...copyOn(member, pin, info) }))
  const reasons = copies.flatMap(({ reason }) => (reason === '' ? [] : sentence(reason)))
  const [first = ''] = reasons
  const isShared = reasons.length > 1 && reasons.every((reason) => reason === first)
  const isNowhere = copies.every(({ mark }) => mark !== 'done')
  return (
    <section aria-label="Copies">
      <ul class="copies">
        {copies.map(({ member, mark, share, text, reason, check }) => (
          <li key={member.peerId}>
            <StateMark mark={mark} share={share} />
            <strong dir="auto">{nameOf(member)}</strong>
            <span>{check === undefined ? text : `${text}: ${check}`}</span>
            {reason !== '' && !isShared && <p class="reason">{withCode(sentence(reason))}</p>}
          </li>
        ))}
      </ul>
      {isShared && <p class="reason">{withCode(first)}</p>}
      {first !== '' && isNowhere && (
        <p class="advice">
          The machines keep trying. If you have the files, add them again. If another computer has this content, start
          its IPFS node. If you do not need the pin, remove it.
        </p>
      )}
      {first !== '' && session.mayPin.value && (
        <button type="button" class="button" onClick={() => void app.recover(pin)}>
          Try again now
        </button>
      )}
    </section>
  )
}

function Facts({ pin: { cid, timestampMs } }: { readonly pin: ListedPin }): JSX.Element {
  const { session } = useApp()
  const [pin, setPin] = useState<Pin | null>(null)
  useEffect(() => {
    const reading = new AbortController()
    const found = session.client.get(cid, { signal: reading.signal })
    found.then((record) => setPin(record.pin)).catch(() => {}) // The list knows enough for a useful view.
    return () => reading.abort()
  }, [])
  return (
    <dl>
      <dt>CID</dt>
      <dd class="whole-cid">{cid.toString()}</dd>
      {timestampMs > 0 && (
        <>
          <dt>Added</dt>
          <dd>{timeText(timestampMs)}</dd>
        </>
      )}
      {pin !== null && (
        <>
          <dt>Who gets it</dt>
          <dd>
            {pin.visibility === 'private' ? 'Private: only this cluster' : 'Public: every IPFS node that knows the CID'}
          </dd>
        </>
      )}
      {pin !== null && pin.expireAtMs !== null && (
        <>
          <dt>Kept until</dt>
          <dd>{timeText(pin.expireAtMs)}</dd>
        </>
      )}
    </dl>
  )
}
