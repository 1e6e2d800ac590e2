/** The parts of the page that keep state. The page has one of each. */
import { computed, type ReadonlySignal, type Signal, signal } from '@preact/signals'

import { ClusterView } from './cluster-view.ts'
import { Notices } from './notices.ts'
import { Session } from './session.ts'
import { PinList } from './state/pin-list.ts'
import { hashToPlace } from './state/place.ts'
import { Removals } from './state/removals.ts'
import { Statuses } from './state/statuses.ts'
import { Uploads } from './uploads.ts'

/** Everybody reads the signals of a part, but only the part changes them. */
type Part<Class> = {
  readonly [Key in keyof Class]: Class[Key] extends Signal<infer Value> ? ReadonlySignal<Value> : Class[Key]
}

// A reverse proxy may serve the peer below a path, such as /pinset/.
export const session: Part<Session> = new Session(new URL('.', location.href).href)
export const { client } = session
export const notices: Part<Notices> = new Notices()
export const cluster: Part<ClusterView> = new ClusterView(client)
export const pins: Part<PinList> = new PinList(client)
export const statuses: Part<Statuses> = new Statuses(client)
export const removals = new Removals(client, notices)
export const uploads: Part<Uploads> = new Uploads(session, (name, { version = 1, isUnchanged, requestId = '' }) => {
  removals.cancel(requestId)
  const added = version > 1 ? `was added as version ${version}` : 'was added'
  notices.show(`${name} ${isUnchanged === true ? 'has not changed' : added}`)
})

/** The fragment of the address names the view, so the buttons "back" and "reload" work. */
const fragment = signal(location.hash)
addEventListener('hashchange', () => (fragment.value = location.hash))

/** The open name. Null: none. */
export const place = computed(() => hashToPlace(fragment.value))
export const tab = computed(() => {
  if (fragment.value === '#machines') return 'machines'
  return fragment.value === '#users' && session.may('admin') ? 'users' : 'files'
})
