/** The parts of the page that keep state, and what a person can do with pins. */
import type { IpfsPath, ListedRequest } from '@pinset/client'
import { cidFromText } from '@pinset/endpoints'
import { signal } from '@preact/signals'
import { createContext } from 'preact'
import { useContext } from 'preact/hooks'

import { ClusterView } from './cluster-view.ts'
import { Notices } from './notices.ts'
import { Session } from './session.ts'
import { PinList } from './state/pin-list.ts'
import { hashToPlace } from './state/place.ts'
import { Removals } from './state/removals.ts'
import { Statuses } from './state/statuses.ts'
import { reasonOf, shortId, titleOf } from './text.ts'
import { Uploads } from './uploads.ts'

export class App {
  readonly session: Session
  readonly cluster: ClusterView
  readonly pins: PinList
  readonly statuses: Statuses
  readonly removals: Removals
  /** The open name. Null: none. */
  readonly place = signal(hashToPlace(location.hash))
  readonly uploads: Uploads
  readonly notices = new Notices()

  constructor(url: string) {
    this.session = new Session(url)
    this.cluster = new ClusterView(this.session.client)
    this.pins = new PinList(this.session.client)
    this.statuses = new Statuses(this.session.client)
    this.removals = new Removals(this.session.client, this.notices)
    addEventListener('hashchange', () => (this.place.value = hashToPlace(location.hash)))
    this.uploads = new Uploads(this.session, (name, { version = 1, isUnchanged = false, requestId = '' }) => {
      this.removals.cancel(requestId)
      const added = version > 1 ? `was added as version ${version}` : 'was added'
      this.notices.show(`${name} ${isUnchanged ? 'has not changed' : added}`)
    })
  }

  /** Follows the cluster until the signal is aborted. */
  async follow(signal: AbortSignal): Promise<void> {
    await this.cluster.follow((event) => {
      if (event.kind === 'begin') void this.session.askScope()
      for (const part of [this.pins, this.statuses, this.removals]) part.handle(event)
    }, signal)
  }

  /** @returns false if this has failed. The person sees the reason. */
  async pin(address: string, name: string): Promise<boolean> {
    const what = address.startsWith('/') ? (address as IpfsPath) : cidFromText(address)
    return await this.#try(async () => {
      await this.session.client.pin(what, { name })
      this.notices.show(`${name === '' ? shortId(address) : name} is pinned`)
    })
  }

  async recover(pin: ListedRequest): Promise<void> {
    await this.#try(async () => {
      await this.session.client.recover(pin.cid)
      this.notices.show(`Trying ${titleOf(pin)} again`)
    })
  }

  async copy(text: string, message: string): Promise<void> {
    await this.#try(async () => {
      await writeClipboard(text)
      this.notices.show(message)
    })
  }

  async #try(run: () => Promise<void>): Promise<boolean> {
    try {
      await run()
      return true
    } catch (error) {
      this.notices.show(reasonOf(error), { isError: true })
      return false
    }
  }
}

/** Browsers offer `navigator.clipboard` only to HTTPS pages and to pages of the same machine. */
async function writeClipboard(text: string): Promise<void> {
  if (navigator.clipboard !== undefined) return await navigator.clipboard.writeText(text)
  const focused = document.activeElement
  const field = document.createElement('textarea')
  field.value = text
  ;(document.querySelector('dialog[open]') ?? document.body).append(field)
  field.select()
  const isCopied = document.execCommand('copy')
  field.remove()
  if (focused instanceof HTMLElement) focused.focus()
  if (!isCopied) throw new Error(`The browser did not allow copying. Copy this: ${text}`)
}

export const AppContext = createContext<App | null>(null)

export function useApp(): App {
  const app = useContext(AppContext)
  if (app === null) throw new Error('there is no app around this component')
  return app
}
