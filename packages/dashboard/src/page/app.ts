/** The parts of the page that keep state, and what a person can do with pins. */
import type { IpfsPath, ListedRequest } from '@pinset/client'
import { cidFromText } from '@pinset/endpoints'
import { createContext } from 'preact'
import { useContext } from 'preact/hooks'

import { ClusterView } from './cluster-view.ts'
import { Notices } from './notices.ts'
import { type ListedPin, PinList } from './pin-list.ts'
import { Session } from './session.ts'
import { DAY_MS, reasonOf, shortId, timeText, titleOf } from './text.ts'
import { Uploads } from './uploads.ts'

export class App {
  readonly session: Session
  readonly cluster: ClusterView
  readonly pins: PinList
  readonly uploads: Uploads
  readonly notices = new Notices()

  constructor(url: string) {
    this.session = new Session(url)
    this.cluster = new ClusterView(this.session.client)
    this.pins = new PinList(this.session.client)
    this.uploads = new Uploads(this.session, (name, { version = 1, isUnchanged = false }) => {
      const added = version > 1 ? `was added as version ${version}` : 'was added'
      this.notices.show(`${name} ${isUnchanged ? 'has not changed' : added}`)
    })
  }

  /** Follows the cluster until the signal is aborted. */
  async follow(signal: AbortSignal): Promise<void> {
    await this.cluster.follow((event) => {
      if (event.kind === 'begin') void this.session.askScope()
      this.pins.handle(event)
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

  /**
   * Removes a request when the person can no longer take this back. So the request and its content are untouched after "Undo".
   *
   * @param isLast - the CID has no other request, so its row is hidden.
   */
  unpin({ id, cid }: ListedRequest, title: string, isLast: boolean): void {
    const run = (): void => this.pins.unhide(cid)
    const remove = async (): Promise<void> => {
      const { revision } = await this.session.client.rmRequest(id)
      // Somebody may have added a request meanwhile.
      for await (const _ of this.session.client.requests({ cid, limit: 1, minRevision: revision })) return run()
      this.pins.removed(cid)
    }
    // If somebody has changed the pin in the meantime, it is visible again and stays.
    const onEnd = (): void => {
      if (!isLast || this.pins.isHidden(cid)) void this.#try(remove).then((isRemoved) => isRemoved || run())
    }
    if (isLast) this.pins.hide(cid)
    const text = isLast ? `Removing ${title}` : `Removing ${title}. Another pin keeps the content`
    this.notices.show(text, { action: { label: 'Undo', run }, onEnd })
  }

  async recover(pin: ListedPin): Promise<void> {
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

  async copyLink({ cid, name }: ListedPin, days: number): Promise<void> {
    const expireAtMs = Date.now() + days * DAY_MS
    const isLocal = /^(?:localhost|127\..*|\[::1\])$/u.test(location.hostname)
    const title = titleOf({ cid, name })
    await this.copy(
      this.session.linkTo({ cid, name }, expireAtMs),
      isLocal
        ? 'Link copied. It works only on this computer'
        : `Link copied. Whoever has it can see ${title} until ${timeText(expireAtMs)}`,
    )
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
